// Copies a directory in passes while it is in use, so that its users need to stop only for the last changes.
//
// A pass lists the tree, drops the copies whose originals have another version, and copies what is missing. Until the
// end, the copy holds only regular files and bare directories, so no path in it can lead outside.

import { link, mkdir, rmdir, unlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { hasGnuCp, pack, runKeepingAttributes, unpack } from './copy-scripts.ts';
import type { Meter } from './meter.ts';
import { batchesOf, copyBatch } from './mirror/batch.ts';
import { hasReliableChangeTimes, settleFiles } from './mirror/change-times.ts';
import { smallLeaves } from './mirror/leaves.ts';
import type { Leaves } from './mirror/leaves.ts';
import { listLiveTree, listStillTree, parseVersion, pathIn, sizeIn, TooManyFiles } from './mirror/listing.ts';
import type { ListedFile, Listing, ListingOptions } from './mirror/listing.ts';
import { createPackedDirectories } from './mirror/packed-directories.ts';
import { forAll } from './mirror/pinned.ts';
import { readStillTree, TreeChanged } from './mirror/still-tree.ts';
import { runChecked, script } from './programs.ts';

/**
 * The calls come in this order, but until `seal` they may begin anew, also after `TreeChanged`. After any other
 * failure, the mirror is of no use.
 */
export interface Mirror {
  /** Copies while the tree changes, until more passes would gain little. It may be called again. */
  catchUp(signal: AbortSignal): Promise<void>;
  /** Reads the rest. The tree must stand still. */
  finish(signal: AbortSignal): Promise<void>;
  /** Makes the copy equal to what `finish` saw. The tree may change again. */
  seal(signal: AbortSignal): Promise<void>;
}

export interface MirrorOptions {
  readonly from: string;
  /** It is emptied first. It must not be a mount point, because temporary files go beside it. */
  readonly to: string;
  /** Compares all that is copied with its original, and syncs it. */
  readonly verifies: boolean;
  readonly meter: Meter;
}

const passesMax = 6;
/** Little can have changed during a pass that copied for no longer than this. */
const shortPassMs = 500;

/** Makes the first passes. Returns null, with `to` empty, if the tree can only be copied whole. */
export async function startMirror(options: MirrorOptions, signal: AbortSignal): Promise<Mirror | null> {
  const work = workOf(options.to);
  await emptyMirror(options.to, signal);
  if (!hasReliableChangeTimes(options.from)) return null;
  await mkdir(work, { mode: 0o700 });
  const cp = await runChecked(script(`if ${hasGnuCp}; then echo gnu; fi`), { signal });
  const mirror = createMirror(options, work, cp === '');
  try {
    await mirror.catchUp(signal);
    return mirror;
  } catch (error) {
    if (!(error instanceof TooManyFiles)) throw error;
    await emptyMirror(options.to, signal);
    return null;
  }
}

const workOf = (to: string): string => `${to}.passes`;

export async function emptyMirror(to: string, signal: AbortSignal): Promise<void> {
  await runChecked(script('find "$1" -mindepth 1 -delete; rm -rf "$2"', to, workOf(to)), { signal });
}

function createMirror({ from, to, verifies, meter }: MirrorOptions, work: string, copiesWithTar: boolean): Mirror {
  const listingFile = join(work, 'listing');
  const archive = join(work, 'skeleton.tar');
  /** The last listing. `to` has its directories. */
  let held: Omit<Listing, 'files'> = { directories: new Map([['.', '']]), skeleton: [] };
  const packed = createPackedDirectories(from, work);
  /** The files in `to`, each with the number of the last survey that found it up to date. */
  const heldFiles = new Map<string, { readonly version: string; seenIn: number }>();
  /** What the last `finish` copied. It didn't settle these files, so a later write may have left their versions alone. */
  let unsettled: readonly ListedFile[] = [];
  let leaves: Leaves = new Map();
  let surveys = 0;
  let listedAtMs = 0;

  function unseenFiles(): string[] {
    const paths: string[] = [];
    for (const [path, { seenIn }] of heldFiles) if (seenIn !== surveys) paths.push(path);
    return paths;
  }

  async function listLive(options: ListingOptions, signal: AbortSignal): Promise<Listing> {
    const listing = await listLiveTree(options, signal);
    const { directories, files, skeleton, isComplete } = listing;
    // A packed directory was settled by an earlier pass.
    if (isComplete) leaves = smallLeaves(directories, [...skeleton, ...files], packed.has);
    return listing;
  }

  /** Lists the tree, gives the copy its directories, and drops outdated files. Returns what the copy then lacks. */
  async function survey(isLive: boolean, signal: AbortSignal): Promise<ListedFile[]> {
    const missing: ListedFile[] = [];
    for (const { path } of unsettled) if (heldFiles.has(path)) heldFiles.set(path, { version: '', seenIn: surveys });
    unsettled = [];
    surveys += 1;
    function visit(path: string, version: string): void {
      const file = heldFiles.get(path);
      if (file?.version === version) file.seenIn = surveys;
      else missing.push({ path, version, ...parseVersion(version) });
    }
    const options = { root: from, file: listingFile, visit };
    const listing = await (isLive ? listLive(options, signal) : listStillTree(options, leaves, signal));
    listedAtMs = performance.now();
    async function inTurn(paths: Iterable<string>, act: (path: Buffer) => Promise<unknown>): Promise<void> {
      for (const path of paths) {
        signal.throwIfAborted();
        await act(pathIn(to, path));
      }
    }
    const outdated = unseenFiles();
    for (const path of outdated) heldFiles.delete(path);
    await inTurn(outdated, unlink);
    await inTurn(without(held.directories, listing.directories).reverse(), rmdir);
    await inTurn(without(listing.directories, held.directories), (path) => mkdir(path, { mode: 0o700 }));
    held = { directories: listing.directories, skeleton: listing.skeleton };
    return missing;
  }

  /** Copies each inode once, and links its other names. */
  async function copy(
    files: readonly ListedFile[],
    step: 'precopying' | 'copying',
    signal: AbortSignal,
  ): Promise<void> {
    const byVersion = new Map(files.map((file) => [file.version, file]));
    /** A path in the copy, by version. */
    const copies = new Map<string, string>();
    if (files.some(({ links }) => links > 1))
      for (const [path, { version }] of heldFiles) if (byVersion.delete(version)) copies.set(version, path);
    const distinct = [...byVersion.values()];
    meter.begin(step, bytesOf(distinct));
    let doneBytes = 0;
    for (const batch of batchesOf(distinct)) {
      const copied = await copyBatch({ from, to, work, verifies }, batch, signal);
      for (const { version, path } of copied) copies.set(version, path);
      doneBytes += bytesOf(batch);
      meter.reach(doneBytes);
    }
    for (const { path, version } of files) {
      signal.throwIfAborted();
      const first = copies.get(version);
      if (first === undefined) continue;
      if (first !== path) await link(pathIn(to, first), pathIn(to, path));
      // Without the clones, each string would keep a whole chunk of its pass's listing in memory.
      heldFiles.set(structuredClone(path), { version: structuredClone(version), seenIn: surveys });
    }
  }

  async function catchUp(signal: AbortSignal): Promise<void> {
    let previousMs = Infinity;
    for (let pass = 1; pass <= passesMax; pass += 1) {
      const missing = await survey(true, signal);
      const outdated = [...missing, ...packed.missing(held.directories)];
      const settled = await settleFiles(from, outdated, join(work, 'probe'), signal);
      const files = settled.filter(({ isDirectory }) => !isDirectory);
      const directories = settled.filter(({ isDirectory }) => isDirectory);
      await copy(files, 'precopying', signal);
      await packed.add(directories, signal);
      if (verifies) await runChecked(['sync', '-f', to], { signal });
      const tookMs = performance.now() - listedAtMs;
      // The second pass may be slow only because its sync writes out the first one's copies.
      const hasStoppedGaining = pass > 2 && tookMs > 0.75 * previousMs;
      if (tookMs <= shortPassMs || hasStoppedGaining) break;
      previousMs = tookMs;
    }
    // A move seals while its pods are stopped. This finds a bad copy before that, and caches the inodes for `seal`.
    if (verifies) await requireSameEntries(held.directories.size, signal);
  }

  async function finish(signal: AbortSignal): Promise<void> {
    const missing = await survey(false, signal);
    unsettled = missing;
    await forAll([copyRest(missing, signal), packSkeleton(missing, signal)], (step) => step);
  }

  async function copyRest(missing: readonly ListedFile[], signal: AbortSignal): Promise<void> {
    await copy(missing, 'copying', signal);
    const changed = missing.find(({ path }) => !heldFiles.has(path));
    if (changed !== undefined)
      throw new TreeChanged(`${shown(changed.path)} changed although the claim's pods stood still; try again`);
  }

  /** tar reads the attributes of an empty file only by its path, so such a file is packed again in the pause. */
  function emptyFiles(missing: readonly ListedFile[]): string[] {
    const paths = missing.filter(({ bytes }) => bytes === 0).map(({ path }) => path);
    for (const [path, { version }] of heldFiles) if (sizeIn(version) === '0') paths.push(path);
    return paths;
  }

  async function packSkeleton(missing: readonly ListedFile[], signal: AbortSignal): Promise<void> {
    const names = join(work, 'skeleton');
    const unpacked = held.skeleton.filter((path) => !packed.has(held.directories.get(path)));
    // The files come first, because unpacking one changes the time of its directory.
    const paths = copiesWithTar ? [...emptyFiles(missing), ...unpacked] : unpacked;
    await writeFile(names, paths.map((path) => `${path}\0`).join(''), 'latin1');
    const text = `${pack} -f "$1" -C "$2" --no-recursion --null --no-unquote -T "$3"`;
    await readStillTree(script(text, archive, from, names), signal);
  }

  async function seal(signal: AbortSignal): Promise<void> {
    // The packed directories come last, because unpacking a link changes the time of its directory.
    const archives = [archive, await packed.writeArchive(held.directories, signal)];
    for (const each of archives) {
      const command = script(`${unpack} -f "$1" -C "$2"`, each, to);
      await (verifies ? runKeepingAttributes(command, signal) : runChecked(command, { signal }));
    }
    if (verifies)
      for (const each of archives) await runChecked(['tar', '--numeric-owner', '-df', each, '-C', to], { signal });
    await requireSameEntries(held.skeleton.length, signal);
    await runChecked(['rm', '-r', work], { signal });
    if (verifies) await runChecked(['sync', '-f', to], { signal });
  }

  /** Checks the mirror's records against the disk. */
  async function requireSameEntries(skeletonSize: number, signal: AbortSignal): Promise<void> {
    surveys += 1;
    let count = 0;
    function visit(path: string, version: string): void {
      const file = heldFiles.get(path);
      if (file !== undefined && sizeIn(file.version) === sizeIn(version)) file.seenIn = surveys;
      count += 1;
    }
    const { skeleton } = await listStillTree({ root: to, file: listingFile, visit }, new Map(), signal);
    const [lost] = unseenFiles();
    if (lost !== undefined) throw new Error(`the copy of ${shown(lost)} is missing or incomplete`);
    if (count !== heldFiles.size || skeleton.length !== skeletonSize)
      throw new Error("the copy's entries differ from the volume's");
  }

  return { catchUp, finish, seal };
}

const without = (paths: Listing['directories'], others: Listing['directories']): string[] =>
  [...paths.keys()].filter((path) => !others.has(path));
const bytesOf = (files: readonly ListedFile[]): number => files.reduce((sum, { bytes }) => sum + bytes, 0);
const shown = (path: string): string => JSON.stringify(Buffer.from(path, 'latin1').toString());
