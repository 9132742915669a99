// Reads the files of a tar archive in any order. An image archive lists its contents last, so it can't be streamed.

import { randomUUID } from 'node:crypto';
import { open, unlink } from 'node:fs/promises';
import type { FileHandle } from 'node:fs/promises';
import { join, posix } from 'node:path';
import { pipeline, Readable } from 'node:stream';
import { extract } from 'tar-stream';
import { imageStoreLimits } from '../../../../cluster/limits/image-store.ts';
import { chunkSize } from './streams.ts';
import type { Chunks } from './streams.ts';

export interface TarEntry {
  readonly size: number;
  /** The whole file, or its first `length` bytes. */
  read(length?: number): Chunks;
}

/** Finds a regular file, through links if need be. Null if there is none. */
export type TarFile = (path: string) => TarEntry | null;

const headerBytes = 512;
/** `docker save` links a repeated layer to its first occurrence, which takes one step. */
const linksMax = 8;

export async function indexTar(file: FileHandle): Promise<TarFile> {
  const entries = new Map<string, TarEntry | string>(),
    parser = extract({ allowUnknownFormat: true });
  pipeline(Readable.from(readRange(file, 0, Infinity)), parser, () => undefined);
  for await (const entry of parser) {
    const { name, type, size = 0, linkname } = entry.header,
      path = normalize(name);
    const start = (entry as typeof entry & { readonly offset: number }).offset + headerBytes;
    if (type === 'file')
      entries.set(path, { size, read: (length = size) => readRange(file, start, Math.min(length, size)) });
    if (type === 'link') entries.set(path, normalize(linkname ?? ''));
    if (type === 'symlink') entries.set(path, posix.resolve(posix.dirname(path), linkname ?? ''));
    if (entries.size > imageStoreLimits.archiveEntriesMax)
      throw new Error(`it has more than ${imageStoreLimits.archiveEntriesMax} files`);
    // A truncated archive fails the parser too.
    entry.on('error', () => undefined).resume();
  }
  return (path) => {
    let found = entries.get(normalize(path));
    for (let links = 0; typeof found === 'string' && links < linksMax; links++) found = entries.get(found);
    return typeof found === 'object' ? found : null;
  };
}

/** Paths only name entries. They never reach the file system. */
const normalize = (path: string): string => posix.resolve('/', path);

/** Reads a range of a file. Unlike a read stream, it leaves the file open when its reader gives up. */
export async function* readRange(file: FileHandle, start: number, length: number): AsyncGenerator<Buffer> {
  for (let done = 0; done < length;) {
    const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(Math.min(chunkSize, length - done)), {
      position: start + done,
    });
    if (bytesRead === 0) return;
    done += bytesRead;
    yield buffer.subarray(0, bytesRead);
  }
}

export const draftName = (): string => `${randomUUID()}.tmp`;

/** A file without a name, whose space is freed however the process ends. */
export async function openScratch(dir: string): Promise<FileHandle> {
  const path = join(dir, draftName()),
    file = await open(path, 'wx+', 0o600);
  await unlink(path).catch(() => undefined);
  return file;
}
