// The program's open files. Most belong to the kernel; its output, devices and the image's files are served here.

import { constants } from 'node:fs';
import { sdkFiles } from '../../world/antithesis/environment.ts';
import { programLimits } from '../limits.ts';
import { failCall } from '../protocol/messages.ts';
import type { FileStatus } from '../protocol/messages.ts';
import { fillRandomly } from './chance.ts';
import { copyUp, imageStatus, kindInImage, readImageFile } from './image.ts';
import { call, chunksOf, setup, tell } from './kernel.ts';

type Descriptor =
  | { readonly type: 'kernel'; readonly syncsWrites: boolean }
  | { readonly type: 'image'; readonly path: string; readonly data: Buffer; position: number }
  | { readonly type: 'random' }
  /** The file for assertions, which always looks empty. */
  | { readonly type: 'sdk' }
  /** Reading gives nothing. Stream 0 discards what is written. */
  | { readonly type: 'device'; readonly stream: number };

const descriptors = new Map<number, Descriptor>([0, 1, 2].map((stream) => [stream, { type: 'device', stream }]));
const devices = new Map(['/dev/null', '/dev/stdout', '/dev/stderr'].map((path, stream) => [path, stream]));
const changingFlags = constants.O_WRONLY | constants.O_RDWR | constants.O_CREAT | constants.O_TRUNC;
/** Node has about this many of its own. */
const firstFd = 20;

const descriptorOf = (fd: number): Descriptor => descriptors.get(fd) ?? failCall('EBADF');

export const isKernelFile = (fd: number): boolean => descriptors.get(fd)?.type === 'kernel';

/** Whether it was opened with O_SYNC or O_DSYNC. */
export function syncsWrites(fd: number): boolean {
  const descriptor = descriptors.get(fd);
  return descriptor?.type === 'kernel' && descriptor.syncsWrites;
}

export function openFile(path: string, flags: number, mode: number): number {
  if (descriptors.size >= programLimits.openFilesMax) failCall('EMFILE');
  let fd = firstFd;
  while (descriptors.has(fd)) fd += 1;
  const stream = devices.get(path);
  const changes = (flags & changingFlags) !== 0;
  const kind = kindInImage(path);
  if (stream !== undefined) {
    descriptors.set(fd, { type: 'device', stream });
  } else if (sdkFiles.includes(path)) {
    descriptors.set(fd, { type: 'sdk' });
  } else if (path === '/dev/urandom' || path === '/dev/random') {
    descriptors.set(fd, { type: 'random' });
  } else if (kind === 'file' && !changes) {
    descriptors.set(fd, { type: 'image', path, data: readImageFile(path), position: 0 });
  } else {
    call('open', changes || kind !== null ? copyUp(path) : path, fd, flags, mode);
    descriptors.set(fd, { type: 'kernel', syncsWrites: (flags & constants.O_DSYNC) !== 0 });
  }
  return fd;
}

export function closeFile(fd: number): void {
  if (descriptorOf(fd).type === 'kernel') call('close', fd);
  descriptors.delete(fd);
}

/** Returns how many bytes it has read. A position of -1 is the descriptor's own. */
export function readInto(fd: number, target: ArrayBufferView, position: number): number {
  const descriptor = descriptorOf(fd);
  if (descriptor.type === 'device' || descriptor.type === 'sdk') return 0;
  if (descriptor.type === 'random') {
    fillRandomly(target, 0, target.byteLength);
    return target.byteLength;
  }
  if (descriptor.type === 'image') {
    const start = Math.min(position < 0 ? descriptor.position : position, descriptor.data.length);
    const count = descriptor.data.copy(new Uint8Array(target.buffer, target.byteOffset, target.byteLength), 0, start);
    if (position < 0) descriptor.position += count;
    return count;
  }
  let count = 0;
  for (const chunk of chunksOf(target)) {
    const data = call('read', fd, chunk.length, position < 0 ? -1 : position + count);
    chunk.set(data);
    count += data.length;
    if (data.length < chunk.length) break;
  }
  return count;
}

export function writeFrom(fd: number, data: ArrayBufferView, position: number): number {
  const descriptor = descriptorOf(fd);
  if (descriptor.type === 'image') failCall('EBADF');
  if (descriptor.type === 'kernel') return writeToKernel(fd, data, position);
  if (descriptor.type === 'device' && descriptor.stream > 0) {
    for (const chunk of chunksOf(data)) tell('print', descriptor.stream, chunk);
  }
  if (descriptor.type === 'sdk') for (const chunk of chunksOf(data)) tell('sdkOutput', setup.pid, chunk);
  return data.byteLength;
}

/** Like libuv, it reports an error only if nothing was written. */
function writeToKernel(fd: number, data: ArrayBufferView, position: number): number {
  let count = 0;
  try {
    for (const chunk of chunksOf(data)) {
      const written = call('writeSome', fd, chunk, position < 0 ? -1 : position + count);
      count += written;
      if (written < chunk.length) break;
    }
  } catch (failure) {
    if (count === 0) throw failure;
  }
  return count;
}

export function statusOfOpenFile(fd: number): FileStatus {
  const descriptor = descriptorOf(fd);
  if (descriptor.type === 'kernel') return call('stat', fd, true);
  if (descriptor.type === 'image') return imageStatus(descriptor.path, descriptor.data.length);
  return [constants.S_IFIFO | 0o600, 0, fd, 1, 0];
}

export function truncateFile(fd: number, size: number): void {
  if (descriptors.get(fd)?.type !== 'sdk') call('truncate', fd, size);
}

export function syncFile(fd: number): void {
  if (descriptorOf(fd).type === 'kernel') call('sync', fd);
}
