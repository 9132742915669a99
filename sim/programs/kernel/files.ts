// A container's view of its files: paths across mounts, descriptors, and the calls on them.

import { constants } from 'node:fs';
import type { Random } from '../../../cluster/random.ts';
import type { CrashPointKind, DiskState } from '../../world/pods.ts';
import { programLimits } from '../limits.ts';
import { failCall } from '../protocol/messages.ts';
import type { FileCalls, FileStatus } from '../protocol/messages.ts';
import { happens } from '../protocol/outcomes.ts';
import type { Outcomes } from '../protocol/outcomes.ts';
import { pageBytes } from './contents.ts';
import type { FileChange, LostChange } from './disk-events.ts';
import type { Disk, Mount } from './disks.ts';
import { namesIn } from './volume.ts';
import type { Inode, NameChange } from './volume.ts';

export interface FileSurroundings {
  /** One is the container's own layer, at the root. */
  readonly mounts: readonly Mount[];
  readonly umask?: number;
  readonly random: Random;
  readonly outcomes: Outcomes;
  readonly events: FileEvents;
  wallMs(): number;
  diskState(): DiskState;
  /** Calls `done` when the node's disk has flushed, unless the process has ended by then. */
  flushDisk(done: () => void, disk: Disk): void;
}

type Step = Omit<FileChange, 'id' | 'atMs' | 'pod'>;

export interface FileEvents {
  describe(step: Step): FileChange;
  changed(mount: Mount, change: FileChange, data: Uint8Array | null): void;
  failed(kind: Step['kind'], path: string, code: string): void;
  /** Returns true if a fault strikes at this crash point. */
  passes(mount: Mount, kind: CrashPointKind, path: string): boolean;
  /** Returns the function to call at its end. */
  beginSync(path: string): (error: string | null, dropped: readonly LostChange[]) => void;
}

export interface ContainerFiles {
  readonly calls: Omit<FileCalls, 'sync'>;
  /** `done` gets an error code or null, and is never called from inside this call. */
  sync(fd: number, done: (error: string | null) => void): void;
  /** The process has ended. */
  closeAll(): void;
  opened(fd: number): Pick<OpenFile, 'mount' | 'inode'> | undefined;
  /** Makes an empty inode of the mode's type. */
  makeNode(path: string, mode: number): void;
}

/** Where a path leads. */
interface Place {
  readonly mount: Mount;
  readonly names: readonly string[];
  /** Undefined at a mount point. */
  readonly folder: Inode | undefined;
  readonly inode: Inode | undefined;
}

interface OpenFile {
  readonly mount: Mount;
  readonly inode: Inode;
  readonly flags: number;
  position: number;
  /** It follows this container's renames. */
  path: string;
  /** Those of the inode's failed syncs that this descriptor needn't report. */
  knownFailures: number;
}

const { O_APPEND, O_CREAT, O_DIRECTORY, O_EXCL, O_RDWR, O_TRUNC, O_WRONLY } = constants;
const { S_IFDIR, S_IFLNK, S_IFMT, S_IFREG } = constants;
const linksFollowedMax = 40;
const nameBytesMax = 255;
const permissionBits = 0o7777;

const isLink = ({ mode }: Inode): boolean => (mode & S_IFMT) === S_IFLNK;
const targetOf = ({ contents }: Inode): string => Buffer.from(contents.read(0, Infinity)).toString();
const isWritable = (flags: number): boolean => (flags & (O_WRONLY | O_RDWR)) !== 0;
const startsWith = (names: readonly string[], prefix: readonly string[]): boolean =>
  prefix.every((name, index) => names[index] === name);

function normalized(names: readonly string[]): string[] {
  const result: string[] = [];
  for (const name of names) {
    if (name === '..') result.pop();
    else if (name !== '.') result.push(name);
  }
  return result;
}

export function createFiles(surroundings: FileSurroundings): ContainerFiles {
  const { mounts, umask = 0o022, wallMs, diskState, flushDisk, random, outcomes, events } = surroundings;
  const deepestFirst = mounts.toSorted((a, b) => b.target.length - a.target.length);
  const openFiles = new Map<number, OpenFile>();

  const isFull = ({ disk }: Mount): boolean => !disk.isInMemory && diskState().isFull;
  const working = (disk: Disk): Disk => (disk.works() ? disk : failCall('EIO'));

  function rootOf({ disk, inner }: Mount): Inode {
    return inner.reduce((folder, name) => folder.entries?.get(name) ?? failCall('ENOENT'), working(disk).volume.root);
  }

  function walk(names: readonly string[], followsLast: boolean, linksFollowed = 0): Place {
    const mount = deepestFirst.find(({ target }) => startsWith(names, target)) as Mount;
    let folder: Inode | undefined;
    let inode: Inode | undefined = rootOf(mount);
    for (let index = mount.target.length; index < names.length; index += 1) {
      folder = inode ?? failCall('ENOENT');
      inode = (folder.entries ?? failCall('ENOTDIR')).get(names[index] as string);
      if (inode === undefined || !isLink(inode) || (index === names.length - 1 && !followsLast)) continue;
      if (linksFollowed === linksFollowedMax) failCall('ELOOP');
      const target = targetOf(inode);
      const base = target.startsWith('/') ? [] : names.slice(0, index);
      return walk(normalized([...base, ...namesIn(target), ...names.slice(index + 1)]), followsLast, linksFollowed + 1);
    }
    return { mount, names, folder, inode };
  }

  const find = (path: string, followsLast: boolean): Place => walk(namesIn(path), followsLast);
  const inodeAt = ({ inode }: Place): Inode => inode ?? failCall('ENOENT');

  function openFile(fd: number): OpenFile {
    const file = openFiles.get(fd) ?? failCall('EBADF');
    working(file.mount.disk);
    return file;
  }

  function checkChange({ isReadOnly }: Mount): void {
    if (isReadOnly) failCall('EROFS');
  }

  function failForSpace(kind: Step['kind'], path: string): never {
    events.failed(kind, path, 'ENOSPC');
    failCall('ENOSPC');
  }

  function nameChange({ folder, names }: Place, inode: Inode | undefined): NameChange {
    const name = names.at(-1) ?? '';
    if (Buffer.byteLength(name) > nameBytesMax) failCall('ENAMETOOLONG');
    return [folder ?? failCall('EBUSY'), name, inode];
  }

  function changeNames(mount: Mount, step: Step, ...changes: NameChange[]): void {
    checkChange(mount);
    const change = events.describe(step);
    mount.disk.volume.changeNames(changes, change);
    for (const [folder] of changes) {
      folder.modifiedMs = wallMs();
      mount.disk.volume.announce(folder, 0, mount);
    }
    mount.disk.changed?.();
    events.changed(mount, change, null);
  }

  function changeData(
    { mount, inode, path }: OpenFile,
    offset: number,
    data: Uint8Array | null,
    wantedBytes = 0,
  ): void {
    checkChange(mount);
    const sizes = data && { bytes: data.length, ...(data.length < wantedBytes && { wantedBytes }) };
    const change = events.describe({ kind: data === null ? 'truncate' : 'write', path, offset, ...sizes });
    mount.disk.volume.changeData(inode, offset, data, change);
    inode.modifiedMs = wallMs();
    mount.disk.volume.announce(inode, offset, mount);
    mount.disk.changed?.();
    events.changed(mount, change, data);
  }

  /** How far a write that should end at `end` can get. On ext4, the rest of a file's last block is always there. */
  function endOfRoom({ mount, inode }: OpenFile, end: number): number {
    const { volume } = mount.disk;
    const { size } = inode.contents;
    const claimEnd = size + volume.freeBytes();
    if (end <= size || !isFull(mount)) return Math.min(end, claimEnd);
    const blockBytes = volume.model === 'ext4' ? pageBytes : 1;
    let blocks = Math.ceil(size / blockBytes);
    const missing = Math.ceil(end / blockBytes) - blocks;
    if (missing > 0 && happens(random, outcomes.spareRoomOdds)) blocks += random.below(missing);
    return Math.min(end, claimEnd, blocks * blockBytes);
  }

  /** A process that is killed stops copying between two pages. */
  function endOfCopying({ mount, path }: OpenFile, offset: number, end: number): number {
    const first = Math.floor(offset / pageBytes) + 1;
    const last = Math.ceil(end / pageBytes) - 1;
    if (first > last || !events.passes(mount, 'during write', path)) return end;
    return random.between(first, last) * pageBytes;
  }

  function write(fd: number, data: Uint8Array, position: number, mayBeShort: boolean): number {
    const file = openFiles.get(fd) ?? failCall('EBADF');
    if (!file.mount.disk.works()) {
      events.failed('write', file.path, 'EIO');
      failCall('EIO');
    }
    if (!isWritable(file.flags)) failCall('EBADF');
    const wanted = position < 0 ? file.position : position;
    const offset = (file.flags & O_APPEND) === 0 ? wanted : file.inode.contents.size;
    let end = endOfRoom(file, offset + data.length);
    if (end < offset + data.length && (end <= offset || !mayBeShort)) failForSpace('write', file.path);
    if (mayBeShort) end = endOfCopying(file, offset, end);
    changeData(file, offset, data.subarray(0, end - offset), data.length);
    if (position < 0) file.position = end;
    return end - offset;
  }

  function create(place: Place, type: number, mode: number, data?: Uint8Array): Inode {
    if (place.inode !== undefined) failCall('EEXIST');
    checkChange(place.mount);
    const path = pathOf(place);
    // Only a folder needs a block of its own.
    if (isFull(place.mount) && (type === S_IFDIR || !happens(random, 2 * outcomes.spareRoomOdds)))
      failForSpace('create', path);
    const inode = place.mount.disk.volume.newInode(type | (mode & permissionBits & ~umask), wallMs());
    if (data !== undefined) inode.contents.change(0, data, null);
    changeNames(place.mount, { kind: 'create', path }, nameChange(place, inode));
    return inode;
  }

  function open(path: string, fd: number, flags: number, mode: number): void {
    const place = find(path, true);
    const creates = (flags & O_CREAT) !== 0 && (place.inode === undefined || (flags & O_EXCL) !== 0);
    const inode = creates ? create(place, S_IFREG, mode) : inodeAt(place);
    if (inode.entries === null && (flags & O_DIRECTORY) !== 0) failCall('ENOTDIR');
    if (inode.entries !== null && isWritable(flags)) failCall('EISDIR');
    if (isWritable(flags)) checkChange(place.mount);
    const file = {
      mount: place.mount,
      inode,
      flags,
      position: 0,
      path: pathOf(place),
      knownFailures: inode.failedSyncs,
    };
    if ((flags & O_TRUNC) !== 0 && inode.contents.size > 0) changeData(file, 0, null);
    if ((flags & O_TRUNC) !== 0 && !creates) inode.isBeingRewritten = true;
    openFiles.set(fd, file);
  }

  function close(fd: number): void {
    const file = openFiles.get(fd);
    file?.mount.disk.volume.closed(file.inode);
    openFiles.delete(fd);
  }

  function makeFolder(path: string, mode: number, isRecursive: boolean): string | null {
    if (!isRecursive) {
      create(find(path, false), S_IFDIR, mode);
      return null;
    }
    const names = namesIn(path);
    let first: string | null = null;
    for (let depth = 1; depth <= names.length; depth += 1) {
      const place = walk(names.slice(0, depth), true);
      if (place.inode?.entries === null) failCall(depth === names.length ? 'EEXIST' : 'ENOTDIR');
      if (place.inode !== undefined) continue;
      create(place, S_IFDIR, mode);
      first ??= `/${names.slice(0, depth).join('/')}`;
    }
    return first;
  }

  function remove(path: string, what: 'file' | 'folder' | 'tree'): void {
    const place = find(path, false);
    const { entries } = inodeAt(place);
    if (what === 'file' && entries !== null) failCall('EISDIR');
    if (what === 'folder' && (entries ?? failCall('ENOTDIR')).size > 0) failCall('ENOTEMPTY');
    for (const name of entries?.keys() ?? []) remove(`${path}/${name}`, 'tree');
    changeNames(place.mount, { kind: 'remove', path: pathOf(place) }, nameChange(place, undefined));
  }

  function rename(fromPath: string, toPath: string): void {
    const from = find(fromPath, false);
    const to = find(toPath, false);
    const inode = inodeAt(from);
    if (trueMountOf(from) !== trueMountOf(to)) failCall('EXDEV');
    if (to.inode === inode) return;
    if (startsWith(namesInMount(to), namesInMount(from))) failCall('EINVAL');
    if (to.inode !== undefined) {
      if (inode.entries === null && to.inode.entries !== null) failCall('EISDIR');
      if (inode.entries !== null && (to.inode.entries ?? failCall('ENOTDIR')).size > 0) failCall('ENOTEMPTY');
    }
    const step = { kind: 'rename', path: pathOf(from), to: pathOf(to) } as const;
    changeNames(from.mount, step, nameChange(to, inode), nameChange(from, undefined));
    const inside = `${step.path}/`;
    for (const file of openFiles.values()) {
      if (file.path === step.path || file.path.startsWith(inside))
        file.path = step.to + file.path.slice(step.path.length);
    }
  }

  function link(existing: string, path: string): void {
    const from = find(existing, false);
    const to = find(path, false);
    if (inodeAt(from).entries !== null) failCall('EPERM');
    if (to.inode !== undefined) failCall('EEXIST');
    if (trueMountOf(from) !== trueMountOf(to)) failCall('EXDEV');
    changeNames(to.mount, { kind: 'link', path: pathOf(from), to: pathOf(to) }, nameChange(to, from.inode));
  }

  function targetFile(target: string | number, followsLast: boolean): Pick<OpenFile, 'mount' | 'inode'> {
    if (typeof target === 'number') return openFile(target);
    const place = find(target, followsLast);
    return { mount: place.mount, inode: inodeAt(place) };
  }

  const calls: ContainerFiles['calls'] = {
    open,
    makeFolder,
    remove,
    rename,
    link,
    close,
    read(fd, length, position) {
      const file = openFile(fd);
      if ((file.flags & O_WRONLY) !== 0) failCall('EBADF');
      if (file.inode.entries !== null) failCall('EISDIR');
      const data = file.inode.contents.read(position < 0 ? file.position : position, length);
      if (position < 0) file.position += data.length;
      return data;
    },
    write: (fd, data, position) => void write(fd, data, position, false),
    writeSome: (fd, data, position) => write(fd, data, position, true),
    truncate(fd, size) {
      const file = openFile(fd);
      if (!isWritable(file.flags)) failCall('EINVAL');
      if (size !== file.inode.contents.size) changeData(file, size, null);
    },
    stat(target, followsLink): FileStatus {
      const { mode, contents, number, links, modifiedMs, uid, gid } = targetFile(target, followsLink).inode;
      return [mode, contents.size, number, links, modifiedMs, uid, gid];
    },
    setAttributes(target, mode, modifiedMs) {
      const { mount, inode } = targetFile(target, true);
      checkChange(mount);
      if (mode !== null) inode.mode = (inode.mode & S_IFMT) | (mode & permissionBits);
      inode.modifiedMs = modifiedMs ?? inode.modifiedMs;
      mount.disk.volume.announce(inode, inode.contents.size, mount);
    },
    list(path, from) {
      const entries = [...(inodeAt(find(path, true)).entries ?? failCall('ENOTDIR'))];
      return entries.slice(from, from + programLimits.namesAtOnceMax).map(([name, { mode }]) => [name, mode]);
    },
    symlink: (target, path) => void create(find(path, false), S_IFLNK, 0o777, Buffer.from(target)),
    readLink(path) {
      const inode = inodeAt(find(path, false));
      return isLink(inode) ? targetOf(inode) : failCall('EINVAL');
    },
    realPath(path) {
      const place = find(path, true);
      inodeAt(place);
      return `/${place.names.join('/')}`;
    },
    space(path) {
      const { mount } = targetFile(path, true);
      const { volume } = mount.disk;
      return [volume.capacityBytes, isFull(mount) ? 0 : volume.availableBytes()];
    },
  };

  function sync(fd: number, done: (error: string | null) => void): void {
    const file = openFiles.get(fd) as OpenFile;
    const { mount, inode, path, knownFailures } = file;
    const { disk } = mount;
    const { serial } = disk.volume;
    const ended = events.beginSync(path);
    events.passes(mount, 'before sync', path);
    function finish(isFlushed: boolean): void {
      const { failedSyncs } = diskState();
      const fails = !disk.isInMemory && failedSyncs > 0 && random.u32() < failedSyncs * 2 ** 32;
      const dropped = fails ? disk.volume.failSync(inode) : [];
      // Each descriptor that was open at a failure reports it once.
      const error = isFlushed && inode.failedSyncs === knownFailures ? null : 'EIO';
      file.knownFailures = inode.failedSyncs;
      if (error === null) disk.volume.store(serial, inode);
      ended(error, dropped);
      done(error);
    }
    flushDisk(() => (disk.flush === undefined ? finish(true) : disk.flush(finish)), disk);
  }

  return {
    calls,
    sync,
    closeAll() {
      for (const { mount, inode } of openFiles.values()) mount.disk.volume.closed(inode);
    },
    opened: (fd) => openFiles.get(fd),
    makeNode: (path, mode) => void create(find(path, false), mode & S_IFMT, mode),
  };
}

const trueMountOf = ({ mount }: Place): Mount => mount.aliasOf ?? mount;
const namesInMount = ({ mount, names }: Place): readonly string[] => names.slice(mount.target.length);
/** As the manifest has it, so that it is the same in every checkout. */
const pathOf = (place: Place): string => `/${[...trueMountOf(place).target, ...namesInMount(place)].join('/')}`;
