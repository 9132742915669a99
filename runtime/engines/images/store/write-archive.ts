// Streams one build as an archive that both `docker load` and `ctr images import` take.
//
// Docker's classic store reads manifest.json. containerd reads the OCI layout, and keeps each layer under its
// uncompressed digest. Neither needs the file of a layer that an earlier archive has brought.

import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { pack } from 'tar-stream';
import { blobPath, fullName, parseImageName } from '../../../../cluster/objects/records/images/image-name.ts';
import { blobsOf } from '../../../../cluster/objects/records/images/stored-images.ts';
import type { Build, ImageBlob } from '../../../../cluster/objects/records/images/stored-images.ts';
import { digestOf } from './streams.ts';
import type { Chunks } from './streams.ts';

/**
 * `reused` is the number of layers, from the lowest, that are left out. The lists of contents come last, so an engine
 * never gets an image out of an archive that broke off.
 */
export function writeArchive(
  name: string,
  build: Build,
  read: (blob: ImageBlob) => Chunks,
  reused: number = 0,
): Readable {
  const archive = pack();
  async function fill(): Promise<void> {
    for (const blob of blobsAbove(build, reused)) {
      const entry = archive.entry({ name: blobPath(blob.digest), size: blob.size });
      await pipeline(read(blob), entry);
    }
    for (const [path, value] of Object.entries(listsOfContents(name, build)))
      archive.entry({ name: path }, JSON.stringify(value));
    archive.finalize();
  }
  fill().catch((error: Error) => archive.destroy(error));
  return Readable.from(archive, { objectMode: false });
}

/** The configuration, and the layers other than the lowest `reused`. */
export const blobsAbove = (build: Build, reused: number): ImageBlob[] =>
  blobsOf([{ ...build, layers: build.layers.slice(reused) }]);

/** By path. */
function listsOfContents(name: string, { config, layers }: Build): Record<string, unknown> {
  const describe = (kind: string, { digest, size }: ImageBlob): object => ({
    mediaType: `application/vnd.oci.image.${kind}`,
    digest,
    size,
  });
  const manifest = {
    schemaVersion: 2,
    mediaType: 'application/vnd.oci.image.manifest.v1+json',
    config: describe('config.v1+json', config),
    layers: layers.map((layer) => describe('layer.v1.tar', layer)),
  };
  const bytes = Buffer.from(JSON.stringify(manifest));
  const blob = { digest: digestOf(bytes), size: bytes.length };
  const parsed = parseImageName(name);
  const annotations = { 'io.containerd.image.name': parsed === null ? name : fullName(parsed) };
  return {
    [blobPath(blob.digest)]: manifest,
    'index.json': { schemaVersion: 2, manifests: [{ ...describe('manifest.v1+json', blob), annotations }] },
    'oci-layout': { imageLayoutVersion: '1.0.0' },
    'manifest.json': [
      { Config: blobPath(config.digest), RepoTags: [name], Layers: layers.map(({ digest }) => blobPath(digest)) },
    ],
  };
}
