// Gets a pod's image into the engine: from the cluster's store if it was pushed there, else from its registry or
// from another node.
//
// Images that don't come from a registry are loaded under a name of Shoal's, made from their digest. The engine's owner
// keeps their tags, a tag that is pushed again takes effect at once, and NAME@DIGEST needs no help from the engine.

import type { Readable } from 'node:stream';
import type { RegistryCredential } from '../../../cluster/objects/kinds/docker-config.ts';
import { fullName, hexOfDigest, parseImageName } from '../../../cluster/objects/records/images/image-name.ts';
import { buildFor, bytesOf } from '../../../cluster/objects/records/images/stored-images.ts';
import type { Build, StoredImage } from '../../../cluster/objects/records/images/stored-images.ts';
import type { ImageRequest } from '../../../cluster/ports/containers.ts';
import { builtinImages, sandboxImage } from './archive.ts';
import { DurableImages, isBuiltin } from './durable-images.ts';
import type { DurableParts, Layers } from './durable-images.ts';
import { pullAndRecord } from './own-images.ts';
import type { ImageStore } from './own-images.ts';
import { checkedLoad, createLoadOrder, layerDigestsOf, PartialLoadFailed } from './partial-loads.ts';
import { registryImages, requireRoom } from './registry-images.ts';
import { openRegistryPulls } from './registry-pulls.ts';
import type { Lender } from './store/serve.ts';
import type { Load, Store } from './store/store.ts';

export interface EngineImages extends ImageStore {
  /** `accepted` learns which credential the registry took. `answered` is called once it shows a sign of life. */
  pull(
    name: string,
    credentials: readonly RegistryCredential[],
    signal?: AbortSignal,
    accepted?: (credential: RegistryCredential | null) => void,
    answered?: () => void,
  ): Promise<string>;
  find(
    name: string,
  ): Promise<{ readonly id: string; readonly repoDigests: readonly string[]; readonly sizeBytes?: number } | null>;
  /** Loads an archive that holds the image `name`, and returns its id. */
  load(name: string, archive: Readable, signal: AbortSignal): Promise<string>;
  save: Lender['save'];
  /** Whether `save` would yield the whole image. One that lacks a download still runs. */
  isComplete(id: string): Promise<boolean>;
}

/** What an engine needs from the rest of the cluster. */
export interface ClusterImages {
  readonly node: string;
  readonly architecture: string;
  pushed(image: string): StoredImage | null;
  store(): Promise<Store>;
  /** Offers the engine's pulled images to the other nodes. */
  lend(lender: Lender): void;
}

/** How the engine knows an image. `ref` is set where the engine can't tell the container's `imageID`. */
export interface LocalImage {
  readonly name: string;
  readonly ref?: string;
}

export interface Pulled {
  readonly value: string;
  readonly warning?: string;
}

export interface PodImages {
  local(image: string): LocalImage;
  /** The image's id, or '' if it has to be pulled. A spare counts only once it is on disk. */
  find(request: ImageRequest): Promise<string>;
  pull(request: ImageRequest, signal?: AbortSignal): Promise<Pulled>;
  loadSandboxImage(): Promise<string>;
  close(): Promise<void>;
}

/** A namespace's image has a name of its own, so that it is verified even if the engine has an image of that ID. */
const loadedName = ({ config }: Build, stored?: StoredImage): string =>
  `shoal.dev/loaded:${hexOfDigest(stored?.namespace === undefined ? config.digest : stored.digest)}`;

export function podImages(own: DurableParts, dir: string, cluster?: ClusterImages): PodImages {
  const durable = new DurableImages(own, dir);
  const engine: EngineImages = { ...own.store, find: (name) => durable.find(name) };
  const idOf = async (name: string): Promise<string> => (await engine.find(name))?.id ?? '';

  async function pullDirectly({ image, credentials }: ImageRequest, signal?: AbortSignal): Promise<Pulled> {
    if (isBuiltin(image)) return { value: await durable.bringBuiltin(image) };
    return { value: await durable.bring(image, image, () => pullAndRecord(own, image, credentials, signal)) };
  }

  if (cluster === undefined) {
    return {
      local: (name) => ({ name }),
      find: ({ image }) => idOf(image),
      pull: pullDirectly,
      loadSandboxImage: () => durable.bringBuiltin(sandboxImage.name),
      close: () => durable.close(),
    };
  }
  const { architecture, pushed, store } = cluster,
    pulls = openRegistryPulls(dir);
  /** Another release may have left its own version of these under the same name. A pull replaces that. */
  const unchecked = new Set(builtinImages.map(({ name }) => name));

  function local(image: string): LocalImage {
    const name = parseImageName(image),
      stored = pushed(image);
    if (name === null) return { name: image };
    if (stored !== null) {
      // Without a build for this node it is a name that no image has, so that no other image of that tag runs.
      const build = buildFor(stored.builds, architecture);
      return {
        name: build === null ? 'shoal.dev/loaded:none' : loadedName(build, stored),
        ref: `${name.repository}@${stored.digest}`,
      };
    }
    const { borrowedAs, ref = '' } = pulls.get(fullName(name)) ?? {};
    return borrowedAs === undefined ? { name: image } : { name: borrowedAs, ref };
  }

  async function resolve(image: string): Promise<string> {
    const known = local(image).name,
      id = await idOf(known),
      name = parseImageName(image);
    if (id !== '' || known === image || name === null || pushed(image) !== null) return id;
    pulls.forget(fullName(name));
    return idOf(image);
  }

  /** A spare is guarded by its id, because a pod could also name it by that or by its name in the engine. */
  async function find(request: ImageRequest): Promise<string> {
    const { image, spare } = request,
      id = await resolve(image),
      isSpare = own.pulled.get(id)?.isSpare === true;
    if (id !== '' && unchecked.has(image)) {
      const current = await durable.bringBuiltin(image);
      unchecked.delete(image);
      return current;
    }
    if (id === '' || (!isSpare && spare === undefined)) return id;
    if (pushed(image) === null) {
      const name = parseImageName(image),
        copy = name && (await registry.permitted(request, name));
      if (!isSpare && spare?.policy !== 'Always') return id;
      if (name === null || copy?.id !== id) return '';
      const versions = ['', copy.ref, pulls.get(fullName(name))?.spareOf];
      if (spare !== undefined && name.digest === null && !versions.includes(spare.ref)) return '';
    }
    // Once a pod uses it, it is like any image that the pod has pulled.
    const isNews = spare === undefined || own.pulled.get(id)?.names.includes(image) === false;
    if (isNews) own.pulled.add(id, image, [], spare !== undefined);
    return id;
  }

  /** Goes through the record of pulled images, so that garbage collection may remove it again. */
  const recorded = ({ image, spare }: ImageRequest, pull: ImageStore['pull']): Promise<string> =>
    pullAndRecord({ ...own, store: { ...engine, pull } }, image, [], undefined, spare !== undefined);

  const brought = (
    request: ImageRequest,
    name: string,
    fetch: () => Promise<string>,
    layers?: Layers,
  ): Promise<string> => durable.bring(name, request.image, () => recorded(request, fetch), layers);

  const loader =
    (
      request: ImageRequest,
      signal: AbortSignal,
      stored?: StoredImage,
      reused: number = 0,
    ): Load<{ id: string; name: string }> =>
    async (build, archive) => {
      const name = loadedName(build, stored);
      const load = (): Promise<string> => engine.load(name, archive(name), signal);
      const fetch = async (): Promise<string> =>
        (await idOf(name)) || (reused > 0 ? checkedLoad(engine, load) : load());
      const layers = { config: build.config.digest, digests: layerDigestsOf(build), reused };
      return { name, id: await brought(request, name, fetch, layers) };
    };

  const loadInTurn = createLoadOrder();

  async function pullPushed(request: ImageRequest, stored: StoredImage, signal: AbortSignal): Promise<string> {
    const build = buildFor(stored.builds, architecture);
    if (build === null) {
      throw new Error(
        `"${request.image}" was pushed for ${stored.builds.map(({ platform }) => platform).join(', ')}, but this node is ` +
          `linux/${architecture}; push an image for that platform, or select nodes by the label kubernetes.io/arch`,
      );
    }
    const id = await idOf(loadedName(build, stored));
    if (id !== '') return recorded(request, async () => id);
    const loadAbove = async (reused: number): Promise<string> => {
      if (request.spare !== undefined) requireRoom(request.spare, bytesOf(build.layers.slice(reused)));
      return (await (await store()).fetch(stored, build, signal, loader(request, signal, stored, reused), reused)).id;
    };
    // Until a node has a copy, the image may name layers that its sender never had, such as a private image's.
    const countReusable = async (): Promise<number> =>
      stored.copies.length > 0 ? durable.reusableLayers(build.config.digest, layerDigestsOf(build)) : 0;
    return loadInTurn(build, signal, countReusable, (reused) =>
      loadAbove(reused).catch((error: unknown) => {
        if (error instanceof PartialLoadFailed && !signal.aborted) return loadAbove(0);
        throw error;
      }),
    );
  }

  const registry = registryImages({ engine, cluster, pulls, resolve, recorded, brought, loader });

  async function pull(request: ImageRequest, signal: AbortSignal): Promise<Pulled> {
    const stored = pushed(request.image);
    const name = parseImageName(request.image);
    if (stored !== null) return { value: await pullPushed(request, stored, signal) };
    if (name === null || isBuiltin(request.image)) return pullDirectly(request, signal);
    return registry.pull(request, name, signal);
  }

  /** The image may be here already, and lack only its flush. */
  async function pullSpare(request: ImageRequest, signal: AbortSignal): Promise<Pulled> {
    const id = await find(request);
    const pulled = id === '' ? await pull(request, signal) : { value: id };
    if ((await durable.lastResort(local(request.image).name)) !== '')
      throw new Error(
        'a power cut may have damaged it, and containers, tags or a failed export keep it from being replaced; remove it on that node',
      );
    await durable.flush();
    await pulls.saved();
    return pulled;
  }

  return {
    local,
    async find(request) {
      const id = await find(request);
      if (request.spare === undefined) return id || durable.lastResort(local(request.image).name);
      return durable.isFlushed(id, request.image) ? id : '';
    },
    pull: (request, signal = new AbortController().signal) =>
      request.spare === undefined ? pull(request, signal) : pullSpare(request, signal),
    loadSandboxImage: () => durable.bringBuiltin(sandboxImage.name),
    async close() {
      await Promise.all([durable.close(), pulls.saved()]);
    },
  };
}
