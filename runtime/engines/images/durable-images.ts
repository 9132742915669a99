// Makes images survive a power cut. Engines sync an image's metadata but not its files, so after a cut they may list an
// image whose files are empty, and they reuse its layers when it is fetched again.
//
// Each pull or load is in the journal until the engine's disk is flushed. Pods don't wait for that, but spares do. What an
// earlier boot left in the journal is suspect: unless it proves intact, it counts as absent, and the next fetch replaces it.

import { rm } from 'node:fs/promises';
import { uptime } from 'node:os';
import { join } from 'node:path';
import { limits } from '../../../cluster/limits.ts';
import { fullName, hexOfDigest, isSha256, parseImageName } from '../../../cluster/objects/records/images/image-name.ts';
import { currentBoot } from '../../host/proc.ts';
import { NoRoom } from '../../storage/room.ts';
import { builtinImages } from './archive.ts';
import { DamagedImage } from './damaged-image.ts';
import { openImageJournal } from './image-journal.ts';
import type { Arrival, ImageJournal } from './image-journal.ts';
import type { ImageStates } from './image-states.ts';
import type { StoredImage } from './own-images.ts';
import { chainIdsOf, countLoadedLayers } from './partial-loads.ts';
import type { EngineImages } from './pod-images.ts';
import type { PulledImage, PulledImages } from './pulled-images.ts';
import { setAside } from './set-aside.ts';
import type { Archive, Exporter } from './set-aside.ts';

type Fetch = () => Promise<string>;
type Verdict = 'intact' | 'damaged' | 'unknown';

export interface EngineDisk extends Exporter {
  /** Writes out the file systems that hold the engine's images. */
  flush(): Promise<void>;
  /**
   * Compares the image's files with their checksums, if the engine can. It may reject with `NoRoom`, and does so sooner
   * if the check `canWait`.
   */
  verify(id: string, canWait?: boolean): Promise<Verdict>;
  /** When the image got its name, if the engine gives digests to built images too, so that they look like pulled ones. */
  ambiguousTagTimeMs?(id: string): Promise<number | null>;
  /** Its digest. Null if the image is too damaged to tell. */
  firstLayerOf(id: string): Promise<string | null>;
  /** Removes this peer's stopped containers of the image, which would keep its layers, unless others use it too. */
  release(image: StoredImage): Promise<void>;
}

export interface DurableParts {
  readonly store: EngineImages;
  readonly pulled: PulledImages;
  readonly disk: EngineDisk;
}

/** The image of a load. */
export interface Layers {
  /** The digest of its configuration. */
  readonly config: string;
  /** Lowest first. */
  readonly digests: readonly string[];
  /** How many of them the archive leaves out. */
  readonly reused: number;
}

/** An image that a repair removes. */
interface Removal {
  readonly image: StoredImage;
  readonly record: PulledImage | undefined;
  /** Kept for the case that the image comes back as a suspect. */
  readonly irreplaceableAs: readonly string[];
  /** Null if the image needs none: it is of no use, or the repair has its files. */
  readonly archive: Archive | null;
}

const flushRetryMs = 30_000;
/** A check that lacked room is tried again after this long. */
const verifyRetryMs = 3_600_000;

export class DurableImages {
  readonly #store: EngineImages;
  readonly #pulled: PulledImages;
  readonly #disk: EngineDisk;
  readonly #journal: ImageJournal;
  readonly #states: ImageStates;
  readonly #boot: string;
  readonly #archivesDir: string;
  /** The arrivals that have ended, and wait for a flush. */
  readonly #ended = new Set<Arrival>();
  /** The built-in images that this process has checked. */
  readonly #checkedBuiltins = new Set<string>();
  readonly #verdicts = new Map<string, Promise<Verdict>>();
  #recovery: Promise<void> | null = null;
  #lastFlush: Promise<unknown> = Promise.resolve();
  #nextFlush: Promise<void> | null = null;
  #retry: NodeJS.Timeout | undefined;
  #lastRepair: Promise<unknown> = Promise.resolve();
  #isVerifying = false;

  constructor({ store, pulled, disk }: DurableParts, dir: string, boot: string = currentBoot()) {
    const ownIds = pulled.all().map(({ id }) => id);
    this.#store = store;
    this.#pulled = pulled;
    this.#disk = disk;
    this.#journal = openImageJournal(dir, ownIds);
    this.#states = this.#journal.states;
    this.#boot = boot;
    this.#archivesDir = join(dir, 'images-set-aside');
  }

  /** Like the engine's `find`, but a suspect is absent. */
  async find(name: string): ReturnType<EngineImages['find']> {
    await this.#recovered();
    try {
      const found = await this.#store.find(name);
      return found !== null && (await this.#isSuspect(found.id)) ? null : found;
    } catch (error) {
      const image = error instanceof DamagedImage ? await this.#listed(name) : undefined;
      if (image === undefined || !this.#isOurs(image)) throw error;
      this.#states.markSuspect(image.id);
      return null;
    }
  }

  /** The id of a suspect that can neither be checked nor replaced, or ''. A pod loses nothing by trying it. */
  async lastResort(name: string): Promise<string> {
    const image = this.#states.isIrreplaceable(name) ? await this.#listed(name) : undefined;
    // An unused spare isn't for every pod.
    if (image === undefined || !this.#states.isSuspect(image.id) || this.#pulled.get(image.id)?.isSpare) return '';
    return (await this.#verdictOn(image.id)) === 'unknown' ? image.id : '';
  }

  /** Whether the image is on disk. `image` is the pod's name for it. An unverified one is checked in the background. */
  isFlushed(id: string, image: string): boolean {
    if (this.#states.kindOf(id) === 'unverified' && !this.#isVerifying) void this.#verify(id);
    const names = [image, ...(this.#pulled.get(id)?.names ?? [])];
    return ![...this.#journal.arrivals].some((arrival) => names.includes(arrival.image) && isNew(arrival, id));
  }

  /**
   * How many of an image's layers a load may leave out. None if it may lead to a repair, which needs all the files.
   * `config` is the digest of its configuration, which most engines take as its id.
   */
  async reusableLayers(config: string, digests: readonly string[]): Promise<number> {
    await this.#recovered();
    if (chainIdsOf(digests).some((id) => this.#journal.interrupted.has(id))) return 0;
    if (this.#states.idsOf('suspect').length > 0) await this.#prune();
    for (const id of this.#states.suspects()) {
      const first = await this.#disk.firstLayerOf(id).catch(() => null);
      if ((first === null || first === digests[0]) && (await this.#isSuspect(id))) return 0;
    }
    // The host's owner may have built this very image here, and then the peer keeps no record of it.
    const owners = this.#pulled.get(config) === undefined ? [{ id: config, layers: digests, usedAtMs: 0 }] : [];
    return countLoadedLayers(digests, [...owners, ...this.#pulled.all()], (id) => this.#store.find(id));
  }

  /** Runs `fetch`, which puts the image `name` into the engine and returns its id. A repair runs it again. */
  async bring(name: string, image: string, fetch: Fetch, layers?: Layers): Promise<string> {
    await this.#recovered();
    const { arrivals, interrupted, save } = this.#journal;
    // One of these may be the interrupted pull's own image, which has lost its name.
    const nameless = interrupted.has(image) ? (await this.#store.list()).filter(hasNoName).map(({ id }) => id) : [];
    const trusted = (await this.#prune()).filter((id) => !this.#states.isSuspect(id) && !nameless.includes(id));
    const chainIds = chainIdsOf(layers?.digests ?? []);
    const arrival: Arrival = {
      name,
      image,
      boot: this.#boot,
      begunAtMs: Date.now(),
      before: trusted.map(shortId),
      ...(layers && { config: layers.config, layers: chainIds.slice(layers.reused), isPartial: layers.reused > 0 }),
    };
    arrivals.add(arrival);
    const saved = save();
    // A pull doesn't wait for this write, which begins before the engine's first. A small load could overtake it.
    if (layers !== undefined) await saved;
    try {
      let id = await this.#fetchOrAdopt(arrival, fetch).catch(async (error: unknown) => {
        // Docker 20.10 can't put a new layer on a damaged one.
        if (layers === undefined || !(await this.#removeDamaged())) throw error;
        return this.#fetchOrAdopt(arrival, fetch);
      });
      const wasInterrupted = [image, ...chainIds].filter((key) => interrupted.delete(key)).length > 0;
      if (isNew(arrival, id) && (wasInterrupted || (await this.#suspectsSharing(id)).length > 0))
        this.#states.markSuspect(id);
      if (this.#states.isSuspect(id)) id = await this.#repairInTurn(arrival, id, fetch);
      else if (!isNew(arrival, id)) arrivals.delete(arrival);
      else if (this.#mayHaveLeftovers(arrival)) this.#states.markUnverified(id);
      if (layers !== undefined) this.#pulled.noteLayers(id, layers.digests);
      return id;
    } catch (error) {
      await this.#noteFailure(arrival);
      throw error;
    } finally {
      if (arrivals.has(arrival)) this.#flushSoon(arrival);
      else void save();
    }
  }

  /** Loads an image that Shoal brings along. Every sandbox asks for one, so the usual case writes nothing. */
  async bringBuiltin(name: string): Promise<string> {
    const load = (): Promise<string> => this.#store.pull(name, []);
    const found = await this.find(name);
    if ((await this.lastResort(name)) !== '') return load();
    if (found !== null && this.#checkedBuiltins.has(name)) return load();
    if (found !== null && (await this.#verdictOn(found.id)) === 'damaged') this.#states.markSuspect(found.id);
    const id = await this.bring(name, name, load);
    this.#checkedBuiltins.add(name);
    return id;
  }

  /** Resolves once all that has arrived so far is on disk. One flush runs at a time, and callers share the next. */
  flush(): Promise<void> {
    this.#nextFlush ??= this.#lastFlush.then(async () => {
      this.#nextFlush = null;
      const covered = [...this.#ended];
      await this.#disk.flush();
      await this.#pulled.saved();
      for (const arrival of covered) {
        this.#ended.delete(arrival);
        this.#journal.arrivals.delete(arrival);
      }
      await this.#journal.save();
    });
    this.#lastFlush = this.#nextFlush.catch(() => undefined);
    return this.#nextFlush;
  }

  /** Ends the writes to the peer's directory. The next peer flushes what is left. */
  async close(): Promise<void> {
    await Promise.all([this.#journal.close(), this.#pulled.saved()]);
    this.#ended.clear();
  }

  /** Whether a new image may have layers of an interrupted arrival. Between two loads, the digests have ruled that out. */
  #mayHaveLeftovers({ layers }: Arrival): boolean {
    return [...this.#journal.interrupted].some((key) => layers === undefined || !isSha256(key));
  }

  async #noteFailure(arrival: Arrival): Promise<void> {
    if (arrival.isPartial === true) {
      // containerd keeps the name of an image whose layers it lacks.
      const left = await this.#adopt(arrival);
      if (left !== null) this.#states.markSuspect(left.id);
      return;
    }
    const kept = this.#states.idsOf('suspect').length > 0 ? await this.#listed(arrival.name) : undefined;
    // Without its source, a repair that fails halfway would lose the only copy.
    if (kept !== undefined && this.#states.isSuspect(kept.id)) this.#states.markSuspect(kept.id, [arrival.name]);
  }

  #flushSoon(ended?: Arrival): void {
    if (ended !== undefined) this.#ended.add(ended);
    for (const arrival of this.#ended) if (!this.#journal.arrivals.has(arrival)) this.#ended.delete(arrival);
    if (this.#ended.size === 0) return;
    this.flush().catch(() => {
      clearTimeout(this.#retry);
      this.#retry = setTimeout(() => this.#flushSoon(), flushRetryMs).unref();
    });
  }

  #recovered(): Promise<void> {
    this.#recovery ??= this.#recover().catch((error: unknown) => {
      this.#recovery = null;
      throw error;
    });
    return this.#recovery;
  }

  async #recover(): Promise<void> {
    const { arrivals, interrupted, save } = this.#journal;
    await this.#removeArchives();
    for (const arrival of arrivals) {
      const image = await this.#adopt(arrival);
      // If only the peer has restarted, the kernel still has the data.
      if (arrival.boot === this.#boot) {
        if (image !== null && arrival.isPartial === true && !(await this.#store.isComplete(image.id)))
          this.#states.markSuspect(image.id);
        this.#flushSoon(arrival);
        continue;
      }
      if (image === null) for (const key of arrival.layers ?? [arrival.image]) interrupted.add(key);
      else this.#states.markSuspect(image.id);
      arrivals.delete(arrival);
      void save();
    }
  }

  /** Finds the new image of an arrival that didn't finish, and records it as ours. */
  async #adopt(arrival: Arrival): Promise<StoredImage | null> {
    // Docker's classic store may keep an image through a power cut, but lose its name.
    const { name, config } = arrival;
    const image = (await this.#listed(name)) ?? (config === undefined ? undefined : await this.#listed(config));
    if (image === undefined || !isNew(arrival, image.id)) return null;
    // The host's owner may have built an image of this name since.
    const isFetched = isLoaded(arrival) || (await this.#isPulled(arrival, image));
    if (!isFetched && this.#pulled.get(image.id) === undefined) return null;
    const tags = image.tags.filter((tag) => isSameName(tag, arrival.name));
    if (!isBuiltin(arrival.name)) this.#pulled.add(image.id, arrival.image, tags, true);
    return image;
  }

  async #isPulled({ begunAtMs = Infinity }: Arrival, { id, repoDigests = [] }: StoredImage): Promise<boolean> {
    if (repoDigests.length === 0) return false;
    const taggedAtMs = (await this.#disk.ambiguousTagTimeMs?.(id)) ?? null;
    if (taggedAtMs === null) return true;
    // An image from this boot has met no power cut, so in doubt it is the owner's, and is merely never collected.
    const bootedAtMs = Date.now() - uptime() * 1_000;
    return taggedAtMs < Math.min(bootedAtMs, begunAtMs + limits.imagePullTimeoutMs);
  }

  /** Docker fetches an image with damaged layers without complaint, but then can't describe it. */
  async #fetchOrAdopt(arrival: Arrival, fetch: Fetch): Promise<string> {
    try {
      return await fetch();
    } catch (error) {
      const image = error instanceof DamagedImage ? await this.#adopt(arrival) : null;
      if (image === null) throw error;
      this.#states.markSuspect(image.id);
      return image.id;
    }
  }

  /** Removes the suspects that have proved damaged, which no pod may use. False if there is none to remove. */
  async #removeDamaged(): Promise<boolean> {
    let hasRemoved = false;
    for (const id of this.#states.idsOf('suspect')) {
      const isUnreadable = (await this.#disk.firstLayerOf(id).catch(() => id)) === null;
      const image = isUnreadable || (await this.#verdictOn(id)) === 'damaged' ? await this.#released(id) : null;
      if (image !== null && (await this.#remove(image))) hasRemoved = true;
    }
    await this.#prune();
    return hasRemoved;
  }

  #repairInTurn(arrival: Arrival, id: string, fetch: Fetch): Promise<string> {
    const repair = this.#lastRepair.then(() => {
      if (!this.#states.isSuspect(id)) return fetch();
      return this.#repair(arrival, id, fetch).finally(() => this.#removeArchives());
    });
    this.#lastRepair = repair.catch(() => undefined);
    return repair;
  }

  /** A damaged layer stays as long as any image has it, so all the suspects that may share it go together. */
  async #repair(arrival: Arrival, suspect: string, fetch: Fetch): Promise<string> {
    if (!(await this.#isSuspect(suspect))) return suspect;
    const sharers = await this.#suspectsSharing(suspect);
    // The first attempt has replaced the layers that the image has to itself.
    if (this.#states.isIrreplaceable(arrival.name)) {
      for (const sharer of sharers)
        if ((await this.#released(sharer)) === null) return this.#keepSuspect(arrival, suspect);
    }
    const own = await this.#prepareRemoval(suspect, isLoaded(arrival));
    if (own === null) return this.#keepSuspect(arrival, suspect);
    const removals = [own];
    for (const sharer of sharers) {
      const removal = await this.#prepareRemoval(sharer, false);
      if (removal !== null) removals.push(removal);
    }
    const removed: Removal[] = [];
    for (const removal of removals) if (await this.#remove(removal.image)) removed.push(removal);
    const hasOldLayers = removed.length <= sharers.length;
    await this.#prune();
    // An image that fails to load is absent, and is fetched like any other.
    for (const removal of removed) await this.#putBack(removal, hasOldLayers).catch(() => undefined);

    const isBack = own.archive !== null && (await this.#listed(arrival.name))?.id === suspect;
    const id = isBack ? suspect : await this.#fetchOrAdopt(arrival, fetch);
    const verdict = await this.#verdictOn(id);
    if (verdict === 'intact' || (verdict === 'unknown' && !hasOldLayers)) return id;
    return this.#keepSuspect(arrival, id);
  }

  async #keepSuspect({ name }: Arrival, id: string): Promise<string> {
    this.#states.markSuspect(id);
    if ((await this.#verdictOn(id)) === 'damaged') throw new DamagedImage(name);
    if (this.#states.isSuspect(id)) this.#states.markSuspect(id, [name]);
    return id;
  }

  /** Null if the image isn't ours alone, or a container still uses it. */
  async #released(id: string): Promise<StoredImage | null> {
    const image = await this.#listed(id);
    if (image === undefined || !this.#isOurs(image)) return null;
    await this.#disk.release(image);
    return (await this.#store.inUse()).includes(id) ? null : image;
  }

  /** Null if the image must stay, as when it may be intact and nothing here replaces it. */
  async #prepareRemoval(id: string, hasFiles: boolean): Promise<Removal | null> {
    const image = await this.#released(id);
    if (image === null) return null;
    const removal = { image, record: this.#pulled.get(id), irreplaceableAs: this.#states.irreplaceableAs(id) };
    if (hasFiles || (await this.#verdictOn(id)) === 'damaged') return { ...removal, archive: null };
    const archive = await setAside(this.#disk, image, this.#archivesDir);
    if (archive !== null) return { ...removal, archive };
    // Whatever kept the check from a verdict may pass.
    this.#verdicts.delete(id);
    return null;
  }

  async #putBack(
    { image: { id, tags }, record, irreplaceableAs, archive }: Removal,
    isSuspect: boolean,
  ): Promise<void> {
    if (archive === null) return;
    const { arrivals, save } = this.#journal;
    const name = tags[0] ?? id;
    const arrival = { name, image: record?.names[0] ?? name, boot: this.#boot, before: [] };
    arrivals.add(arrival);
    void save();
    try {
      await this.#store.load(id, archive(), AbortSignal.timeout(limits.imagePullTimeoutMs));
      if (isSuspect) this.#states.markSuspect(id, irreplaceableAs);
      if (record !== undefined) for (const each of record.names) this.#pulled.add(id, each, tags, record.isSpare);
    } finally {
      this.#flushSoon(arrival);
    }
  }

  #removeArchives(): Promise<void> {
    return rm(this.#archivesDir, { recursive: true, force: true });
  }

  /** Layers form chains, so images that share any layer share their first. Only a damaged image has none to show. */
  async #suspectsSharing(id: string): Promise<string[]> {
    const sharers: string[] = [];
    for (const other of this.#states.suspects()) {
      if (other === id) continue;
      const [ours, theirs] = await Promise.all(
        [id, other].map((each) => this.#disk.firstLayerOf(each).catch(() => null)),
      );
      const mayShare = ours === theirs || ours === null || theirs === null;
      if (mayShare && (await this.#isSuspect(other))) sharers.push(other);
    }
    return sharers;
  }

  /** Clears a suspect that proves intact. */
  async #isSuspect(id: string): Promise<boolean> {
    if (this.#states.isSuspect(id) && (await this.#verdictOn(id)) === 'intact') {
      this.#states.clear(id);
      void this.#journal.save();
    }
    return this.#states.isSuspect(id);
  }

  /** Callers share a check, which reads the whole image. A suspect is checked only once. */
  #verdictOn(id: string, canWait: boolean = false): Promise<Verdict> {
    const check = async (): Promise<Verdict> => {
      const verdict = await this.#disk.verify(id, canWait).catch((error: unknown): Verdict => {
        if (error instanceof NoRoom) this.#postpone(id);
        return 'unknown';
      });
      if (verdict === 'intact' || !this.#states.isSuspect(id)) this.#verdicts.delete(id);
      return verdict;
    };
    const verdict = this.#verdicts.get(id) ?? check();
    this.#verdicts.set(id, verdict);
    return verdict;
  }

  /** Forgets the images that the engine no longer has. Returns the ids of the others. */
  async #prune(): Promise<string[]> {
    const known = [...this.#states.idsOf('suspect', 'unverified', 'postponed'), ...this.#verdicts.keys()];
    const present = (await this.#store.list()).map(({ id }) => id);
    for (const gone of known.filter((id) => !present.includes(id))) {
      this.#states.clear(gone);
      this.#verdicts.delete(gone);
    }
    return present;
  }

  /** False if it stays, as when a pod has started on it during the exports. */
  async #remove(image: StoredImage): Promise<boolean> {
    try {
      if ((await this.#store.inUse()).includes(image.id)) return false;
      await this.#store.remove(image);
      return true;
    } catch {
      return false;
    }
  }

  async #verify(id: string): Promise<void> {
    this.#isVerifying = true;
    const verdict = await this.#verdictOn(id, true);
    this.#isVerifying = false;
    if (verdict === 'damaged') this.#states.markSuspect(id);
    if (this.#states.kindOf(id) === 'postponed') return;
    if (this.#states.kindOf(id) === 'unverified') this.#states.clear(id);
    await this.#journal.save();
  }

  #postpone(id: string): void {
    if (this.#states.kindOf(id) !== 'unverified') return;
    this.#states.postponeCheck(id);
    setTimeout(() => this.#states.resumeCheck(id), verifyRetryMs).unref();
  }

  #isOurs({ id, tags }: StoredImage): boolean {
    const record = this.#pulled.get(id);
    if (record === undefined) return tags.length > 0 && tags.every(isBuiltin);
    return tags.every((tag) => record.tags.includes(tag));
  }

  /** The engine's list works even for an image that it can't inspect. */
  async #listed(name: string): Promise<StoredImage | undefined> {
    return (await this.#store.list()).find(
      ({ id, tags, repoDigests = [] }) =>
        id === name || [...tags, ...repoDigests].some((each) => isSameName(each, name)),
    );
  }
}

const shortId = (id: string): string => hexOfDigest(id).slice(0, 12);
const hasNoName = ({ tags, repoDigests = [] }: StoredImage): boolean => tags.length + repoDigests.length === 0;
const isNew = ({ before }: Arrival, id: string): boolean => !before.includes(shortId(id));
/** Whether it comes from files on this node, and not from a registry. */
const isLoaded = ({ name }: Arrival): boolean => name.startsWith('shoal.dev/') || isBuiltin(name);
export const isBuiltin = (image: string): boolean => builtinImages.some(({ name }) => name === image);

function isSameName(one: string, other: string): boolean {
  const first = parseImageName(one);
  const second = parseImageName(other);
  return first !== null && second !== null && fullName(first) === fullName(second);
}
