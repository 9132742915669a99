// The container's image: the real files of the program's package and of the modules that it loads. They are only read.
// As in an overlay, a file that the program changes is first copied into the container's own simulated layer.

import { constants } from 'node:fs';
import { dirname } from 'node:path';
import { hashText } from '../../../cluster/random.ts';
import { failCall } from '../protocol/messages.ts';
import type { FileStatus } from '../protocol/messages.ts';
import { binding } from './internals.ts';
import { call, chunksOf, report, setup } from './kernel.ts';

interface RealFiles {
  /** 0 for a file, 1 for a folder, and less for an error. */
  internalModuleStat(path: string): number;
  stat(path: string, isBig: false, request: undefined, mustExist: true): Float64Array;
  fstat(fd: number, isBig: false, request: undefined, isQuiet: false): Float64Array;
  open(path: string, flags: number, mode: number): number;
  read(fd: number, buffer: Uint8Array, offset: number, length: number, position: number): number;
  close(fd: number): void;
  readFileUtf8(path: string, flags: number): string;
  readdir(path: string, encoding: 'utf8', withTypes: false): string[];
  realpath(path: string, encoding: 'utf8'): string;
}

/** The functions from before they were replaced. None that writes is declared. */
export const realFiles = { ...binding<RealFiles>('fs') };

const sizeField = 8;
/** No program has this descriptor. */
const copyFd = -1;

/** The files that the module loader has found. They may lie anywhere, as in a workspace. */
export const moduleFiles = new Set<string>();
const copied = new Set<string>();

const isWithin = (path: string, folder: string): boolean =>
  path.startsWith(folder) && (path.length === folder.length || path[folder.length] === '/');

/** A volume above the image's folder doesn't hide it, because the real container has its files elsewhere. */
export function isMounted(path: string): boolean {
  const { mountTargets, imageRoot } = setup;
  const isInImage = isWithin(path, imageRoot);
  return mountTargets.some((target) => isWithin(path, target) && (!isInImage || isWithin(target, imageRoot)));
}

/** What a path is in the image. Null if the path is the simulator's business. */
export function kindInImage(path: string): 'file' | 'folder' | null {
  if (copied.has(path) || isMounted(path)) return null;
  if (moduleFiles.has(path)) return 'file';
  if (!isWithin(path, setup.imageRoot) && !/\/node_modules(\/|$)/.test(path)) return null;
  const kind = realFiles.internalModuleStat(path);
  if (kind < 0) return null;
  return kind === 0 ? 'file' : 'folder';
}

export function readImageFile(path: string): Buffer {
  const fd = realFiles.open(path, constants.O_RDONLY, 0);
  try {
    const data = Buffer.allocUnsafe(realFiles.fstat(fd, false, undefined, false)[sizeField] ?? 0);
    return data.subarray(0, data.length === 0 ? 0 : realFiles.read(fd, data, 0, data.length, 0));
  } finally {
    realFiles.close(fd);
  }
}

/** The status of a file of the image. It leaves out whatever differs between two checkouts. */
export function imageStatus(path: string, size?: number): FileStatus {
  const inode = hashText(path.slice(setup.imageRoot.length));
  if (size === undefined && kindInImage(path) === 'folder') return [constants.S_IFDIR | 0o755, 4096, inode, 1, 0];
  return [constants.S_IFREG | 0o644, size ?? realFiles.stat(path, false, undefined, true)[sizeField] ?? 0, inode, 1, 0];
}

export function listImageFolder(path: string): [name: string, mode: number][] {
  return realFiles.readdir(path, 'utf8', false).flatMap((name): [string, number][] => {
    const kind = kindInImage(`${path}/${name}`);
    return kind === null ? [] : [[name, kind === 'file' ? constants.S_IFREG : constants.S_IFDIR]];
  });
}

/** Readies a path for a change, and returns it. */
export function copyUp(path: string): string {
  const kind = kindInImage(path);
  const folder = kind === 'folder' ? path : dirname(path);
  if (kind !== null || kindInImage(folder) === 'folder') call('makeFolder', folder, 0o755, true);
  if (kind !== 'file') return path;
  call('open', path, copyFd, constants.O_CREAT | constants.O_WRONLY, 0o644);
  for (const chunk of chunksOf(readImageFile(path))) call('write', copyFd, chunk, -1);
  call('close', copyFd);
  copied.add(path);
  return path;
}

/** Like `copyUp`, for a path that is to be removed or renamed. */
export function copyUpToRemove(path: string): string {
  if (kindInImage(path) !== 'folder') return copyUp(path);
  report('warning', 'tried to remove or rename a folder of its package, which the simulator refuses with EROFS');
  return failCall('EROFS');
}
