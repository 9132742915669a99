// A file system with a page cache and a journal. A file's data is durable only once that file is synced or written back.

import { constants } from 'node:fs';
import { createRandom, hash32 } from '../../../cluster/random.ts';
import type { Random } from '../../../cluster/random.ts';
import { programLimits } from '../limits.ts';
import { CallFailure } from '../protocol/messages.ts';
import { Contents } from './contents.ts';
import type { FileSystemModel, Loss, Stamp } from './contents.ts';
import type { DiskObserver, FileChange, LostChange } from './disk-events.ts';
import { Journal } from './journal.ts';

export interface Inode {
  readonly number: number;
  mode: number;
  modifiedMs: number;
  links: number;
  /** The serial of the last change to its data or its names. */
  changedSerial: number;
  /** It has been truncated to nothing, and not been closed since. */
  isBeingRewritten: boolean;
  failedSyncs: number;
  /** Null if unknown. A Linux container then takes the file for its own. */
  uid: number | null;
  gid: number | null;
  locks?: Map<VolumeWatcher, readonly unknown[]>;
  /** A symbolic link holds its target. */
  readonly contents: Contents;
  /** Only a folder has them. */
  readonly entries: Map<string, Inode> | null;
}

/** A container that works on a copy of the volume. */
export interface VolumeWatcher {
  /** Another container has mounted the volume, and will soon start. */
  mounted(): void;
  /** The inode's entries, its attributes, or its data from this offset on. `origin` is the mount that changed it. */
  changed(inode: Inode, offset: number, origin: object | undefined): void;
  locksChanged(inode: Inode): void;
}

/** Gives a name to an inode, or removes the name. */
export type NameChange = readonly [folder: Inode, name: string, inode: Inode | undefined];

export interface VolumeOptions {
  nowMs(): number;
  readonly model: FileSystemModel;
  readonly observer?: DiskObserver | undefined;
  readonly capacityBytes: number;
  /** The ages at which changes are durable without a sync. Null if no power cut is survived, so none is tracked. */
  readonly writeBack: { readonly dataMs: number; readonly namesMs: number } | null;
}

export class Volume {
  readonly root: Inode;
  readonly model: FileSystemModel;
  readonly capacityBytes: number;
  readonly watchers = new Set<VolumeWatcher>();
  /** Those of running containers. */
  readonly mounts = new Set<{ readonly inner: readonly string[] }>();
  /** In a container's own layer: the image's files and folders that it has taken over, folders first. */
  readonly adoptedPaths: string[] = [];
  /** In such a layer: the changes are the container runtime's, since its program has yet to start. */
  isInSetUp = false;
  /** It is mounted with ext4's `data=journal`, so a power cut leaves no zeros in place of appended data. */
  journalsData = false;
  usedBytes = 0;
  /** Of the last change. */
  serial = 0;
  /** What counts against the simulator's own limit. */
  #filledBytes = 0;
  #files = 0;
  #lastInode = 0;
  readonly #options: VolumeOptions;
  readonly #journal: Journal;
  /** Includes every file that has a name and unsynced data. */
  readonly #written = new Set<Inode>();
  /** Of the last change that the observer keeps. */
  #keptSerial = 0;

  constructor(options: VolumeOptions) {
    this.#options = options;
    this.model = options.model;
    this.#journal = new Journal(options.model);
    this.capacityBytes = Math.min(options.capacityBytes, programLimits.volumeBytesMax);
    this.root = this.newInode(constants.S_IFDIR | 0o777, 0);
    this.root.links = 1;
  }

  newInode(mode: number, modifiedMs: number): Inode {
    if (this.#files >= programLimits.volumeFilesMax) throw new VolumeLimitFailure();
    this.#lastInode += 1;
    const entries = (mode & constants.S_IFMT) === constants.S_IFDIR ? new Map() : null;
    return {
      number: this.#lastInode,
      mode,
      modifiedMs,
      links: 0,
      changedSerial: 0,
      isBeingRewritten: false,
      failedSyncs: 0,
      uid: null,
      gid: null,
      contents: new Contents(),
      entries,
    };
  }

  announce(inode: Inode, offset = 0, origin?: object): void {
    for (const watcher of this.watchers) watcher.changed(inode, offset, origin);
  }

  /** A power cut keeps all of these changes or none. */
  changeNames(changes: readonly NameChange[], origin?: FileChange): void {
    const stamp = this.#stamp(origin);
    const replacement = changes.find(([folder, name, inode]) => inode !== undefined && folder.entries?.has(name));
    const undo = changes.map((change) => this.#setName(change)).reverse();
    // ext4 writes a file out when it replaces another. See auto_da_alloc in ext4(5).
    if (stamp !== null)
      this.#journal.add({ ...stamp, undo, flushes: this.model === 'ext4' ? replacement?.[2] : undefined });
  }

  /** Adds a file as if it had always been on the disk. */
  addStored(folder: Inode, name: string, inode: Inode, adoptedPath?: string): void {
    if (adoptedPath !== undefined) this.adoptedPaths.push(adoptedPath);
    this.#setName([folder, name, inode]);
    inode.changedSerial = 0;
  }

  /** By how much files can grow before the claim is full. The simulator's own limit doesn't count. */
  freeBytes(): number {
    return Math.max(0, this.#options.capacityBytes - this.usedBytes);
  }

  /** As `df` shows it, which is within the simulator's limit too. */
  availableBytes(): number {
    return Math.min(this.freeBytes(), Math.max(0, this.capacityBytes - this.#filledBytes));
  }

  /** As `Contents.change`. */
  changeData(inode: Inode, offset: number, data: Uint8Array | null, origin?: FileChange): void {
    const { contents } = inode;
    const size = data === null ? offset : Math.max(contents.size, offset + data.length);
    const growth = size - contents.size;
    if (growth > 0 && Math.max(size, this.usedBytes + growth) > this.#options.capacityBytes)
      throw new CallFailure('ENOSPC');
    const filledBefore = contents.filledBytes;
    const end = data === null ? 0 : offset + data.length;
    if (end > filledBefore && Math.max(end, this.#filledBytes + end - filledBefore) > programLimits.volumeBytesMax)
      throw new VolumeLimitFailure(origin?.path);
    if (inode.links > 0) this.usedBytes += growth;
    const stamp = this.#stamp(origin);
    inode.changedSerial = this.serial;
    if (stamp !== null) {
      contents.store(this.#isOld('dataMs'));
      if (inode.links > 0) this.#written.add(inode);
      // ext4 journals a truncation. Preallocating must not make earlier writes safe, though.
      if (data === null && (growth < 0 || !contents.hasUnsynced())) this.#flushWithJournal(inode, stamp);
    }
    if (size === 0) inode.isBeingRewritten = true;
    contents.change(offset, data, stamp);
    if (inode.links > 0) this.#filledBytes += contents.filledBytes - filledBefore;
  }

  /** ext4 writes a file out when it is closed after a truncation to nothing. That too is auto_da_alloc. */
  closed(inode: Inode): void {
    if (!inode.isBeingRewritten || this.model !== 'ext4') return;
    inode.isBeingRewritten = false;
    const stamp = this.#stamp();
    if (stamp !== null) this.#flushWithJournal(inode, stamp);
  }

  #flushWithJournal(inode: Inode, stamp: Stamp): void {
    if (this.model === 'ext4') this.#journal.add({ ...stamp, origin: undefined, undo: [], flushes: inode });
  }

  /** Completes a sync that began at this serial: of one file, or else of all. */
  store(serial: number, inode?: Inode): void {
    const isCovered = (change: Stamp): boolean => change.serial <= serial;
    if (inode === undefined) this.#journal.store(isCovered);
    else this.#journal.sync(serial, inode, this.#options.nowMs(), this.journalsData);
    for (const { contents } of inode === undefined ? this.inodes() : [inode]) contents.store(isCovered);
  }

  storeNames(): void {
    this.#journal.store(() => true);
  }

  /** Returns the writes that will never reach the disk. */
  failSync(inode: Inode): LostChange[] {
    this.#journal.store(this.#isOld('namesMs'));
    inode.contents.store(this.#isOld('dataMs'));
    inode.failedSyncs += 1;
    return programsChanges(inode.contents.failSync());
  }

  /** Whether a power cut could lose anything now. */
  hasUnsynced(): boolean {
    this.#journal.store(this.#isOld('namesMs'));
    if (!this.#journal.isEmpty()) return true;
    for (const inode of this.#written) {
      inode.contents.store(this.#isOld('dataMs'));
      if (inode.contents.hasUnsynced()) return true;
      this.#written.delete(inode);
    }
    return false;
  }

  /** `drawsOf` replaces chance for the files' data. */
  cutPower(random: Random, drawsOf?: (inode: Inode) => Random): LostChange[] {
    const { model } = this;
    this.#journal.store(this.#isOld('namesMs'));
    const { lost, uncommittedSerial } = this.#journal.cutPower(random, this.#keptSerial);
    for (const { undo } of lost.toReversed()) for (const change of undo) this.#setName(change);
    const losses = [lost.map((entry): Loss => [entry, entry.unwritten ? 'torn' : 'undone'])];
    // Each file draws by itself, so that keeping one change leaves the fate of the others alone.
    const salt = random.u32();
    this.usedBytes = 0;
    this.#filledBytes = 0;
    for (const inode of this.inodes()) {
      const { contents } = inode;
      const own = createRandom(hash32(salt, inode.number));
      inode.isBeingRewritten = false;
      contents.store(this.#isOld('dataMs'));
      losses.push(contents.cutPower(drawsOf?.(inode) ?? own, model, uncommittedSerial, this.journalsData));
      this.usedBytes += contents.size;
      this.#filledBytes += contents.filledBytes;
    }
    for (const [{ contents }, start, end] of lost.flatMap(({ unwritten }) => (unwritten ? [unwritten] : []))) {
      if (end <= contents.size) contents.change(start, new Uint8Array(end - start), null);
    }
    // Other nodes may have mounted it too.
    for (const inode of this.inodes()) this.announce(inode);
    return programsChanges(losses.flat());
  }

  /** Returns the change that undoes it. */
  #setName([folder, name, inode]: NameChange): NameChange {
    const before = folder.entries?.get(name);
    if (inode === undefined) folder.entries?.delete(name);
    else folder.entries?.set(name, inode);
    if (inode !== undefined) this.#countLink(inode, 1);
    if (before !== undefined) this.#countLink(before, -1);
    return [folder, name, before];
  }

  #countLink(inode: Inode, step: 1 | -1): void {
    const wasLinked = inode.links > 0;
    inode.links += step;
    inode.changedSerial = this.serial;
    if (inode.links === 0) this.#written.delete(inode);
    if (wasLinked === inode.links > 0) return;
    this.#files += step;
    this.usedBytes += step * inode.contents.size;
    this.#filledBytes += step * inode.contents.filledBytes;
  }

  #stamp(origin?: FileChange): Stamp | null {
    const { writeBack, nowMs, observer } = this.#options;
    this.serial += 1;
    if (writeBack === null) return null;
    this.#journal.store(this.#isOld('namesMs'));
    const isKept = origin !== undefined && observer?.keeps?.(origin) === true;
    if (isKept) this.#keptSerial = this.serial;
    return { serial: this.serial, atMs: nowMs(), origin, isKept };
  }

  #isOld(age: 'dataMs' | 'namesMs'): (change: Stamp) => boolean {
    const untilMs = this.#options.nowMs() - (this.#options.writeBack?.[age] ?? 0);
    return ({ atMs }) => atMs <= untilMs;
  }

  inodes(): Set<Inode> {
    const found = new Set([this.root]);
    for (const { entries } of found) for (const inode of entries?.values() ?? []) found.add(inode);
    return found;
  }
}

const programsChanges = (losses: Loss[]): LostChange[] =>
  losses
    .sort(([a], [b]) => a.serial - b.serial)
    .flatMap(([{ origin }, fate]) => (origin ? { change: origin, fate } : []));

/** The simulator has no more room, although a real volume would. */
export class VolumeLimitFailure extends CallFailure {
  readonly path: string | undefined;

  constructor(path?: string) {
    super('ENOSPC');
    this.path = path;
  }
}

/** Makes a file, or a folder if there is no data, and the folders above it. It keeps a folder that exists. */
export function plant(volume: Volume, names: readonly string[], data: Uint8Array | null, keepsFile = false): Inode {
  let inode = volume.root;
  for (const [index, name] of names.entries()) {
    const isFile = index === names.length - 1 && data !== null;
    const folder = inode;
    const known = isFile && !keepsFile ? undefined : folder.entries?.get(name);
    inode = known ?? volume.newInode(isFile ? constants.S_IFREG | 0o644 : constants.S_IFDIR | 0o755, 0);
    if (known !== undefined) continue;
    if (isFile) inode.contents.change(0, data, null);
    volume.changeNames([[folder, name, inode]]);
    volume.announce(folder);
  }
  return inode;
}

export const namesIn = (path: string): string[] => path.split('/').filter((name) => name !== '');
