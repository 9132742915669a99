// Copies images from the user's Docker to the cluster's store, each at most once, and remembers their configurations.

import type { KubeObject } from '../../../cluster/objects/types.ts';
import type { Client } from '../../../sdk/client.ts';
import type { ReadImage } from './image-configs.ts';
import { digestOf, soleArchitecture } from './image-decisions.ts';
import { storedImagesFor } from './images.ts';
import { inspectLocal, withLocalCopy } from './local-images.ts';
import type { LocalImage } from './local-images.ts';
import { once } from './once.ts';
import type { Request } from './request.ts';
import { imageIn, notesOf } from './translate/deployed.ts';

export interface ImagePusher {
  /** Returns the image's digest in the store. */
  push(tag: string): Promise<string>;
  /** For a `TAG@DIGEST` that no node could pull. Undefined if the user's Docker can't get it either. */
  pushInstead(pinned: string): Promise<ReadImage | undefined>;
  /** By `TAG@DIGEST`. */
  readonly pushed: ReadonlyMap<string, ReadImage>;
}

/** Stands for the digest of an image that a dry run doesn't push. */
export const unknownDigest = `sha256:${'0'.repeat(64)}`;

/** `live` has a workload for each running service, and `isStored` says whether the store has a copy of a digest. */
export function createImagePusher(
  client: Client,
  request: Request,
  live: readonly KubeObject[],
  isStored: (digest: string) => boolean,
): ImagePusher {
  const pushed = new Map<string, ReadImage>();

  async function store(source: string, local: LocalImage | null): Promise<string> {
    const user = local === null ? undefined : live.find((each) => notesOf(each)?.config?.id === local.id);
    const running = digestOf(imageIn(user));
    // An administrator's push and a colleague's give one image two digests, which is no reason for a restart.
    if (isStored(running)) return running;
    if (request.push !== undefined) return request.push(source);
    return running || unknownDigest;
  }

  async function describe(image: string, local: LocalImage | null): Promise<ReadImage> {
    if (local === null) return { image, problem: 'it has not been built yet' };
    const stored = await storedImagesFor(client, request.namespace);
    const platforms = stored.find(({ digest }) => digest === digestOf(image))?.platforms ?? [];
    return { image, config: { ...local.config, id: local.id, architecture: soleArchitecture(platforms) } };
  }

  /** `source` is the name that the image has in the user's Docker, and `tag` its name in the file. */
  const pushAs = once(async (source: string, tag: string): Promise<string> => {
    const local = await inspectLocal(source);
    const digest = await store(source, local);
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

  return { push: (tag) => pushAs(tag, tag), pushInstead, pushed };
}
