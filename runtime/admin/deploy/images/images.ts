// Decides which image a service's tag means: the one that Compose would use, and never another one unasked.
//
// Pushes set no tag. A tag would replace the registry's image of that name in every namespace, and without one the
// store deletes an image once no revision names it.

import { textAt } from '../../../../cluster/objects/fields.ts';
import { fullName, parseImageName } from '../../../../cluster/objects/records/images/image-name.ts';
import { imagesPath } from '../../../../cluster/protocol/image-store.ts';
import type { ImageList } from '../../../../cluster/protocol/image-store.ts';
import type { Client } from '../../../../sdk/client.ts';
import type { Choices } from '../live/choices.ts';
import type { LocalImage } from './local-images.ts';
import { containerIn, imageIn } from '../translate/deployed.ts';
import type { ComposeService } from '../translate/project.ts';

export interface ImageSources {
  /** As `knownImagesOf` gives them. */
  readonly running: readonly string[];
  /** The cluster's store. */
  readonly stored: ImageList['items'];
  /** Ask the registries again, even about tags that are running. */
  readonly pull: boolean;
  /** Null if the user's Docker lacks the image. */
  local(image: string): Promise<Omit<LocalImage, 'config'> | null>;
  /** Undefined if the registry doesn't say. */
  isInRegistry(pinned: string): Promise<boolean | undefined>;
  readonly superseded?: Choices['superseded'];
  registryDigest(image: string): Promise<string>;
  /** Copies the image from the user's Docker to the store, and returns its digest there. */
  push(image: string): Promise<string>;
  warn(text: string): void;
}

/** A colleague may read only the namespace's list. */
export async function storedImagesFor(client: Client, namespace: string): Promise<ImageList['items']> {
  const lists = [imagesPath(namespace), imagesPath()].map((path) =>
    client.request<ImageList>('GET', path).catch(() => ({ items: [] })),
  );
  return (await Promise.all(lists)).flatMap(({ items }) => items);
}

/**
 * The images that a tag may mean for a service, the best first: its own, then those of the other services.
 * `workloads` are those that run, and then those of the last deployment.
 */
export function knownImagesOf(service: string, { images = {} }: Choices, workloads: readonly unknown[]): string[] {
  const all = [
    ...Object.entries(images),
    ...workloads.map((each) => [textAt(containerIn(each), 'name'), imageIn(each)]),
  ];
  return [...all.filter(([name]) => name === service), ...all].flatMap(([, image]) => image ?? []);
}

export async function pin(
  image: string,
  { build, pull_policy: policy }: ComposeService,
  sources: ImageSources,
): Promise<string> {
  const name = parseImageName(image),
    withDigest = (digest: string): string => `${image}@${digest}`;
  if (name === null || !hasMovingTag(image)) return image;
  if (build !== undefined) return withDigest(await sources.push(image));
  const local = await sources.local(image);
  for (const { digest, tags } of sources.stored) {
    const tag = tags.find((each) => each.name === fullName(name));
    // The store's times are in whole seconds.
    if (tag !== undefined)
      return withDigest(
        (local?.taggedAtMs ?? 0) > Date.parse(tag.pushedAt) + 1_000 ? await sources.push(image) : digest,
      );
  }
  const pull = sources.pull || policy === 'always';
  const running = sources.running.find((each) => each === image || each.startsWith(withDigest('')));
  const wasPushed = sources.stored.some(({ digest }) => withDigest(digest) === running);
  if (
    local !== null &&
    !pull &&
    local.id !== sources.superseded?.[image] &&
    !local.digests.some((each) => withDigest(each) === running)
  ) {
    const isPulled =
      local.isFromRegistry ??
      (await sources.isInRegistry(withDigest(local.id))) ??
      (running !== undefined && !wasPushed);
    if (!isPulled) return withDigest(await sources.push(image));
  }
  // As in Compose, a tag that has moved in its registry changes nothing until the user asks for it.
  if (running !== undefined && !pull) return running;
  try {
    const newest = await sources.registryDigest(image),
      [own] = pull || local?.digests.includes(newest) ? [] : (local?.digests ?? []);
    if (own !== undefined)
      sources.warn(`${image} is deployed as your Docker has it; --pull takes the one that its registry has now`);
    return withDigest(own ?? newest);
  } catch {
    if (local !== null && (running === undefined || wasPushed)) return withDigest(await sources.push(image));
    // Without a digest, a node is asked for it.
    return image;
  }
}

export function hasMovingTag(image: string): boolean {
  const name = parseImageName(image);
  return name !== null && name.digest === null && !name.repository.startsWith('shoal.dev/');
}
