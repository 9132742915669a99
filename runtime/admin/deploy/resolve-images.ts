// Resolves each service's image to a digest that the nodes can pull, and reads the image's configuration. The steps are
// to build, pin and inspect. This file does the I/O, while `image-decisions.ts` and `images.ts` in `images/` decide.

import { messageOf } from '../../../cluster/error-message.ts';
import { textAt } from '../../../cluster/objects/fields.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import type { Client } from '../../../sdk/client.ts';
import { buildImages } from './images/build-images.ts';
import { nodesFor } from './images/build-platforms.ts';
import type { PlacementFacts } from './images/build-platforms.ts';
import { merged, repositoryOf } from './live/choices.ts';
import type { Choices } from './live/choices.ts';
import { withAllProfiles } from './compose/compose.ts';
import type { Draft } from './draft.ts';
import { deployedUnits } from './releases/releases.ts';
import { createImageReader } from './images/image-configs.ts';
import type { ImageReader, ReadImage } from './images/image-configs.ts';
import {
  architectureFindingOf,
  buildActionOf,
  buildsEverything,
  choicesForTag,
  digestOf,
  findingOf,
  hasTag,
  warning,
} from './images/image-decisions.ts';
import type { Finding, Shortfall } from './images/image-decisions.ts';
import { createImagePusher, hasCopy, unknownDigest } from './images/image-pusher.ts';
import type { ImagePusher } from './images/image-pusher.ts';
import { hasMovingTag, knownImagesOf, pin } from './images/images.ts';
import type { ImageSources } from './images/images.ts';
import { workloadsIn } from './live/installed.ts';
import { inspectLocal, isInRegistry } from './images/local-images.ts';
import { hasOneOff } from './releases/migrations.ts';
import { once } from './images/once.ts';
import { refuse } from './request.ts';
import type { Request } from './request.ts';
import type { ClusterFacts } from './surroundings.ts';
import { objectName } from './translate/context.ts';
import type { Manifest } from './translate/context.ts';
import { containerIn, imageIn, notesOf, viewsOf } from './translate/deployed.ts';
import { imageNameOf } from './translate/project.ts';
import { accountsNeeded } from './translate/security.ts';
import { runsIn } from './translate/workload.ts';

export interface ResolvedImages {
  /** By service. */
  readonly images: ReadonlyMap<string, ReadImage>;
  readonly readImage: ImageReader;
  /** To remember once the deployment begins. */
  readonly choices: Choices;
  readonly warnings: readonly string[];
}

/** The state shared by the steps that resolve a project's images. Steps add to its last three fields. */
interface Resolution {
  readonly request: Request;
  readonly facts: ClusterFacts;
  readonly placement: PlacementFacts;
  readonly isDryRun: boolean;
  /** A workload for each service that is in the cluster. */
  readonly live: readonly KubeObject[];
  /** The workloads in `live` that weren't rolled back, followed by those of the last deployment. */
  readonly recorded: readonly unknown[];
  readonly remembered: Choices;
  readonly sources: Omit<ImageSources, 'running'>;
  readonly pusher: ImagePusher;
  readonly readImage: ImageReader;
  isStored(digest: string): boolean;
  readonly choices: Choices[];
  readonly findings: Finding[];
  /** By tag. */
  readonly shortfalls: Map<string, Shortfall>;
}

/** A service whose image is about to be read. */
interface PinnedService {
  readonly name: string;
  readonly image: string;
  /** The service's workload in the draft plan, if it has one. */
  readonly workload: Manifest | undefined;
  readonly isBuildable: boolean;
}

export async function resolveImages(client: Client, request: Request, draft: Draft): Promise<ResolvedImages> {
  const resolution = begin(client, request, draft);
  const buildable = await buildableServices(resolution);
  const builtTags = await buildWhatIsDue(resolution, buildable);
  await resolution.pusher.pushTogether([...builtTags].filter(hasMovingTag));

  const services: PinnedService[] = [];
  for (const name of request.services) {
    const image = await pinImage(resolution, name, builtTags);
    const workload = draft.plan.units.find((unit) => runsIn(unit, objectName(name)))?.workload;
    services.push({ name, image, workload, isBuildable: buildable.includes(name) });
  }
  const images = await Promise.all(
    services.map(async (service) => [service.name, await read(resolution, service)] as const),
  );

  const { refusal: refusals = [], warning: warnings = [] } = Object.groupBy(
    resolution.findings,
    ({ severity }) => severity,
  );
  refuse(refusals.map(({ text }) => text));
  return {
    images: new Map(images),
    readImage: resolution.readImage,
    choices: resolution.choices.reduce(merged, {}),
    warnings: [...new Set(warnings.map(({ text }) => text))],
  };
}

/** Builds the images of the request's services as a deployment would, with further options for Compose. */
export async function buildOnly(
  client: Client,
  request: Request,
  draft: Draft,
  options: readonly string[],
): Promise<void> {
  await runBuilds(begin(client, request, draft), request.services, options);
}

function begin(client: Client, request: Request, { facts, plan, releases, storedImages: stored }: Draft): Resolution {
  const { compose, pull = false, timeoutMs, step } = request;
  const isDryRun = request.push === undefined;
  const isStored = (digest: string): boolean => hasCopy(stored, digest);

  const live = workloadsIn(facts.installed).flatMap(viewsOf);
  const deployed = deployedUnits(releases);
  const earlier = deployed.flatMap(({ workload }) => viewsOf(workload));
  // Detects a workload whose pushed image has been deleted from the store, which happens once no workload uses it.
  const isDropped = (workload: Manifest): boolean =>
    notesOf(workload)?.config?.id !== undefined && !isStored(digestOf(imageIn(workload)));
  // A rollback leaves the newer one-off in place. With its image, the next deployment would run that migration again.
  const isRolledBack = (workload: KubeObject): boolean =>
    workload.kind === 'Job' && releases.operation === undefined && !hasOneOff(deployed, workload);
  const valid = workloadsIn(facts.installed).filter((workload) => !isRolledBack(workload));
  const recorded = [...valid.flatMap(viewsOf), ...earlier.filter((workload) => !isDropped(workload))];

  const remembered = merged(facts.choices, request.choices ?? {});
  const pusher = createImagePusher(client, request, live, stored);
  const readImage = createImageReader(client, facts, { pull, mustPull: !isDryRun, timeoutMs, step });
  const findings: Finding[] = [];
  const sources = {
    stored,
    pull,
    push: pusher.push,
    superseded: remembered.superseded,
    local: once((image: string) => inspectLocal(image)),
    isInRegistry: once(isInRegistry),
    registryDigest: once(compose.digestOf),
    warn: (text: string) => void findings.push(warning(text)),
  };
  return {
    request,
    facts,
    placement: { ...facts, units: plan.units },
    isDryRun,
    live,
    recorded,
    remembered,
    sources,
    pusher,
    readImage,
    isStored,
    choices: [],
    findings,
    shortfalls: new Map(),
  };
}

const knownImages = ({ remembered, recorded }: Resolution, service: string): string[] =>
  knownImagesOf(objectName(service), remembered, recorded);

/** Whether the cluster knows a digest for the service's tag. */
function knowsTag(resolution: Resolution, service: string): boolean {
  const tag = imageNameOf(resolution.request.project, service);
  return knownImages(resolution, service).some((image) => hasTag(image, tag));
}

async function buildableServices(resolution: Resolution): Promise<string[]> {
  const { services, project } = resolution.request;
  const buildable: string[] = [];
  for (const name of services) {
    if (project.services[name]?.build === undefined) continue;
    if (await usesPublishedImage(resolution, name)) {
      const text = `services.${name}.build: not built, since its image was pulled; \`shoal compose up --build\` builds it`;
      resolution.findings.push(warning(text));
    } else buildable.push(name);
  }
  return buildable;
}

/**
 * Whether to pull the service's published image instead of building it. Many compose files have a `build` key only for
 * the application's developers.
 */
async function usesPublishedImage(resolution: Resolution, service: string): Promise<boolean> {
  const { request, remembered, sources } = resolution;
  const tag = imageNameOf(request.project, service);
  const wasPulled = remembered.published?.[repositoryOf(tag)] === true;
  const mustBuild = request.build === 'always' || request.project.services[service]?.pull_policy === 'build';
  if (!wasPulled || mustBuild) return false;
  if (knowsTag(resolution, service)) return true;
  return sources.registryDigest(tag).then(Boolean, () => false);
}

/**
 * Builds the images that need it, and returns the tags to push from this computer. A service without a `build` key may
 * use such a tag too.
 */
async function buildWhatIsDue(resolution: Resolution, services: readonly string[]): Promise<Set<string>> {
  const { project, build = true } = resolution.request;
  const tags = new Set<string>();
  const due: string[] = [];
  for (const name of services) {
    const tag = imageNameOf(project, name);
    // Skip the query to Docker if every image is built anyway.
    const isLocal = !buildsEverything(build) && (await inspectLocal(tag)) !== null;
    const action = buildActionOf({ build, isLocal, isKnown: knowsTag(resolution, name) });
    if (action !== 'keep') tags.add(tag);
    if (action === 'build') due.push(name);
  }
  if (due.length > 0 && !resolution.isDryRun)
    await runBuilds(resolution, due, resolution.sources.pull ? ['--pull'] : []);
  for (const tag of tags) resolution.choices.push({ published: { [repositoryOf(tag)]: undefined } });
  return tags;
}

async function runBuilds(
  resolution: Resolution,
  services: readonly string[],
  options: readonly string[],
): Promise<void> {
  const { request, placement, recorded, sources } = resolution;
  const job = { request, options, placement, deployed: recorded, stored: sources.stored };
  for (const [tag, shortfall] of await buildImages(job, services)) resolution.shortfalls.set(tag, shortfall);
}

function pinImage(resolution: Resolution, name: string, builtTags: ReadonlySet<string>): Promise<string> {
  const { project } = resolution.request;
  const tag = imageNameOf(project, name);
  const { build: _build, ...withoutBuild } = project.services[name] ?? {};
  const service = builtTags.has(tag) ? { build: {} } : withoutBuild;
  return pin(tag, service, { ...resolution.sources, running: knownImages(resolution, name) });
}

async function read(resolution: Resolution, service: PinnedService): Promise<ReadImage> {
  const { isDryRun, live, pusher } = resolution;
  const { name, image, workload } = service;
  if (workload === undefined) return { image };
  const isRunning = live.some((each) => imageIn(each) === image);
  const isNew = !isDryRun && !isRunning;

  let found = pusher.pushed.get(image);
  if (found === undefined) {
    found = await resolution.readImage(image, workload);
    await rememberTag(resolution, name, found.image, isNew);
  }
  if (found.problem !== undefined && isNew) found = (await pusher.pushInstead(image)) ?? found;

  const finding = findingOf({ service: name, found, isNew, skipsBuild: isDryRun && service.isBuildable });
  if (finding !== null) resolution.findings.push(finding);
  checkArchitecture(resolution, name, found, isNew);
  const isUnpushed = image.endsWith(unknownDigest);
  return isUnpushed ? found : withAccounts(resolution, service, found);
}

function checkArchitecture(resolution: Resolution, service: string, { config }: ReadImage, isNew: boolean): void {
  if (config?.architecture === undefined) return;
  const finding = architectureFindingOf({
    service,
    architecture: config.architecture,
    nodes: nodesFor(service, resolution.placement),
    shortfall: resolution.shortfalls.get(imageNameOf(resolution.request.project, service)),
    isNew,
  });
  if (finding !== null) resolution.findings.push(finding);
}

async function rememberTag(resolution: Resolution, service: string, pinned: string, isNew: boolean): Promise<void> {
  const { request, sources, recorded, remembered } = resolution;
  const tag = imageNameOf(request.project, service);
  if (digestOf(pinned) === '' || !hasMovingTag(tag)) return;
  function ownImagesOf(name: string): string[] {
    const workloads = recorded.filter((each) => textAt(containerIn(each), 'name') === objectName(name));
    return [remembered.images?.[objectName(name)] ?? '', ...workloads.map(imageIn)];
  }
  const { services } = await withAllProfiles(request.compose, request.project);
  const local = await sources.local(tag);
  const isPulled = sources.pull || request.project.services[service]?.pull_policy === 'always';
  const isNewFromRegistry = isNew && !resolution.isStored(digestOf(pinned));
  resolution.choices.push(
    choicesForTag({
      service,
      tag,
      pinned,
      isPulled,
      isNewFromRegistry,
      localId: local?.id,
      services,
      request,
      ownImagesOf,
    }),
  );
}

/**
 * Adds the numeric IDs of the users and groups that the service names, from a running workload or else from the image.
 */
async function withAccounts(
  resolution: Resolution,
  { name, workload }: PinnedService,
  found: ReadImage,
): Promise<ReadImage> {
  const { request, facts, live } = resolution;
  const { config } = found;
  const wanted = accountsNeeded(request.project.services[name] ?? {}, config?.user);
  if (config === undefined || wanted.length === 0) return found;
  if (request.readAccounts === undefined) return found;

  const noted = live
    .filter((each) => imageIn(each) === found.image)
    .map((each) => notesOf(each)?.config?.accounts ?? {})
    .find((accounts) => wanted.every((account) => account in accounts));
  try {
    const accounts = noted ?? (await request.readAccounts(facts.trialNamespace, { ...found, workload }, wanted));
    return { ...found, config: { ...config, accounts } };
  } catch (error) {
    const key = `services.${name}.image`;
    if (resolution.isDryRun)
      resolution.findings.push(warning(`${key}: its users are not checked: ${messageOf(error)}`));
    else resolution.findings.push({ severity: 'refusal', text: `${key}: can't read its users: ${messageOf(error)}` });
    return found;
  }
}
