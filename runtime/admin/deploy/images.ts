// Gives each service an image that is pinned by its digest, building and pushing it if need be.
//
// Pushes set no tag. A tag would replace the registry's image of that name in every namespace, and without one the
// store deletes an image once no revision names it.

import { at, listAt, textAt } from '../../../cluster/objects/fields.ts';
import { imageConfigOf } from '../../../cluster/objects/records/image-config.ts';
import type { ImageConfig } from '../../../cluster/objects/records/image-config.ts';
import { fullName, parseImageName } from '../../../cluster/objects/records/image-name.ts';
import { imagesPath } from '../../../cluster/protocol/image-store.ts';
import type { ImageList } from '../../../cluster/protocol/image-store.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import type { Client } from '../../../sdk/client.ts';
import { succeed } from './compose.ts';
import type { Compose } from './compose.ts';
import { listIfAllowed, nodeKind } from './preflight.ts';
import type { ComposeService, Project } from './translate/project.ts';

export interface ImageSources {
  /** The images that the project runs now, and then those of its last deployment. */
  readonly running: readonly string[];
  /** The cluster's store. */
  readonly stored: ImageList['items'];
  /** Ask the registries again, even about tags that are running. */
  readonly pull: boolean;
  /** A node can report the digest of an image that only the nodes can pull. */
  readonly nodesCanPin?: boolean;
  /** Null if the user's Docker lacks the image. */
  local(image: string): Promise<Pick<LocalImage, 'isFromRegistry' | 'taggedAtMs'> | null>;
  registryDigest(image: string): Promise<string>;
  /** Copies the image from the user's Docker to the store, and returns its digest there. */
  push(image: string): Promise<string>;
  warn(text: string): void;
}

export interface LocalImage {
  readonly id: string;
  readonly config: ImageConfig;
  /** As `NAME@DIGEST`. */
  readonly digests: readonly string[];
  readonly isFromRegistry: boolean;
  readonly taggedAtMs: number;
}

export const imageNameOf = ({ name, services }: Project, service: string): string =>
  services[service]?.image ?? `${name}-${service}`.toLowerCase();

/** A colleague may read only the namespace's list, and release 0.4.0 has only the shared one. */
export async function storedImagesFor(client: Client, namespace: string): Promise<ImageList['items']> {
  const lists = [imagesPath(namespace), imagesPath()].map((path) =>
    client.request<ImageList>('GET', path).catch(() => ({ items: [] })),
  );
  return (await Promise.all(lists)).flatMap(({ items }) => items);
}

export async function pinImages(
  client: Client,
  compose: Compose,
  project: Project,
  given: Omit<ImageSources, 'local' | 'registryDigest'> & { readonly build: boolean },
): Promise<ReadonlyMap<string, string>> {
  const services = Object.entries(project.services);
  const built = services.filter(([, { build }]) => build !== undefined).map(([name]) => name);
  if (built.length > 0 && given.build)
    await compose.build(built, { platform: await foreignPlatform(client), pull: given.pull });
  const sources = { ...given, local: inspectLocal, registryDigest: compose.digestOf };
  const pinned = new Map<string, string>();
  // Built ones go first, since another service may name the same image.
  for (const [name, service] of services.toSorted(
    ([a], [b]) => Number(built.includes(b)) - Number(built.includes(a)),
  )) {
    const image = imageNameOf(project, name);
    if (!pinned.has(image)) pinned.set(image, await pin(image, service, sources));
  }
  return pinned;
}

export async function pin(
  image: string,
  { build, pull_policy: policy }: ComposeService,
  sources: ImageSources,
): Promise<string> {
  const name = parseImageName(image),
    withDigest = (digest: string): string => `${image}@${digest}`;
  if (name === null || name.digest !== null || name.repository.startsWith('shoal.dev/')) return image;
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
  if (local?.isFromRegistry === false && !pull) return withDigest(await sources.push(image));
  // As in Compose, a tag that has moved in its registry restarts nothing until the user asks for it.
  const running = sources.running.find((each) => each.startsWith(withDigest('')));
  if (running === undefined && !pull && sources.running.includes(image)) return image;
  const wasPushed = sources.stored.some(({ digest }) => withDigest(digest) === running);
  if (running !== undefined && !wasPushed && !pull) return running;
  try {
    return withDigest(await sources.registryDigest(image));
  } catch (error) {
    if (local !== null && (running === undefined || wasPushed)) return withDigest(await sources.push(image));
    // Without a digest, a node is asked for it.
    if (running === undefined || sources.nodesCanPin) return image;
    sources.warn(`can't get the digest of ${image}, so it stays as it is: ${(error as Error).message}`);
    return running;
  }
}

export async function inspectLocal(image: string): Promise<LocalImage | null> {
  const found = await succeed(['docker', 'image', 'inspect', '--', image]).catch(() => null);
  if (found === null) return null;
  const [facts] = JSON.parse(found.output) as unknown[];
  const repository = parseImageName(image)?.repository,
    digests = listAt(facts, 'RepoDigests').map(String);
  return {
    id: textAt(facts, 'Id'),
    config: imageConfigOf(at(facts, 'Config')),
    digests,
    isFromRegistry: digests.some((each) => parseImageName(each)?.repository === repository),
    taggedAtMs: Date.parse(textAt(facts, 'Metadata.LastTagTime')) || 0,
  };
}

/** The platform of all nodes, if it isn't this computer's. */
async function foreignPlatform(client: Client): Promise<string | undefined> {
  const nodes = (await listIfAllowed<Node>(client, nodeKind)) ?? [];
  const [only, other] = new Set(nodes.map(({ status }) => status?.nodeInfo?.['architecture']).filter(Boolean));
  return only !== undefined && other === undefined && only !== process.arch.replace('x64', 'amd64')
    ? `linux/${only}`
    : undefined;
}
