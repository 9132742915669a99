// Gives each service an image that the nodes can get, pinned by its digest, with its configuration.

import { levelSupports } from '../../../cluster/features.ts';
import { textAt } from '../../../cluster/objects/fields.ts';
import type { Client } from '../../../sdk/client.ts';
import { afterPull, merged, repositoryOf } from './choices.ts';
import type { Choices } from './choices.ts';
import { withAllProfiles } from './compose.ts';
import { lastDeployed, readHistory } from './history.ts';
import { createImageReader } from './image-configs.ts';
import type { ImageReader, ReadImage } from './image-configs.ts';
import { foreignPlatform, hasMovingTag, imageNameOf, knownImagesOf, pin, storedImagesFor } from './images.ts';
import { workloadsIn } from './installed.ts';
import { inspectLocal, isInRegistry, withLocalCopy } from './local-images.ts';
import { refuse } from './request.ts';
import type { Request } from './request.ts';
import type { ClusterFacts } from './surroundings.ts';
import { objectName } from './translate/context.ts';
import { containerIn, imageIn, notesOf, viewsOf } from './translate/deployed.ts';
import type { Project } from './translate/project.ts';
import { accountsNeeded } from './translate/security.ts';
import type { Plan } from './translate/translate.ts';
import { runsIn } from './translate/workload.ts';

export interface ResolvedImages {
  /** By service. */
  readonly images: ReadonlyMap<string, ReadImage>;
  readonly readImage: ImageReader;
  /** To remember once the deployment begins. */
  readonly choices: Choices;
  readonly warnings: readonly string[];
}

/** Stands for the digest of an image that a dry run doesn't push. */
const unknownDigest = `sha256:${'0'.repeat(64)}`;

/** `draft` says where each service may run. */
export async function resolveImages(
  client: Client,
  request: Request,
  facts: ClusterFacts,
  draft: Plan,
): Promise<ResolvedImages> {
  const { compose, project, namespace, services, readAccounts, pull = false, timeoutMs, step } = request;
  const isReal = request.push !== undefined,
    nodesCanPin = levelSupports(facts.level, 'compose-pods');
  const stored = await storedImagesFor(client, namespace),
    live = workloadsIn(facts.installed).flatMap(viewsOf);
  const isStored = (digest?: string): boolean =>
    stored.some((each) => each.digest === digest && each.copies.length > 0);
  // The store drops a pushed image once no workload names it.
  const earlier = lastDeployed(await readHistory(client, namespace))
    .flatMap(({ workload }) => viewsOf(workload))
    .filter((each) => notesOf(each)?.config?.id === undefined || isStored(imageIn(each).split('@')[1]));
  const remembered = merged(facts.choices, request.choices ?? {}),
    knownTo = (name: string): string[] => knownImagesOf(objectName(name), remembered, [...live, ...earlier]);
  const readImage = createImageReader(client, facts, { pull, mustPull: isReal, timeoutMs, step });
  const warnings = new Set<string>(),
    refusals: string[] = [],
    pushed = new Map<string, ReadImage>();
  let choices: Choices = {};

  /** `source` is the name that `tag` has in the user's Docker. Returns the digest. */
  const push = once(async (source: string, tag: string = source): Promise<string> => {
    const local = await inspectLocal(source);
    // An administrator's push and a colleague's give one image two digests, which is no reason for a restart.
    const running = imageIn(live.find((each) => local !== null && notesOf(each)?.config?.id === local.id)).split(
      '@',
    )[1];
    const digest = (isStored(running) ? running : ((await request.push?.(source)) ?? running)) ?? unknownDigest;
    const { platforms = [] } = (await storedImagesFor(client, namespace)).find((each) => each.digest === digest) ?? {};
    const [architecture, other] = new Set(platforms.flatMap((each) => /^linux\/(amd64|arm64)/.exec(each)?.[1] ?? []));
    const image = `${tag}@${digest}`;
    pushed.set(
      image,
      local === null
        ? { image, problem: 'it has not been built yet' }
        : { image, config: { ...local.config, id: local.id, architecture: other ? undefined : architecture } },
    );
    return digest;
  });
  const pushInstead = once((pinned: string) =>
    withLocalCopy(pinned, async (source) => {
      const [tag = ''] = pinned.split('@');
      step(`no node could pull ${tag}, so it is copied from this computer`);
      return pushed.get(`${tag}@${await push(source, tag)}`);
    }),
  );
  const sources = {
    stored,
    pull,
    nodesCanPin,
    push,
    superseded: remembered.superseded,
    local: once((image: string) => inspectLocal(image)),
    isInRegistry: once(isInRegistry),
    registryDigest: once(compose.digestOf),
    warn: (text: string) => void warnings.add(text),
  };

  /** Whether a service that isn't being deployed has this tag, and no image of its own for it yet. */
  function isWaitingFor(tag: string, name: string, all: Project): boolean {
    const workloads = [...live, ...earlier].filter((each) => textAt(containerIn(each), 'name') === objectName(name));
    const own = [remembered.images?.[objectName(name)] ?? '', ...workloads.map(imageIn)];
    return (
      all.services[name]?.image === tag && !services.includes(name) && !own.some((each) => each.startsWith(`${tag}@`))
    );
  }

  async function read(name: string, image: string): Promise<ReadImage> {
    const service = project.services[name] ?? {},
      key = `services.${name}.image`;
    const workload = draft.units.find((unit) => runsIn(unit, objectName(name)))?.workload;
    if (workload === undefined) return { image };
    let found = pushed.get(image) ?? (await readImage(image, workload));
    // A registry that is down doesn't stop a deployment that keeps the image.
    const isNew = isReal && nodesCanPin && !live.some((each) => imageIn(each) === image);
    if (!pushed.has(image) && found.image.includes('@') && hasMovingTag(imageNameOf(project, name))) {
      const [all, local] = [await withAllProfiles(compose, project), await sources.local(imageNameOf(project, name))];
      if (pull || service.pull_policy === 'always')
        choices = merged(choices, afterPull(all.services, found.image, local?.id));
      else if (isNew && !isStored(found.image.split('@')[1])) {
        // No workload will record it for these, and in Docker the tag would keep this meaning for them.
        const idle = Object.keys(all.services).filter((each) =>
          each === name ? name === request.oneOff : isWaitingFor(imageNameOf(project, name), each, all),
        );
        choices = merged(choices, { images: Object.fromEntries(idle.map((each) => [objectName(each), found.image])) });
      }
    }
    if (found.problem !== undefined && isNew) found = (await pushInstead(image)) ?? found;
    if (found.problem !== undefined && isNew) refusals.push(`${key}: ${found.problem}`);
    else if (found.problem !== undefined)
      warnings.add(`${key}: its volumes and health check are not checked: ${found.problem}`);
    else if (buildable.includes(name) && !isReal)
      warnings.add(`services.${name}.build: a dry run builds nothing, so this plan is for the last build`);
    else if (found.config !== undefined && !found.image.includes('@'))
      warnings.add(`${key}: it has no digest, so a rollback may not bring it back`);

    const wanted = accountsNeeded(service, found.config?.user);
    if (
      found.config === undefined ||
      wanted.length === 0 ||
      !readAccounts ||
      !nodesCanPin ||
      image.endsWith(unknownDigest)
    )
      return found;
    const accounts =
      live
        .map((each) => (imageIn(each) === found.image && notesOf(each)?.config?.accounts) || {})
        .find((noted) => wanted.every((each) => each in noted)) ??
      (await readAccounts(facts.trialNamespace, { ...found, workload }, wanted).catch((error: Error) => {
        if (isReal) refusals.push(`${key}: can't read its users: ${error.message}`);
        else warnings.add(`${key}: its users are not checked: ${error.message}`);
      }));
    return accounts ? { ...found, config: { ...found.config, accounts } } : found;
  }

  /** Many applications' files have `build` for their developers, and everyone else runs the published image. */
  async function isPublished(name: string): Promise<boolean> {
    const image = imageNameOf(project, name);
    if (!remembered.published?.[repositoryOf(image)]) return false;
    if (request.build === 'always' || project.services[name]?.pull_policy === 'build') return false;
    if (knownTo(name).some((each) => each.startsWith(`${image}@`))) return true;
    return sources.registryDigest(image).then(Boolean, () => false);
  }

  const buildable: string[] = [];
  for (const name of services.filter((each) => project.services[each]?.build !== undefined)) {
    if (await isPublished(name))
      warnings.add(
        `services.${name}.build: not built, since its image was pulled; \`shoal compose up --build\` builds it`,
      );
    else buildable.push(name);
  }
  const built = await buildImages(client, { ...request, services: buildable }, knownTo),
    pinned = new Map<string, string>();
  for (const image of built) choices = merged(choices, { published: { [repositoryOf(image)]: undefined } });
  for (const name of services) {
    const image = imageNameOf(project, name),
      { build: _own, ...service } = project.services[name] ?? {};
    pinned.set(
      name,
      await pin(image, built.has(image) ? { build: {} } : service, { ...sources, running: knownTo(name) }),
    );
  }
  const images = await Promise.all([...pinned].map(async ([name, image]) => [name, await read(name, image)] as const));
  refuse(refusals);
  return { images: new Map(images), readImage, choices, warnings: [...warnings] };
}

/** Returns the names of the images that come from a build on this computer. A service without `build` may use one too. */
async function buildImages(
  client: Client,
  request: Request,
  knownTo: (service: string) => string[],
): Promise<Set<string>> {
  const { compose, project, services, build = true, pull = false } = request;
  const images = new Set<string>(),
    due: string[] = [],
    buildsAll = build === true || build === 'always';
  for (const name of services) {
    const image = imageNameOf(project, name),
      isMissing = !buildsAll && (await inspectLocal(image)) === null;
    if (isMissing && knownTo(name).some((each) => each.startsWith(`${image}@`))) continue;
    images.add(image);
    if (buildsAll || (build === 'missing' && isMissing)) due.push(name);
  }
  if (due.length > 0 && request.push !== undefined)
    await compose.build(due, { platform: await foreignPlatform(client), pull });
  return images;
}

/** Services that share an image share the answers about it. */
function once<Rest extends unknown[], T>(
  ask: (image: string, ...rest: Rest) => T,
): (image: string, ...rest: Rest) => T {
  const answers = new Map<string, T>();
  return (image, ...rest) => (answers.has(image) ? answers : answers.set(image, ask(image, ...rest))).get(image) as T;
}
