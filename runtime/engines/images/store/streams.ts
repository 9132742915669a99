// Streams of image data: compressing, verifying, and giving up on a silent sender.

import { createHash } from 'node:crypto';
import { pipeline, Readable } from 'node:stream';
import type { Transform } from 'node:stream';
import { finished } from 'node:stream/promises';
import { createGunzip, createZstdCompress, createZstdDecompress } from 'node:zlib';
import type { ImageBlob } from '../../../../cluster/objects/records/images/stored-images.ts';

export type Chunks = AsyncIterable<Buffer>;

/** Each chunk is one job for the thread pool, so the default of 16 kB would cost more than the work itself. */
export const chunkSize = 256 * 1024;

/** The bytes are not those that their digest stands for. */
export class DamagedData extends Error {}

export const isDamage = (error: unknown): boolean =>
  error instanceof DamagedData || /^(Z_|ZSTD_)/.test((error as NodeJS.ErrnoException).code ?? '');

export const digestOf = (data: Uint8Array): string => `sha256:${createHash('sha256').update(data).digest('hex')}`;

/** Holds the last chunk back until the digest matches, so that a reader never gets all of a damaged blob. */
export async function* verified(chunks: Chunks, { digest, size }: ImageBlob): AsyncGenerator<Buffer> {
  const hash = createHash('sha256');
  let bytes = 0,
    last: Buffer | null = null;
  for await (const chunk of chunks) {
    bytes += chunk.length;
    if (bytes > size) break;
    hash.update(chunk);
    if (last !== null) yield last;
    last = chunk;
  }
  if (bytes !== size || `sha256:${hash.digest('hex')}` !== digest)
    throw new DamagedData(`the data does not match its digest ${digest}`);
  if (last !== null) yield last;
}

/** An error on either side ends both, and reaches whoever reads the result, even if they begin later. */
const through = (chunks: Chunks, transform: Transform): Chunks =>
  pipeline(
    Readable.from(chunks, { objectMode: false }),
    transform.on('error', () => undefined),
    () => undefined,
  );

export const compressed = (chunks: Chunks): Chunks => through(chunks, createZstdCompress({ chunkSize }));

export type Compression = 'gzip' | 'zstd' | 'none';

/** For the store's own blobs, which are always zstd. */
export const expanded = (chunks: Chunks): Chunks => through(chunks, createZstdDecompress({ chunkSize }));

export function decompressed(chunks: Chunks, compression: Compression): Chunks {
  if (compression === 'none') return chunks;
  if (compression === 'gzip') return through(chunks, createGunzip({ chunkSize }));
  return expanded(chunks);
}

/** Judged by the first four bytes. */
export function compressionOf(head: Buffer): Compression {
  const magic = head.toString('hex', 0, 4);
  if (magic.startsWith('1f8b08')) return 'gzip';
  // pzstd begins with a skippable frame.
  return /^(28b52ffd|5.2a4d18)$/.test(magic) ? 'zstd' : 'none';
}

/**
 * Passes a stream on, and fails it when the sender falls silent. Only the time spent waiting for the sender counts, not
 * the time that the reader takes.
 */
export async function* unlessSilent(stream: Readable, silenceMs: number): AsyncGenerator<Buffer> {
  const watch = (): NodeJS.Timeout =>
    setTimeout(() => stream.destroy(new Error(`no data came for ${silenceMs / 1000} s`)), silenceMs);
  let timer = watch();
  try {
    for await (const chunk of stream) {
      clearTimeout(timer);
      yield chunk as Buffer;
      timer = watch();
    }
  } finally {
    clearTimeout(timer);
  }
}

export async function drain(chunks: Chunks): Promise<void> {
  await finished(Readable.from(chunks).resume());
}
