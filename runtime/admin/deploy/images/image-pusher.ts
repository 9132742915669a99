// Copies images from the user's Docker to the cluster's store, each at most once, and remembers their configurations.

import type { KubeObject } from '../../../../cluster/objects/types.ts';
import type { ImageList } from '../../../../cluster/protocol/image-store.ts';
import type { Client } from '../../../../sdk/client.ts';
import type { ReadImage } from './image-configs.ts';
import { digestOf, soleArchitecture } from './image-decisions.ts';
import { storedImagesFor } from './images.ts';
import { inspectLocal, withLocalCopy } from './local-images.ts';
import type { LocalImage } from './local-images.ts';
import { once } from './once.ts';
import type { Request } from '../request.ts';
import { imageIn, notesOf } from '../translate/deployed.ts';

export interface ImagePusher {
  /** Returns the image's digest in the store. */
  push(tag: string): Promise<string>;
  /** Pushes several images at once, exporting shared layers only once. Later calls of `push` reuse the results. */
  pushTogether(tags: readonly string[]): Promise<void>;
  /**
   * A fallback for a `TAG@DIGEST` that no node could pull: pushes the image from the user's Docker. Returns undefined
   * if the user's Docker can't get the image either.
   */
  pushInstead(pinned: string): Promise<ReadImage | undefined>;
  /** The images pushed so far, keyed by `TAG@DIGEST`. */
  readonly pushed: ReadonlyMap<string, ReadImage>;
}

/** Stands for the digest of an image that a dry run doesn't push. */
export const unknownDigest = `sha256:${'0'.repeat(64)}`;

export const hasCopy = (stored: ImageList['items'], digest: string): boolean =>
  stored.some((each) => each.digest === digest && each.copies.length > 0);

/**
 * Creates the image pusher for one command. `live` has a workload for each running service, and `storedBefore` lists
 * the images in the cluster's store when the command began.
 */
export function createImagePusher(
  client: Client,
  request: Request,
  live: readonly KubeObject[],
  storedBefore: ImageList['items'],
): ImagePusher {
  const pushed = new Map<string, ReadImage>();
  /** The digests of pushed images, keyed by their names in the user's Docker. */
  const digests = new Map<string, string | undefined>();
  const inspect = once((source: string) => inspectLocal(source));

  function runningDigestOf(local: LocalImage | null): string {
    const user = local === null ? undefined : live.find((each) => notesOf(each)?.config?.id === local.id);
    return digestOf(imageIn(user));
  }

  async function pushTogether(sources: readonly string[]): Promise<void> {
    if (request.push === undefined) return;
    const images = await Promise.all(sources.map(async (source) => ({ source, local: await inspect(source) })));
    // Skip an image that already runs from the store. An administrator's push and a namespace user's push give the same
    // image different digests, so pushing it again could restart the service for nothing.
    const due = images.filter(
      ({ source, local }) => !digests.has(source) && !hasCopy(storedBefore, runningDigestOf(local)),
    );
    // Export images together only if they share a base layer. Unrelated ones would just enlarge the temporary file.
    for (const group of Map.groupBy(due, ({ source, local }) => local?.baseLayer ?? source).values()) {
      const names = group.map(({ source }) => source);
      const results = await request.push(names);
      names.forEach((name, index) => digests.set(name, results[index]));
    }
  }

  async function describe(image: string, local: LocalImage | null): Promise<ReadImage> {
    if (local === null) return { image, problem: 'it has not been built yet' };
    const wasStored = hasCopy(storedBefore, digestOf(image));
    const stored = wasStored ? storedBefore : await storedImagesFor(client, request.namespace);
    const platforms = stored.find(({ digest }) => digest === digestOf(image))?.platforms ?? [];
    return { image, config: { ...local.config, id: local.id, architecture: soleArchitecture(platforms) } };
  }

  /** Pushes one image. `source` is its name in the user's Docker, and `tag` is its name in the compose file. */
  const pushAs = once(async (source: string, tag: string): Promise<string> => {
    await pushTogether([source]);
    const local = await inspect(source);
    const digest = digests.get(source) ?? (runningDigestOf(local) || unknownDigest);
    const image = `${tag}@${digest}`;
    pushed.set(image, await describe(image, local));
    return digest;
  });

  const pushInstead = once((pinned: string) =>
    withLocalCopy(pinned, async (source) => {
      const [tag = ''] = pinned.split('@');
      request.step(`no node could pull ${tag}, so it is copied from this computer`);
      const digest = await pushAs(source, tag);
      return pushed.get(`${tag}@${digest}`);
    }),
  );

  return { push: (tag) => pushAs(tag, tag), pushTogether, pushInstead, pushed };
}
