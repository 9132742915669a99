// Data moves with the images that wrote it. A tag may have moved since, and another release must not open it unasked.

import { textAt } from '../../../cluster/objects/fields.ts';
import { repositoryOf } from '../deploy/live/choices.ts';
import type { Choices } from '../deploy/live/choices.ts';
import { hasMovingTag } from '../deploy/images/images.ts';
import { inspectLocal, isInRegistry, tagLocally } from '../deploy/images/local-images.ts';
import { readReleases } from '../deploy/releases/release-store.ts';
import { deployedUnits } from '../deploy/releases/releases.ts';
import { objectName } from '../deploy/translate/context.ts';
import { containerIn, imageIn, notesOf, viewsOf } from '../deploy/translate/deployed.ts';
import type { DockerContainer } from './local-places.ts';
import { servicesOf } from './project.ts';
import type { LiveProject } from './project.ts';

const labelOf = ({ Config }: DockerContainer, key: string): string | undefined =>
  Config.Labels?.[`com.docker.compose.${key}`];

/** The images of Compose's containers, except for the services whose labels are in `except`. */
export async function imagesInCompose(
  { name: project, file }: LiveProject,
  containers: readonly DockerContainer[],
  except: readonly string[],
): Promise<Choices> {
  const images: Record<string, string> = {},
    published: Record<string, true> = {};
  for (const container of containers) {
    const service = objectName(labelOf(container, 'service') ?? ''),
      tag = container.Config.Image;
    if (labelOf(container, 'project') !== project || labelOf(container, 'oneoff') !== 'False') continue;
    const local = await inspectLocal(tag, container.Image),
      [digest] = local?.digests ?? [];
    if (digest === undefined || !hasMovingTag(tag) || except.includes(service)) continue;
    images[service] = `${tag}@${digest}`;
    const { build, image } = file?.services[labelOf(container, 'service') ?? ''] ?? {};
    if (
      build &&
      image &&
      local?.builtFor !== project &&
      (local?.isFromRegistry ?? (await isInRegistry(`${tag}@${digest}`)))
    )
      published[repositoryOf(tag)] = true;
  }
  return { images, published };
}

/** The services that are in the cluster, and those of the last deployment, which may be down. */
export async function deployedViews(project: LiveProject): Promise<[live: object[], recorded: object[]]> {
  const live = (await servicesOf(project)).flatMap(({ workloads }) => workloads),
    recorded = deployedUnits(await readReleases(project.client, project.namespace));
  return [live.flatMap(viewsOf), recorded.flatMap(({ workload }) => viewsOf(workload))];
}

const byTag = (views: readonly object[]): Map<string, object[]> =>
  Map.groupBy(
    views.filter((each) => imageIn(each).includes('@')),
    (each) => imageIn(each).replace(/@.*/, ''),
  );

/** Points the tags in the user's Docker at the images that the cluster ran. Returns what is left for the user to do. */
export async function bringImagesHome(
  project: LiveProject,
  containers: readonly DockerContainer[],
  done: (text: string) => void,
): Promise<string[]> {
  const active = Object.keys(project.file?.services ?? {}).map(objectName),
    [live, recorded] = await deployedViews(project);
  const problems: string[] = [];
  for (const [tag, all] of new Map([...byTag(recorded), ...byTag(live)])) {
    const inFile = all.filter((each) => active.includes(textAt(containerIn(each), 'name'))),
      users = inFile.length > 0 ? inFile : all;
    const [pinned = '', other] = new Set(users.map(imageIn)),
      pushedId = notesOf(users[0])?.config?.id,
      local = await inspectLocal(tag);
    const isSame = local !== null && (local.id === pushedId || local.digests.some((each) => pinned.endsWith(each)));
    if ((isSame && !other) || Object.values(project.file?.services ?? {}).some(({ image }) => image === pinned))
      continue;
    const stranger = containers.find((each) => each.Config.Image === tag && labelOf(each, 'project') !== project.name);
    const obstacle = other
      ? 'its services ran different builds'
      : pushedId
        ? 'it was copied from another build'
        : stranger
          ? `the container ${stranger.Name.slice(1)} uses that tag too`
          : await tagLocally(pinned, tag).then(
              () => done(`Your Docker's ${tag} is now the image that the cluster ran.`),
              (error: Error) => error.message,
            );
    if (obstacle)
      problems.push(
        `your Docker's ${tag} is not the cluster's ${pinned} (${obstacle}); make sure that Compose doesn't start an older release on this data`,
      );
  }
  return problems;
}
