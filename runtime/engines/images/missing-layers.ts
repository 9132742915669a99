// Completes a pulled image in containerd's content store, which Docker's newer image store uses too. A pull skips the
// download of a layer that is already unpacked, as from a pushed or borrowed image, although an export needs it.
// No engine has a call that fetches a single layer, so the peer downloads it and hands it over.

import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { pack } from 'tar-stream';
import { listAt, numberAt, textAt } from '../../../cluster/objects/fields.ts';
import type { RegistryCredential } from '../../../cluster/objects/kinds/docker-config.ts';
import { blobPath, isSha256 } from '../../../cluster/objects/records/images/image-name.ts';
import type { ImageBlob } from '../../../cluster/objects/records/images/stored-images.ts';
import { downloadBlob } from './registry-blobs.ts';
import type { Endpoint } from './registry-blobs.ts';
import type { Chunks } from './store/streams.ts';

export interface ContentStore {
  /** Whether an export would hold the whole image. */
  isComplete(id: string): Promise<boolean>;
  /** The layers that an incomplete image may lack, lowest first. */
  doubtfulLayers(id: string, signal: AbortSignal): Promise<ImageBlob[]>;
  /** Where the image's layers can be downloaded, best first. */
  endpoints(image: string): Promise<Endpoint[]>;
  /** Imports an archive. */
  add(archive: Readable, signal: AbortSignal): Promise<unknown>;
}

export interface Pull {
  readonly image: string;
  readonly id: string;
  /** The one that the registry has accepted. */
  readonly credential: RegistryCredential | null;
}

/** Never rejects, because the image runs without these layers. An image that stays incomplete is not lent. */
export async function fetchMissingLayers(store: ContentStore, pull: Pull, signal: AbortSignal): Promise<void> {
  const { image, id, credential } = pull;
  try {
    if (await store.isComplete(id)) return;
    const endpoints = await store.endpoints(image);
    // Images share their lowest layers, so the rest is usually there.
    for (const layer of await store.doubtfulLayers(id, signal)) {
      const data = await downloadBlob({ image, endpoints, credential }, layer, signal);
      const archive = blobArchive(layer, data);
      // Engines store the blob, and then complain that the archive has no image.
      await store.add(archive, signal).catch(() => undefined);
      if (archive.errored !== null) return;
      if (await store.isComplete(id)) return;
    }
  } catch {
    // The next pull of this image tries again.
  }
}

/** These snapshotters leave layers in the registry on purpose, so that containers start sooner. */
export const lazySnapshotter = /\b(stargz|nydus|soci|overlaybd)\b/;

export function manifestLayers(manifest: unknown): ImageBlob[] {
  return listAt(manifest, 'layers')
    .map((layer) => ({ digest: textAt(layer, 'digest'), size: numberAt(layer, 'size') ?? 0 }))
    .filter(({ digest }) => isSha256(digest));
}

/** The image's manifest already refers to the blob, which keeps it from being collected. */
function blobArchive({ digest, size }: ImageBlob, data: Chunks): Readable {
  const archive = pack();
  async function fill(): Promise<void> {
    await pipeline(data, archive.entry({ name: blobPath(digest), size }));
    archive.entry({ name: 'oci-layout' }, JSON.stringify({ imageLayoutVersion: '1.0.0' }));
    archive.entry({ name: 'index.json' }, JSON.stringify({ schemaVersion: 2, manifests: [] }));
    archive.finalize();
  }
  fill().catch((error: Error) => archive.destroy(error));
  return Readable.from(archive, { objectMode: false });
}
