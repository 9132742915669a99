// Keeps an image in a file while its layers are replaced. containerd syncs what it downloads, though not what it unpacks,
// and exports the download. So an export is a sound replacement, which needs no registry.

import { createReadStream, createWriteStream } from 'node:fs';
import { mkdir, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { limits } from '../../../cluster/limits.ts';
import { hexOfDigest } from '../../../cluster/objects/records/images/image-name.ts';
import type { StoredImage } from './own-images.ts';

export type Archive = () => Readable;

export interface Exporter {
  /** An archive that brings the image back with all its names. */
  export(image: StoredImage, signal: AbortSignal): AsyncIterable<Uint8Array>;
}

/** The cluster's log is on the same disk. */
const freeBytesMin = 2 ** 28;

/** Exports an image to a file in the folder. Null if there is no room or the engine can't export the image. */
export async function setAside(engine: Exporter, image: StoredImage, folder: string): Promise<Archive | null> {
  const path = join(folder, hexOfDigest(image.id));
  const signal = AbortSignal.timeout(limits.imagePullTimeoutMs);
  try {
    await mkdir(folder, { recursive: true, mode: 0o700 });
    const { bavail, bsize } = await statfs(folder);
    if (bavail * bsize < freeBytesMin + image.sizeBytes) return null;
    await pipeline(engine.export(image, signal), createWriteStream(path));
    return () => createReadStream(path);
  } catch {
    return null;
  }
}
