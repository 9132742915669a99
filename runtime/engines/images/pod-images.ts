// Gets a pod's image into the engine: from the cluster's store if it was pushed there, else from its registry, and
// from another node while that registry is down.
//
// Images that don't come from a registry are loaded under a name of Shoal's, made from their digest. The engine's owner
// keeps their tags, a tag that is pushed again takes effect at once, and NAME@DIGEST needs no help from the engine.

import type { Readable } from 'node:stream';
import type { RegistryCredential } from '../../../cluster/objects/kinds/docker-config.ts';
import { fullName, hexOfDigest, parseImageName } from '../../../cluster/objects/records/image-name.ts';
import type { ImageName } from '../../../cluster/objects/records/image-name.ts';
import { buildFor } from '../../../cluster/objects/records/stored-images.ts';
import type { Build, StoredImage } from '../../../cluster/objects/records/stored-images.ts';
import { messageOf } from '../shared/errors.ts';
import { hostCredentials } from '../shared/host-credentials.ts';
import { builtinImages } from './archive.ts';
import { imageRef } from './image-ref.ts';
import { pullAndRecord } from './own-images.ts';
import type { ImageStore, OwnImages } from './own-images.ts';
import { pullFailureKind } from './pull-failures.ts';
import { grantOf, openRegistryPulls } from './registry-pulls.ts';
import type { Offer } from './registry-pulls.ts';
import type { Lender } from './store/serve.ts';
import type { Load, Store } from './store/store.ts';

export interface EngineImages extends ImageStore {
  /** `accepted` learns which credential the registry took. */
  pull(
    name: string,
    credentials: readonly RegistryCredential[],
    signal?: AbortSignal,
    accepted?: (credential: RegistryCredential | null) => void,
  ): Promise<string>;
  find(name: string): Promise<{ readonly id: string; readonly repoDigests: readonly string[] } | null>;
  /** Loads an archive that holds the image `name`, and returns its id. */
  load(name: string, archive: Readable, signal: AbortSignal): Promise<string>;
  save: Lender['save'];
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
  /** The image's id, or '' if it has to be pulled. */
  find(image: string): Promise<string>;
  pull(image: string, credentials?: readonly RegistryCredential[], signal?: AbortSignal): Promise<Pulled>;
}

/** A namespace's image has a name of its own, so that it is verified even if the engine has an image of that ID. */
const loadedName = ({ config }: Build, stored?: StoredImage): string =>
  `shoal.dev/loaded:${hexOfDigest(stored?.namespace === undefined ? config.digest : stored.digest)}`;
/** Each attempt may download a whole image. */
const lendersTriedMax = 3;

export function podImages(
  own: OwnImages & { readonly store: EngineImages },
  dir: string,
  cluster?: ClusterImages,
): PodImages {
  const engine = own.store,
    idOf = async (name: string): Promise<string> => (await engine.find(name))?.id ?? '';
  if (cluster === undefined) {
    return {
      local: (name) => ({ name }),
      find: idOf,
      pull: async (...args) => ({ value: await pullAndRecord(own, ...args) }),
    };
  }
  const { architecture, pushed, store } = cluster,
    pulls = openRegistryPulls(dir);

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

  async function find(image: string): Promise<string> {
    const known = local(image).name,
      id = await idOf(known),
      name = parseImageName(image);
    if (id !== '' || known === image || name === null || pushed(image) !== null) return id;
    pulls.forget(fullName(name));
    return idOf(image);
  }

  /** Goes through the record of pulled images, so that garbage collection may remove it again. */
  const recorded = (image: string, pull: ImageStore['pull']): Promise<string> =>
    pullAndRecord({ ...own, store: { ...engine, pull } }, image);

  const loader =
    (image: string, signal: AbortSignal, stored?: StoredImage): Load<{ id: string; name: string }> =>
    async (build, archive) => {
      const name = loadedName(build, stored);
      return {
        name,
        id: await recorded(image, async () => (await idOf(name)) || engine.load(name, archive(name), signal)),
      };
    };

  async function pullPushed(image: string, stored: StoredImage, signal: AbortSignal): Promise<string> {
    const build = buildFor(stored.builds, architecture);
    if (build === null) {
      throw new Error(
        `"${image}" was pushed for ${stored.builds.map(({ platform }) => platform).join(', ')}, but this node is ` +
          `linux/${architecture}; push an image for that platform, or select nodes by the label kubernetes.io/arch`,
      );
    }
    const id = await idOf(loadedName(build, stored));
    if (id !== '') return recorded(image, async () => id);
    return (await (await store()).fetch(stored, build, signal, loader(image, signal, stored))).id;
  }

  async function pullFromRegistry(
    image: string,
    name: ImageName,
    credentials: readonly RegistryCredential[],
    signal: AbortSignal,
  ): Promise<Pulled> {
    const key = fullName(name),
      grants: string[] = [];
    try {
      const id = await recorded(image, () =>
        engine.pull(image, credentials, signal, (used) => grants.push(grantOf(name.repository, used))),
      );
      pulls.add({
        name: key,
        id,
        grants,
        ref: imageRef(image, (await engine.find(id))?.repoDigests ?? []) ?? '',
        pulledAtMs: Date.now(),
      });
      return { value: id };
    } catch (error) {
      const kind = signal.aborted ? 'other' : pullFailureKind(messageOf(error));
      if (kind === 'other') throw error;
      const tried = [...credentials, ...(await hostCredentials(image)).credentials, null].map((each) =>
        grantOf(name.repository, each),
      );
      if (kind === 'refusal') pulls.refuse(key, tried);
      const borrowed = kind === 'outage' ? await borrow(image, key, pulls.unrefused(key, tried), signal) : null;
      if (typeof borrowed === 'string') (error as Error).message += `; ${borrowed}`;
      if (borrowed === null || typeof borrowed === 'string') throw error;
      return {
        value: borrowed.id,
        warning: `Using ${borrowed.ref || borrowed.id} from node ${borrowed.node}, because the registry is down: ${messageOf(error)}`,
      };
    }
  }

  /** Returns why not, if it can't. */
  async function borrow(
    image: string,
    name: string,
    credentials: readonly string[],
    signal: AbortSignal,
  ): Promise<(Offer & { node: string }) | string> {
    const wanted = { name, credentials, signal },
      mine = await offer(name, credentials),
      problems: string[] = [];
    const offers = [
      ...(mine === null ? [] : [{ ...mine, node: cluster?.node ?? '' }]),
      ...(await (await store()).offers(wanted)),
    ];
    // A tag stands for what the registry said last. This node's own copy of that needs no transfer.
    const newest = offers.toSorted((a, b) => b.pulledAtMs - a.pulledAtMs)[0];
    const current = offers.filter(({ id, ref }) => id === newest?.id || (ref !== '' && ref === newest?.ref));
    for (const each of current.slice(0, lendersTriedMax)) {
      try {
        if (each.node === cluster?.node && (await find(image)) === each.id) return each;
        const { id, name: borrowedAs } = await (await store()).borrow(wanted, each, loader(image, signal));
        pulls.add({ name, id, borrowedAs, ref: each.ref, grants: each.grants, pulledAtMs: each.pulledAtMs });
        return { ...each, id };
      } catch (error) {
        problems.push(`${each.node}: ${messageOf(error)}`);
      }
    }
    return problems.length > 0
      ? `copying the image from another node failed (${problems.join('; ')})`
      : "the image was not pushed to the cluster, and no node has pulled it with this pod's credentials";
  }

  async function offer(name: string, credentials: readonly string[]): Promise<Offer | null> {
    const found = pulls.offer(name, credentials);
    return found !== null && (await idOf(found.id)) !== '' ? found : null;
  }

  cluster.lend({ offer, save: engine.save });
  return {
    local,
    find,
    async pull(image, credentials = [], signal = new AbortController().signal) {
      const stored = pushed(image),
        name = parseImageName(image);
      if (stored !== null) return { value: await pullPushed(image, stored, signal) };
      if (name !== null && !builtinImages.some((builtin) => builtin.name === image))
        return pullFromRegistry(image, name, credentials, signal);
      return { value: await pullAndRecord(own, image, credentials, signal) };
    },
  };
}
