// The volumes of one host. They outlive its boots, record what is done to them, and can replay such a record.

import { createHash } from 'node:crypto';
import { present, unreachable } from '../../../cluster/assert.ts';
import type { FileSystemModel } from '../kernel/contents.ts';
import type { FileChange } from '../kernel/disk-events.ts';
import { writeBackOf } from '../kernel/disks.ts';
import { Volume } from '../kernel/volume.ts';
import type { Inode, NameChange } from '../kernel/volume.ts';
import { isLayer, Recording } from './operations.ts';
import type { Attributes, NumberedName, Operation } from './operations.ts';

export interface VolumeSettings {
  readonly model: FileSystemModel;
  /** The wall time at which the clock shows 0. */
  readonly epochMs: number;
  readonly journalsData?: boolean;
}

export class Volumes {
  readonly settings: VolumeSettings;
  readonly byName = new Map<string, RecordedVolume>();
  /** The host that runs on them sets its own clock here. */
  nowMs: () => number = () => 0;
  recording: Recording | undefined;

  constructor(settings: VolumeSettings) {
    this.settings = settings;
  }

  get(name: string): RecordedVolume {
    const volume = this.byName.get(name) ?? new RecordedVolume(name, this);
    this.byName.set(name, volume);
    return volume;
  }

  /** Records all operations from now on. Replay them on volumes that were made in the same way as these. */
  record(): Recording {
    for (const volume of this.byName.values()) volume.noteExisting();
    this.recording = new Recording();
    return this.recording;
  }

  discard(name: string): void {
    if (this.byName.delete(name)) this.recording?.add({ volume: name, atMs: this.nowMs(), kind: 'discard' });
  }

  discardLayers(): void {
    for (const name of this.byName.keys()) if (isLayer(name)) this.discard(name);
  }

  /** Replays the first `count` operations. */
  replay(operations: readonly Operation[], count: number, keepsLayers = false): void {
    let atMs = this.nowMs();
    this.nowMs = () => atMs;
    const ends = writtenEnds(operations, count);
    for (let index = 0; index < count; index += 1) {
      const operation = operations[index] as Operation;
      ({ atMs } = operation);
      if (!keepsLayers && isLayer(operation.volume)) continue;
      if (operation.kind === 'discard') this.byName.delete(operation.volume);
      else this.get(operation.volume).replay(operation, ends.get(operation.volume));
    }
  }

  sync(): void {
    for (const volume of this.byName.values()) volume.store(volume.serial);
  }

  /** It grows with every change outside the containers' own files. */
  changeCount(): number {
    return this.byName.entries().reduce((sum, [name, { serial }]) => sum + (isLayer(name) ? 0 : serial), 0);
  }

  /** Equal for volumes with the same names, owners and contents. */
  digest(): string {
    const hash = createHash('sha1');
    function add(path: string, { mode, uid, contents, entries }: Inode): void {
      hash.update(`${path}\0${mode} ${uid} ${contents.size}\0`).update(contents.read(0, contents.filledBytes));
      for (const name of [...(entries?.keys() ?? [])].sort()) add(`${path}/${name}`, entries?.get(name) as Inode);
    }
    for (const name of [...this.byName.keys()].sort()) {
      const { root } = this.get(name);
      if (root.entries?.size) add(name, root);
    }
    return hash.digest('hex');
  }
}

/** By volume and inode, how far the first `count` operations write into each file. */
function writtenEnds(operations: readonly Operation[], count: number): Map<string, Map<number, number>> {
  const byVolume = new Map<string, Map<number, number>>();
  for (let index = 0; index < count; index += 1) {
    const operation = operations[index] as Operation;
    if (operation.kind !== 'data' || operation.data === null) continue;
    const { volume, inode, offset, data } = operation;
    const ends = byVolume.get(volume) ?? new Map<number, number>();
    byVolume.set(volume, ends.set(inode, Math.max(ends.get(inode) ?? 0, offset + data.length)));
  }
  return byVolume;
}

/** The kernel stamps a change with the time of its operation, so only a larger difference was set by a program. */
const modifiedSlackMs = 1;

class RecordedVolume extends Volume {
  readonly #name: string;
  readonly #owner: Volumes;
  /** What a replay will have given to each inode by now. */
  readonly #noted = new WeakMap<Inode, Attributes>();
  /** In a replay, by their numbers. */
  readonly #inodes = new Map<number, Inode>();

  constructor(name: string, owner: Volumes) {
    const { model, journalsData = false } = owner.settings;
    super({ nowMs: () => owner.nowMs(), model, capacityBytes: Infinity, writeBack: writeBackOf(model) });
    this.#name = name;
    this.#owner = owner;
    this.journalsData = journalsData;
    this.#inodes.set(this.root.number, this.root);
    this.noteExisting();
  }

  noteExisting(): void {
    for (const inode of this.inodes()) this.#noted.set(inode, attributesOf(inode));
  }

  override announce(inode: Inode, offset?: number, origin?: object): void {
    this.#noteInode(inode);
    super.announce(inode, offset, origin);
  }

  override changeNames(changes: readonly NameChange[], given?: FileChange): void {
    const change = this.isInSetUp ? undefined : given;
    super.changeNames(changes, change);
    const { recording } = this.#owner;
    if (recording === undefined) return;
    const names = changes.map((each) => this.#numbered(each));
    recording.add({ volume: this.#name, atMs: this.#owner.nowMs(), kind: 'names', names, change });
    for (const [folder] of changes) this.#noteModified(folder);
  }

  override addStored(folder: Inode, text: string, inode: Inode, adoptedPath?: string): void {
    super.addStored(folder, text, inode, adoptedPath);
    const name = this.#numbered([folder, text, inode]);
    this.#owner.recording?.add({ volume: this.#name, atMs: this.#owner.nowMs(), kind: 'stored', name, adoptedPath });
  }

  override changeData(file: Inode, offset: number, data: Uint8Array | null, change?: FileChange): void {
    super.changeData(file, offset, data, change);
    const { recording } = this.#owner;
    if (recording === undefined) return;
    const inode = file.number;
    recording.add({ volume: this.#name, atMs: this.#owner.nowMs(), kind: 'data', inode, offset, data, change });
    this.#noteModified(file);
  }

  override closed(file: Inode): void {
    if (file.isBeingRewritten)
      this.#owner.recording?.add({ volume: this.#name, atMs: this.#owner.nowMs(), kind: 'close', inode: file.number });
    super.closed(file);
  }

  override store(serial: number, file?: Inode): void {
    super.store(serial, file);
    const inode = file?.number;
    this.#owner.recording?.add({ volume: this.#name, atMs: this.#owner.nowMs(), kind: 'sync', serial, inode });
  }

  override storeNames(): void {
    super.storeNames();
    this.#owner.recording?.add({ volume: this.#name, atMs: this.#owner.nowMs(), kind: 'commit' });
  }

  /** `ends` says how large each file will grow. */
  replay(operation: Exclude<Operation, { kind: 'discard' }>, ends?: ReadonlyMap<number, number>): void {
    const modifiedMs = this.#wallMs();
    switch (operation.kind) {
      case 'inode': {
        const { mode, uid, gid, data } = operation;
        const inode = this.#inodes.get(operation.inode) ?? this.#newNumbered(operation.inode, mode);
        Object.assign(inode, { mode, uid, gid, modifiedMs: operation.modifiedMs });
        if (data !== undefined) inode.contents.change(0, data, null);
        return;
      }
      case 'names': {
        const changes = operation.names.map((name) => this.#resolved(name));
        for (const [folder] of changes) folder.modifiedMs = modifiedMs;
        return super.changeNames(changes, operation.change);
      }
      case 'stored': {
        const [folder, name, inode] = this.#resolved(operation.name);
        return super.addStored(folder, name, present(inode, 'a stored file'), operation.adoptedPath);
      }
      case 'data': {
        const inode = Object.assign(this.#numberedInode(operation.inode), { modifiedMs });
        inode.contents.reserve(ends?.get(operation.inode) ?? 0);
        return super.changeData(inode, operation.offset, operation.data, operation.change);
      }
      case 'close':
        return super.closed(Object.assign(this.#numberedInode(operation.inode), { isBeingRewritten: true }));
      case 'sync': {
        const { serial, inode } = operation;
        return super.store(serial, inode === undefined ? undefined : this.#numberedInode(inode));
      }
      case 'commit':
        return super.storeNames();
      default:
        return unreachable(operation);
    }
  }

  #wallMs(): number {
    return this.#owner.settings.epochMs + this.#owner.nowMs();
  }

  /** Records an inode that is new, or whose attributes have changed. A link, or a copied file, is born with data. */
  #noteInode(inode: Inode): void {
    const { recording } = this.#owner;
    if (recording === undefined) return;
    const before = this.#noted.get(inode);
    if (before !== undefined && isSame(before, inode)) return;
    const attributes = attributesOf(inode);
    this.#noted.set(inode, attributes);
    const data = before === undefined && inode.contents.size > 0 ? inode.contents.read(0, Infinity).slice() : undefined;
    const atMs = this.#owner.nowMs();
    recording.add({ volume: this.#name, atMs, kind: 'inode', inode: inode.number, data, ...attributes });
  }

  #noteModified(inode: Inode): void {
    const before = this.#noted.get(inode);
    if (before !== undefined) this.#noted.set(inode, { ...before, modifiedMs: this.#wallMs() });
  }

  #numbered([folder, name, inode]: NameChange): NumberedName {
    if (inode !== undefined) this.#noteInode(inode);
    return [folder.number, name, inode?.number];
  }

  #resolved([folder, name, inode]: NumberedName): NameChange {
    return [this.#numberedInode(folder), name, inode === undefined ? undefined : this.#numberedInode(inode)];
  }

  #numberedInode(number: number): Inode {
    return present(this.#inodes.get(number), 'a recorded inode');
  }

  /** A failed call may have used up a number. */
  #newNumbered(number: number, mode: number): Inode {
    let inode = this.newInode(mode, 0);
    while (inode.number < number) inode = this.newInode(mode, 0);
    this.#inodes.set(number, inode);
    return inode;
  }
}

const attributesOf = ({ mode, uid, gid, modifiedMs }: Attributes): Attributes => ({ mode, uid, gid, modifiedMs });

const isSame = (a: Attributes, b: Attributes): boolean =>
  a.mode === b.mode && a.uid === b.uid && a.gid === b.gid && Math.abs(a.modifiedMs - b.modifiedMs) <= modifiedSlackMs;
