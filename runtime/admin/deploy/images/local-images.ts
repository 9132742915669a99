// The images in the user's Docker.

import { at, fieldsOf, listAt, textAt } from '../../../../cluster/objects/fields.ts';
import { imageConfigOf } from '../../../../cluster/objects/records/images/image-config.ts';
import type { ImageConfig } from '../../../../cluster/objects/records/images/image-config.ts';
import { parseImageName } from '../../../../cluster/objects/records/images/image-name.ts';
import { succeed } from '../succeed.ts';
import { tagTimeMs } from './tag-times.ts';

export interface LocalImage {
  readonly id: string;
  readonly config: ImageConfig;
  /** Those that it has in the repository that was asked about. */
  readonly digests: readonly string[];
  /** Undefined on the containerd image store, where a local build has a digest too. */
  readonly isFromRegistry: boolean | undefined;
  readonly baseLayer?: unknown;
  readonly taggedAtMs: number;
  /** The project for which Compose built it. */
  readonly builtFor?: unknown;
}

const registryMsMax = 30_000;

/** With `id`, describes that image, which may have lost the tag. */
export async function inspectLocal(image: string, id = image): Promise<LocalImage | null> {
  const found = await succeed(['docker', 'image', 'inspect', '--', id]).catch(() => null);
  return found && localImageOf(image, (JSON.parse(found.output) as unknown[])[0]);
}

export function localImageOf(image: string, facts: unknown): LocalImage {
  const id = textAt(facts, 'Id');
  const listed = listAt(facts, 'RepoDigests')
    .map((each) => parseImageName(String(each)))
    .flatMap((each) => (each?.repository === parseImageName(image)?.repository && each?.digest) || []);
  const isInContainerd = listed.includes(id) || textAt(facts, 'Descriptor.digest') === id;
  return {
    id,
    config: imageConfigOf(at(facts, 'Config')),
    digests: isInContainerd ? [id] : listed,
    isFromRegistry: isInContainerd ? undefined : listed.length > 0,
    baseLayer: listAt(facts, 'RootFS.Layers')[0],
    taggedAtMs: tagTimeMs(facts),
    builtFor: fieldsOf(at(facts, 'Config.Labels'))['com.docker.compose.project'],
  };
}

/** `TAG@DIGEST` without the tag. */
const byDigest = (pinned: string): string => pinned.replace(/:[^/:@]*@/, '@');

/** Asks by pulling an image that Docker already has. Undefined if the registry doesn't say. */
export const isInRegistry = (pinned: string): Promise<boolean | undefined> =>
  succeed(['docker', 'pull', '--quiet', byDigest(pinned)], { timeoutMs: registryMsMax }).then(
    () => true,
    (error: Error) => (/: not found$|manifest unknown/.test(error.message) ? false : undefined),
  );

/** Gives `TAG@DIGEST` a tag in the user's Docker, pulling it with the user's credentials if need be. */
export async function tagLocally(pinned: string, tag: string): Promise<void> {
  if ((await inspectLocal(byDigest(pinned))) === null) await succeed(['docker', 'pull', '--quiet', byDigest(pinned)]);
  await succeed(['docker', 'tag', byDigest(pinned), tag]);
}

/** Calls `use` with a name that `TAG@DIGEST` has in the user's Docker. Undefined if Docker can't get the image. */
export async function withLocalCopy<T>(pinned: string, use: (name: string) => Promise<T>): Promise<T | undefined> {
  const [name = '', digest = ''] = pinned.split('@');
  if ((await inspectLocal(name))?.digests.includes(digest)) return use(name);
  const temporary = byDigest(pinned).replace(/@.*/, `:shoal-${digest.slice(-12)}`);
  if (
    digest === '' ||
    !(await tagLocally(pinned, temporary).then(
      () => true,
      () => false,
    ))
  )
    return undefined;
  return use(temporary).finally(() =>
    succeed(['docker', 'image', 'rm', '--no-prune', temporary]).catch(() => undefined),
  );
}
