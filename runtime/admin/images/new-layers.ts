// Exports only an image's new layers, by having Docker push it to a registry that claims to have the others.
//
// A push names layers by their compressed digests, and the cluster by their uncompressed ones. Only the manifest and the
// configuration tell which is which. So the first push asks for as little as it can, and another for what is still lacking.

import { Readable } from 'node:stream';
import { json } from 'node:stream/consumers';
import { listAt, textAt, textsAt } from '../../../cluster/objects/fields.ts';
import type { Build, ImageBlob } from '../../../cluster/objects/records/images/stored-images.ts';
import { allEnded } from '../../client/at-once.ts';
import { readArchive } from '../../engines/images/store/read-archive.ts';
import { digestOf } from '../../engines/images/store/streams.ts';
import type { TarEntry } from '../../engines/images/store/tar-file.ts';
import type { LocalEngine } from './local-engine.ts';
import { manifestType, openLoopbackRegistry } from './loopback-registry.ts';
import type { LoopbackRegistry } from './loopback-registry.ts';
import type { Source } from './source.ts';
import { openTemporaryNames } from './temporary-names.ts';
import type { TemporaryNames } from './temporary-names.ts';

export interface DockerImage {
  readonly name: string;
  /** The digest of its configuration in the classic store, and of its index or manifest in the containerd store. */
  readonly id: string;
  /** The uncompressed digests, for Docker's own platform. */
  readonly layers: readonly string[];
  readonly sizeBytes: number;
  readonly isTagged: boolean;
}

export interface PartialExport {
  readonly engine: LocalEngine;
  readonly images: readonly DockerImage[];
  readonly isClassic: boolean;
  /** The sizes of the layers that the cluster has, by digest. Those of other platforms are added. */
  readonly held: Map<string, number>;
  askHeld(digests: readonly string[]): Promise<readonly ImageBlob[]>;
  onReceive(bytes: number): void;
}

/** The manifests, the configurations and the layers take one each. The classic store tries three digests for a layer. */
const pushesMax = 4;
/** Enough for several gigabytes. The command's exit waits for it, and giving up only costs the next export time. */
const teachingMsMax = 120_000;

/** The source can't read the layers that are held. */
export async function receiveNewLayers(job: PartialExport): Promise<Source> {
  const registry = await openLoopbackRegistry(job.onReceive);
  const names = openTemporaryNames(job.engine, registry.repository);
  const tidyUp = (): Promise<void> => names.remove().finally(registry.stop);
  try {
    const manifests = await allEnded(job.images.map((image) => receiveImage(job, registry, names, image)));
    const index = entryOf({ manifests });
    const { images, read } = await readArchive(
      (path) =>
        path === 'index.json' ? index : (registry.contents.get(path.replace('blobs/sha256/', 'sha256:')) ?? null),
      job.held,
    );
    // The classic store makes its manifests up during the push, so no registry knows their digests.
    const withoutManifests = images.map((image) => ({
      ...image,
      builds: image.builds.map((build) => ({ ...build, manifests: [] })),
    }));
    const tidied = tidyUp();
    return { images: job.isClassic ? withoutManifests : images, read, close: () => tidied.then(registry.close) };
  } catch (error) {
    await tidyUp().then(registry.close);
    throw error;
  }
}

/** Returns the image's entry for an OCI index. */
async function receiveImage(
  job: PartialExport,
  registry: LoopbackRegistry,
  names: TemporaryNames,
  image: DockerImage,
): Promise<object> {
  const { repository, login, wanted, tags, failed: signal } = registry;
  const tag = await names.tag(image.id);
  let lacking = [image.id, ...image.layers.filter((digest) => !job.held.has(digest))];
  for (let pushes = 0; pushes < pushesMax; pushes++) {
    for (const digest of lacking) wanted.add(digest);
    await job.engine('POST', `/images/${repository}/push?tag=${tag}`, { login, signal });
    const digest = tags.get(tag);
    // Of an index with platforms that were never pulled, Docker pushes only a part.
    if (digest === undefined || (!job.isClassic && digest !== image.id)) break;
    lacking = await lackingBlobs(job, registry, image, digest);
    if (lacking.length === 0) return { digest, annotations: { 'io.containerd.image.name': image.name } };
  }
  throw new Error(`Docker has not pushed all of ${image.name}`);
}

/** The digests, as Docker pushes them, of the blobs below a manifest or an index that are needed and haven't arrived. */
async function lackingBlobs(
  job: PartialExport,
  registry: LoopbackRegistry,
  image: DockerImage,
  digest: string,
): Promise<string[]> {
  const { contents } = registry;
  const manifest = await documentOf(contents.get(digest));
  const lacking: string[] = [];
  for (const inner of listAt(manifest, 'manifests')) {
    const isAttestation = textAt(inner, 'platform.os') === 'unknown';
    if (!isAttestation) lacking.push(...(await lackingBlobs(job, registry, image, textAt(inner, 'digest'))));
  }
  const config = textAt(manifest, 'config.digest');
  if (config === '') return lacking;
  // Until the configuration is here, the layers of Docker's own platform are the best guess.
  const layers = contents.has(config)
    ? textsAt(await documentOf(contents.get(config)), 'rootfs.diff_ids')
    : image.layers;
  const unasked = layers.filter((each) => !image.layers.includes(each) && !job.held.has(each));
  if (unasked.length > 0) for (const blob of await job.askHeld(unasked)) job.held.set(blob.digest, blob.size);
  const fresh = listAt(manifest, 'layers').filter((_, index) => !job.held.has(layers[index] ?? ''));
  return [config, ...fresh.map((layer) => textAt(layer, 'digest'))].filter((each) => !contents.has(each));
}

/**
 * Prepares the classic store for a push of later versions of these images. It offers to skip a layer only if it knows a
 * digest for it, from a push or a pull. Pulling the saved layers, uncompressed, is many times quicker than a push.
 */
export async function teachDigests(engine: LocalEngine, { images, read }: Source): Promise<void> {
  const registry = await openLoopbackRegistry();
  const { repository, login, contents, tags } = registry;
  const signal = AbortSignal.any([registry.failed, AbortSignal.timeout(teachingMsMax)]);
  const names = openTemporaryNames(engine, repository);
  function add(value: object): ImageBlob {
    const entry = entryOf(value);
    contents.set(entry.digest, entry);
    return { digest: entry.digest, size: entry.size };
  }
  async function pull({ layers }: Build): Promise<void> {
    for (const layer of layers) contents.set(layer.digest, { size: layer.size, read: () => read(layer) });
    // Docker wouldn't pull an image that it has, so this one has the layers and nothing else.
    const config = add({ os: 'linux', rootfs: { type: 'layers', diff_ids: layers.map(({ digest }) => digest) } });
    const manifest = add({
      schemaVersion: 2,
      mediaType: manifestType,
      config: { mediaType: 'application/vnd.docker.container.image.v1+json', ...config },
      layers: layers.map((layer) => ({ mediaType: 'application/vnd.docker.image.rootfs.diff.tar', ...layer })),
    });
    const tag = names.reserve();
    tags.set(tag, manifest.digest);
    await engine('POST', `/images/create?fromImage=${repository}&tag=${tag}`, { login, signal });
  }
  try {
    for (const build of images.flatMap(({ builds }) => builds)) await pull(build);
  } finally {
    await names.remove().then(registry.close);
  }
}

function entryOf(value: object): TarEntry & ImageBlob {
  const bytes = Buffer.from(JSON.stringify(value));
  return { digest: digestOf(bytes), size: bytes.length, read: () => Readable.from([bytes]) };
}

const documentOf = async (entry: TarEntry | undefined): Promise<unknown> => entry && json(entry.read());
