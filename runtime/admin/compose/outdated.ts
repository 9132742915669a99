// Compares the image that each service runs with the one that its tag names now. Only digests are fetched.

import { messageOf } from '../../../cluster/error-message.ts';
import { fullName, parseImageName } from '../../../cluster/objects/records/images/image-name.ts';
import type { ImageList } from '../../../cluster/protocol/image-store.ts';
import { hasMovingTag } from '../deploy/images/images.ts';
import { once } from '../deploy/images/once.ts';
import type { Project } from '../deploy/translate/project.ts';

export interface DeployedImage {
  readonly service: string;
  /** `TAG@DIGEST`, or only a tag if no digest was known. Undefined if the service isn't deployed. */
  readonly image: string | undefined;
}

export interface TagSources {
  readonly services: Project['services'];
  /** The cluster's image store. */
  readonly stored: ImageList['items'];
  registryDigest(tag: string): Promise<string>;
}

export interface ImageCheck {
  readonly service: string;
  /** The tag, or null if the service isn't deployed. */
  readonly image: string | null;
  /** `fixed`: no tag leads to a newer image, as for one that the project builds. */
  readonly state: 'current' | 'outdated' | 'fixed' | 'not-checked';
  readonly running: string | null;
  readonly newest: string | null;
  /** Why the image is `fixed` or `not-checked`. */
  readonly reason?: string;
}

/** Asks about one tag at a time, and about each only once, because registries limit their clients' requests. */
export async function checkImages(deployed: readonly DeployedImage[], sources: TagSources): Promise<ImageCheck[]> {
  const remembering = { ...sources, registryDigest: once(sources.registryDigest) };
  const checks: ImageCheck[] = [];
  for (const each of deployed) checks.push(await checkImage(each, remembering));
  return checks;
}

async function checkImage({ service, image }: DeployedImage, sources: TagSources): Promise<ImageCheck> {
  const [tag = null, running = null] = image?.split('@') ?? [];
  const without = (state: ImageCheck['state'], reason: string): ImageCheck => ({
    service,
    image: tag,
    state,
    running,
    newest: null,
    reason,
  });
  const against = (newest: string): ImageCheck => ({
    service,
    image: tag,
    state: newest === running ? 'current' : 'outdated',
    running,
    newest,
  });
  if (tag === null) return without('not-checked', 'it is not deployed');
  const { image: named = tag, pull_policy: policy } = sources.services[service] ?? {};
  if (!hasMovingTag(named)) return without('fixed', 'the file names one exact image');
  if (named !== tag) return without('not-checked', `the file now names ${named}, which is not deployed`);
  const wasPushed = sources.stored.some(({ digest }) => digest === running);
  if (wasPushed && isBuilt(sources.services, service, tag)) return without('fixed', 'the project builds it');
  if (running === null) return without('not-checked', 'it was deployed without a digest');
  const inStore = storedDigestOf(sources.stored, tag);
  if (inStore !== undefined) return against(inStore);
  if (policy === 'never' || policy === 'build') return without('fixed', `its pull_policy is ${policy}`);
  try {
    const newest = await sources.registryDigest(tag);
    // A push may repack an image, so different digests don't prove that it differs from the registry's.
    if (wasPushed && newest !== running) return without('not-checked', 'it was pushed, not pulled from a registry');
    return against(newest);
  } catch (error) {
    return without('not-checked', messageOf(error).replaceAll(/\s+/g, ' '));
  }
}

const isBuilt = (services: Project['services'], service: string, tag: string): boolean =>
  Object.entries(services).some(
    ([name, { build, image }]) => build !== undefined && (name === service || image === tag),
  );

/** A tag in the cluster's store hides the registry's tag of that name. */
function storedDigestOf(stored: ImageList['items'], tag: string): string | undefined {
  const name = parseImageName(tag);
  return stored.find(({ tags }) => name !== null && tags.some((each) => each.name === fullName(name)))?.digest;
}
