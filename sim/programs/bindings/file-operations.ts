// The functions of Node's `fs` binding in their synchronous form, with Node's own arguments. They throw `CallFailure`.

import { constants } from 'node:fs';
import { resolve } from 'node:path';
import { programLimits } from '../limits.ts';
import { CallFailure, failCall } from '../protocol/messages.ts';
import type { FileStatus } from '../protocol/messages.ts';
import { random } from './chance.ts';
import {
  closeFile,
  openFile,
  readInto,
  statusOfOpenFile,
  syncFile,
  syncsWrites,
  truncateFile,
  writeFrom,
} from './descriptors.ts';
import { encoded, textOf } from './file-names.ts';
import type { Encoding, Path } from './file-names.ts';
import { copyUp, copyUpToRemove, imageStatus, kindInImage, listImageFolder, realFiles } from './image.ts';
import { call, report, setup } from './kernel.ts';

type Position = number | bigint | null | undefined;

const pathBytesMax = 4_096;
const blockBytes = 4_096;
const ext4Magic = 0xef53;

export function absolute(path: Path): string {
  if (path.length > pathBytesMax) failCall('ENAMETOOLONG');
  return resolve(textOf(path));
}

/** After a short write, Node's own WriteStream passes NaN for the descriptor's position. */
const positionOf = (position: Position): number =>
  typeof position === 'bigint' || Number.isSafeInteger(position) ? Number(position) : -1;
const numbers = (values: number[], isBig: boolean): ArrayBufferView =>
  isBig ? BigInt64Array.from(values, BigInt) : Float64Array.from(values);

function slice(
  view: ArrayBufferView,
  offset: number | null | undefined,
  length: number | null | undefined,
): Uint8Array {
  return new Uint8Array(view.buffer, view.byteOffset + (offset ?? 0), length ?? view.byteLength - (offset ?? 0));
}

/** The status of a file. Null if there is no such file. */
export function statusOf(path: string, followsLink: boolean): FileStatus | null {
  return kindInImage(path) === null ? simulatedStatusOf(path, followsLink) : imageStatus(path);
}

function simulatedStatusOf(path: string, followsLink: boolean): FileStatus | null {
  try {
    return call('stat', path, followsLink);
  } catch (failure) {
    if (failure instanceof CallFailure && failure.code === 'ENOENT') return null;
    throw failure;
  }
}

const existing = (path: Path): FileStatus => statusOf(absolute(path), true) ?? failCall('ENOENT');

export const isFolder = ([mode]: FileStatus): boolean => (mode & constants.S_IFMT) === constants.S_IFDIR;

function statFields([mode, size, inode, links, modifiedMs]: FileStatus, isBig: boolean): ArrayBufferView {
  const time = [Math.floor(modifiedMs / 1000), Math.floor(modifiedMs % 1000) * 1e6];
  const owner = [setup.uid, setup.uid];
  const blocks = Math.ceil(size / 512);
  return numbers(
    [1, mode, links, ...owner, 0, blockBytes, inode, size, blocks, ...time, ...time, ...time, ...time],
    isBig,
  );
}

const statter =
  (followsLink: boolean) =>
  (path: Path, isBig: boolean, _request: unknown, mustExist = true): ArrayBufferView | undefined => {
    const status = statusOf(absolute(path), followsLink);
    if (status === null) return mustExist ? failCall('ENOENT') : undefined;
    return statFields(status, isBig);
  };

export function withFile<T>(target: Path | number, flags: number, mode: number, use: (fd: number) => T): T {
  if (typeof target === 'number') return use(target);
  const fd = openFile(absolute(target), flags, mode);
  try {
    return use(fd);
  } finally {
    closeFile(fd);
  }
}

export function readWhole(target: Path | number, flags: number): Buffer {
  return withFile(target, flags, 0o666, (fd) => {
    // Even an empty file is read, so that reading a folder fails.
    const data = Buffer.allocUnsafe(statusOfOpenFile(fd)[1] + 1);
    return data.subarray(0, readInto(fd, data, -1));
  });
}

export function writeWhole(target: Path | number, data: ArrayBufferView, flags: number, mode: number): void {
  withFile(target, flags, mode, (fd) => {
    let written = 0;
    while (written < data.byteLength) written += writeFrom(fd, slice(data, written, null), -1);
    if (syncsWrites(fd)) syncFile(fd);
  });
}

/** libuv's numbers for the types of a folder's entries. */
const entryTypes: Readonly<Record<number, number>> = {
  [constants.S_IFREG]: 1,
  [constants.S_IFDIR]: 2,
  [constants.S_IFLNK]: 3,
};
const folderType = 2;

/** Sorted by name. */
export function entriesOf(path: string): [name: string, type: number][] {
  const kind = kindInImage(path);
  if (kind === 'file') failCall('ENOTDIR');
  const entries = kind === 'folder' ? listImageFolder(path) : [];
  let isDone = kind === 'folder' && simulatedStatusOf(path, true) === null;
  for (let from = 0; !isDone; from += programLimits.namesAtOnceMax) {
    const more = call('list', path, from);
    entries.push(...more);
    isDone = more.length < programLimits.namesAtOnceMax;
  }
  return [...new Map(entries)]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, mode]) => [name, entryTypes[mode & constants.S_IFMT] ?? 0]);
}

function readdirRecursive(path: Path, encoding: Encoding, withTypes: boolean): unknown {
  const folders = [''];
  const found: { name: string; relative: string; type: number }[] = [];
  const counts: number[] = [];
  for (const folder of folders) {
    const entries = entriesOf(resolve(absolute(path), folder));
    counts.push(entries.length);
    for (const [name, type] of entries) {
      const relative = folder === '' ? name : `${folder}/${name}`;
      found.push({ name, relative, type });
      if (type === folderType) folders.push(relative);
    }
  }
  if (!withTypes) return found.map(({ relative }) => encoded(relative, encoding));
  return [found.map(({ name }) => encoded(name, encoding)), found.map(({ type }) => type), counts, folders];
}

function mkdir(path: Path, mode: number, isRecursive: boolean): string | undefined {
  return call('makeFolder', copyUp(absolute(path)), mode, isRecursive) ?? undefined;
}

function copyFile(from: Path, to: Path, mode: number | undefined): void {
  const exclusive = ((mode ?? 0) & constants.COPYFILE_EXCL) === 0 ? 0 : constants.O_EXCL;
  const flags = constants.O_WRONLY | constants.O_CREAT | constants.O_TRUNC | exclusive;
  writeWhole(to, readWhole(from, constants.O_RDONLY), flags, existing(from)[0]);
}

function setAttributes(target: Path | number, mode: number | null, modifiedSeconds: number | null): void {
  const modifiedMs = modifiedSeconds === null ? null : modifiedSeconds * 1000;
  call('setAttributes', typeof target === 'number' ? target : copyUp(absolute(target)), mode, modifiedMs);
}

const chmod = (target: Path | number, mode: number): void => setAttributes(target, mode, null);
const utimes = (target: Path | number, _accessed: number, modified: number): void =>
  setAttributes(target, null, modified);
/** Every file belongs to the container's user. */
const chown = (target: Path | number): void => setAttributes(target, null, null);

export const fileOperations = {
  open: (path: Path, flags: number, mode: number): number => openFile(absolute(path), flags, mode),
  close: closeFile,
  read: (fd: number, buffer: ArrayBufferView, offset: number, length: number, position: Position): number =>
    readInto(fd, slice(buffer, offset, length), positionOf(position)),
  readBuffers(fd: number, buffers: ArrayBufferView[], position: Position): number {
    const start = positionOf(position);
    return buffers.reduce((count, buffer) => count + readInto(fd, buffer, start < 0 ? -1 : start + count), 0);
  },
  readFileUtf8(target: Path | number, flags: number): string {
    const path = typeof target === 'number' ? null : absolute(target);
    if (path !== null && kindInImage(path) === 'file') return realFiles.readFileUtf8(path, constants.O_RDONLY);
    return readWhole(target, flags).toString();
  },
  writeBuffer: (fd: number, buffer: ArrayBufferView, offset?: number, length?: number, position?: Position): number =>
    writeFrom(fd, slice(buffer, offset, length), positionOf(position)),
  writeBuffers: (fd: number, buffers: ArrayBufferView[], position: Position): number =>
    writeFrom(fd, Buffer.concat(buffers.map((each) => slice(each, 0, null))), positionOf(position)),
  writeString: (fd: number, text: string, position: Position, encoding?: BufferEncoding): number =>
    writeFrom(fd, Buffer.from(text, encoding), positionOf(position)),
  writeFileUtf8: (target: Path | number, text: string, flags: number, mode: number): void =>
    writeWhole(target, Buffer.from(text), flags, mode),
  fsync: syncFile,
  fdatasync: syncFile,
  ftruncate: truncateFile,
  stat: statter(true),
  lstat: statter(false),
  fstat: (fd: number, isBig: boolean): ArrayBufferView => statFields(statusOfOpenFile(fd), isBig),
  statfs(path: Path, isBig: boolean): ArrayBufferView {
    const [total = 0, free = 0] = call('space', copyUp(absolute(path))).map((bytes) => Math.floor(bytes / blockBytes));
    const files = programLimits.volumeFilesMax;
    return numbers([ext4Magic, blockBytes, blockBytes, total, free, free, files, files], isBig);
  },
  access: (path: Path): void => void existing(path),
  realpath(path: Path, encoding: Encoding): Path {
    const whole = absolute(path);
    return encoded(kindInImage(whole) === null ? call('realPath', whole) : whole, encoding);
  },
  readlink(path: Path, encoding: Encoding): Path {
    const whole = absolute(path);
    return kindInImage(whole) === null ? encoded(call('readLink', whole), encoding) : failCall('EINVAL');
  },
  readdir(path: Path, encoding: Encoding, withTypes: boolean): unknown {
    const entries = entriesOf(absolute(path));
    const names = entries.map(([name]) => encoded(name, encoding));
    return withTypes ? [names, entries.map(([, type]) => type)] : names;
  },
  readdirRecursive,
  mkdir,
  mkdtemp(prefix: Path, encoding: Encoding): Path {
    const suffix = random.below(36 ** 6).toString(36);
    const path = textOf(prefix) + suffix.padStart(6, '0');
    mkdir(path, 0o700, false);
    return encoded(path, encoding);
  },
  rename: (from: Path, to: Path): void => void call('rename', copyUpToRemove(absolute(from)), copyUp(absolute(to))),
  unlink: (path: Path): void => void call('remove', copyUpToRemove(absolute(path)), 'file'),
  rmdir: (path: Path): void => void call('remove', copyUpToRemove(absolute(path)), 'folder'),
  rmSync(path: Path, _retries: number, isRecursive: boolean): void {
    const whole = copyUpToRemove(absolute(path));
    if (statusOf(whole, false) !== null) call('remove', whole, isRecursive ? 'tree' : 'file');
  },
  link: (from: Path, to: Path): void => void call('link', copyUp(absolute(from)), copyUp(absolute(to))),
  symlink(target: Path, path: Path): void {
    if (target.length > pathBytesMax) failCall('ENAMETOOLONG');
    // The kernel follows links, and sees only those of the image's files that were copied up.
    const linked = resolve(absolute(path), '..', textOf(target));
    if (kindInImage(linked) === 'file') copyUp(linked);
    if (kindInImage(linked) === 'folder')
      report('warning', "made a link to a folder of its package, which the simulator can't follow");
    call('symlink', textOf(target), copyUp(absolute(path)));
  },
  copyFile,
  chmod,
  fchmod: chmod,
  chown,
  fchown: chown,
  lchown: chown,
  utimes,
  futimes: utimes,
  lutimes: utimes,
};
