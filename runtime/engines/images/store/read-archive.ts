// Finds the images in an archive: that of `docker save` before Docker 25 (manifest.json), or an OCI layout (index.json),
// which later versions write too. Layers are identified by their uncompressed digests, which every format shares.

import { buffer } from 'node:stream/consumers';
import { imageStoreLimits } from '../../../../cluster/limits/image-store.ts';
import { at, fieldsOf, listAt, textAt } from '../../../../cluster/objects/fields.ts';
import { blobPath, hexOfDigest, isSha256 } from '../../../../cluster/objects/records/images/image-name.ts';
import { anyArchitecture } from '../../../../cluster/objects/records/images/stored-images.ts';
import type { Build, ImageBlob } from '../../../../cluster/objects/records/images/stored-images.ts';
import { compressionOf, decompressed, digestOf, verified } from './streams.ts';
import type { Chunks, Compression } from './streams.ts';
import type { TarEntry, TarFile } from './tar-file.ts';

export interface Archive {
  readonly images: readonly ArchivedImage[];
  /** Uncompressed, and verified as it is read. */
  read(blob: ImageBlob): Chunks;
}

export interface ArchivedImage {
  /** As the archive spells them. There may be none. */
  readonly names: readonly string[];
  /** Sorted by platform. */
  readonly builds: readonly ArchivedBuild[];
}

export interface ArchivedBuild extends Build {
  /** The verified digests that lead to it: those of its indexes, its manifest and its configuration. */
  readonly digests: readonly string[];
  /** The texts of those indexes and of that manifest. */
  readonly manifests: readonly string[];
}

const { documentBytesMax, layersMax, layerBytesMax } = imageStoreLimits;
/** Real archives nest two indexes, and list a few dozen manifests. */
const depthMax = 4,
  manifestsMax = 1_000;

interface Content {
  readonly entry: TarEntry;
  readonly compression: Compression;
  readonly size: number;
}

/** `sizes` has uncompressed sizes by digest. The archive may lack those layers, which then can't be read. */
export async function readArchive(tar: TarFile, sizes: ReadonlyMap<string, number> = new Map()): Promise<Archive> {
  const contents = new Map<string, Content>();
  let manifests = 0;
  const blobEntry = (digest: string): TarEntry | null => (isSha256(digest) ? tar(blobPath(digest)) : null);

  /** `layers` are in the configuration's order; null for one that the archive lacks. */
  async function buildOf(
    config: Document,
    layers: readonly (TarEntry | null)[],
    above: readonly Document[],
  ): Promise<ArchivedBuild[]> {
    const { platform, layerDigests } = readConfig(config.value);
    if (layers.length !== layerDigests.length) {
      throw new Error(
        `image ${config.digest} has ${layerDigests.length} layers, but its manifest lists ${layers.length}`,
      );
    }
    // Early versions of Docker 25 list the layers out of order.
    const entries = layerDigests.flatMap((digest, index) => {
      const entry = blobEntry(digest) ?? layers[index];
      return entry ? [{ digest, entry }] : [];
    });
    if (layerDigests.some((digest) => !sizes.has(digest) && !entries.some((each) => each.digest === digest))) return [];
    contents.set(config.digest, { entry: config.entry, compression: 'none', size: config.entry.size });
    for (const { digest, entry } of entries)
      if (!contents.has(digest)) contents.set(digest, await measure(entry, sizes.get(digest)));
    const blob = (digest: string): ImageBlob => ({
      digest,
      size: contents.get(digest)?.size ?? sizes.get(digest) ?? 0,
    });
    return [
      {
        platform,
        config: blob(config.digest),
        layers: layerDigests.map(blob),
        digests: [...above, config].map(({ digest }) => digest),
        manifests: above.map(({ text }) => text),
      },
    ];
  }

  /** An index may name platforms whose data was never pulled. Those are left out. */
  async function buildsAt(descriptor: unknown, above: readonly Document[]): Promise<ArchivedBuild[]> {
    manifests += 1;
    if (above.length > depthMax || manifests > manifestsMax) throw new Error('its index has too many manifests');
    const manifest = await documentAt(descriptor);
    if (manifest === null) return [];
    const path = [...above, manifest],
      builds: ArchivedBuild[] = [];
    for (const inner of listAt(manifest.value, 'manifests')) builds.push(...(await buildsAt(inner, path)));
    const config = await documentAt(at(manifest.value, 'config'));
    if (config === null || !isImage(manifest.value, config.value)) return builds;
    return buildOf(
      config,
      listAt(manifest.value, 'layers').map((layer) => blobEntry(textAt(layer, 'digest'))),
      path,
    );
  }

  async function documentAt(descriptor: unknown): Promise<Document | null> {
    const digest = textAt(descriptor, 'digest'),
      entry = blobEntry(digest);
    const document = entry && (await readDocument(entry, digest));
    if (document !== null && document.digest !== digest) throw new Error(`${digest} is damaged`);
    return document;
  }

  async function ociImages(index: TarEntry): Promise<ArchivedImage[]> {
    const images: ArchivedImage[] = [];
    for (const descriptor of listAt((await readDocument(index, 'index.json')).value, 'manifests')) {
      images.push({ names: namesOf(descriptor), builds: await buildsAt(descriptor, []) });
    }
    return images.filter(({ builds }) => builds.length > 0);
  }

  async function dockerImages(manifest: TarEntry): Promise<ArchivedImage[]> {
    const { value } = await readDocument(manifest, 'manifest.json'),
      images: ArchivedImage[] = [];
    if (!Array.isArray(value) || value.length > manifestsMax)
      throw new Error('its manifest.json is not a list of images');
    const required = (path: unknown): TarEntry => {
      const entry = typeof path === 'string' ? tar(path) : null;
      if (entry === null) throw new Error(`it lacks ${JSON.stringify(path)}, which its manifest.json lists`);
      return entry;
    };
    for (const each of value) {
      const path = textAt(each, 'Config'),
        config = await readDocument(required(path), path);
      const named = /(?:^|[/:])([0-9a-f]{64})(?:\.json)?$/.exec(path)?.[1];
      if (named !== undefined && named !== hexOfDigest(config.digest)) throw new Error(`${path} is damaged`);
      const names = listAt(each, 'RepoTags').filter((name) => typeof name === 'string');
      images.push({ names, builds: await buildOf(config, listAt(each, 'Layers').map(required), []) });
    }
    return images;
  }

  const index = tar('index.json'),
    manifest = tar('manifest.json');
  if (index === null && manifest === null) {
    throw new Error(
      'it has neither a manifest.json nor an index.json; create it with `docker save`, not `docker export`',
    );
  }
  let images = index === null ? [] : await ociImages(index);
  if (images.length === 0 && manifest !== null) images = await dockerImages(manifest);
  if (images.length === 0) throw new Error('it holds no complete image');
  return {
    images: merged(images),
    read(blob) {
      const content = contents.get(blob.digest);
      if (content === undefined) throw new Error(`the archive has no blob ${blob.digest}`);
      return verified(decompressed(content.entry.read(), content.compression), blob);
    },
  };
}

/** Attestations and signatures are stored as manifests too. */
function isImage(manifest: unknown, config: unknown): boolean {
  const os = textAt(config, 'os'),
    layers = listAt(manifest, 'layers');
  if (os !== '') return os !== 'unknown';
  return (
    listAt(config, 'rootfs.diff_ids').length > 0 && layers.every((layer) => /\.tar\b/.test(textAt(layer, 'mediaType')))
  );
}

export function readConfig(config: unknown): { platform: string; layerDigests: string[] } {
  // Engines run an image that names no platform.
  const os = textAt(config, 'os') || 'linux',
    architecture = textAt(config, 'architecture') || anyArchitecture,
    variant = textAt(config, 'variant');
  const layerDigests = listAt(config, 'rootfs.diff_ids');
  if (at(config, 'rootfs') === undefined) throw new Error("the image's configuration has no rootfs");
  if (layerDigests.length > layersMax) throw new Error(`the image has more than ${layersMax} layers`);
  if (!layerDigests.every((digest): digest is string => typeof digest === 'string' && isSha256(digest))) {
    throw new Error("the image's configuration has a layer without a sha256 digest");
  }
  return {
    platform: [os, architecture, ...(variant === '' ? [] : [variant])].join('/'),
    layerDigests: [...layerDigests],
  };
}

interface Document {
  readonly entry: TarEntry;
  readonly digest: string;
  readonly text: string;
  readonly value: unknown;
}

async function readDocument(entry: TarEntry, name: string): Promise<Document> {
  if (entry.size > documentBytesMax) throw new Error(`${name} is larger than ${documentBytesMax / 2 ** 20} MiB`);
  const bytes = await buffer(entry.read()),
    text = bytes.toString();
  try {
    return { entry, digest: digestOf(bytes), text, value: JSON.parse(text) };
  } catch {
    throw new Error(`${name} is not valid JSON`);
  }
}

/** Media types are often wrong about compression, and no format records the uncompressed size. */
async function measure(entry: TarEntry, knownSize?: number): Promise<Content> {
  const compression = compressionOf(await buffer(entry.read(4)));
  if (compression === 'none') return { entry, compression, size: entry.size };
  if (knownSize !== undefined) return { entry, compression, size: knownSize };
  let size = 0;
  for await (const chunk of decompressed(entry.read(), compression)) {
    size += chunk.length;
    if (size > layerBytesMax) throw new Error(`a layer is larger than ${layerBytesMax / 2 ** 30} GiB`);
  }
  return { entry, compression, size };
}

/** The OCI annotation often holds only a tag, which is no name. */
function namesOf(descriptor: unknown): string[] {
  const annotations = fieldsOf(at(descriptor, 'annotations'));
  return [annotations['io.containerd.image.name'], annotations['org.opencontainers.image.ref.name']]
    .filter((name): name is string => typeof name === 'string' && /[:/]/.test(name) && !isSha256(name))
    .slice(0, 1);
}

/** Entries with one name are the platforms of one image, and entries with the same builds are its tags. */
function merged(entries: readonly ArchivedImage[]): ArchivedImage[] {
  const idOf = (builds: readonly Build[]): string => builds.map(({ config }) => config.digest).join();
  const single = entries.flatMap(({ names, builds }) =>
    names.length === 0 ? [{ names, builds }] : names.map((name) => ({ names: [name], builds })),
  );
  const byName = [...Map.groupBy(single, ({ names, builds }) => names[0] ?? idOf(builds)).values()].map((group) => ({
    names: group[0]?.names ?? [],
    builds: [...new Map(group.flatMap(({ builds }) => builds).map((build) => [build.platform, build])).values()].sort(
      (a, b) => (a.platform < b.platform ? -1 : 1),
    ),
  }));
  return [...Map.groupBy(byName, ({ builds }) => idOf(builds)).values()].map((group) => ({
    names: group.flatMap(({ names }) => names),
    builds: group[0]?.builds ?? [],
  }));
}
