// Turns a project into the objects to write: pins and reads its images, translates it, and has the cluster check that.

import { withAt } from '../../../cluster/objects/fields.ts';
import { ApiError } from '../../../sdk/client.ts';
import type { Client } from '../../../sdk/client.ts';
import type { Compose } from './compose.ts';
import { lastDeployed, readHistory } from './history.ts';
import { createImageReader } from './image-configs.ts';
import type { ImageReader, ReadImage } from './image-configs.ts';
import { imageNameOf, inspectLocal, pinImages, storedImagesFor } from './images.ts';
import { findIn, workloadsIn, wouldRestart } from './installed.ts';
import { preflight } from './preflight.ts';
import { settleClass } from './storage-class.ts';
import type { ClassChoice } from './storage-class.ts';
import { askCluster, surroundingsOf } from './surroundings.ts';
import type { ClusterFacts } from './surroundings.ts';
import { objectName } from './translate/context.ts';
import type { Surroundings } from './translate/context.ts';
import { claimsNamedBy, imageIn, notesOf } from './translate/deployed.ts';
import type { Project } from './translate/project.ts';
import { translate } from './translate/translate.ts';
import type { Plan, Translation } from './translate/translate.ts';

export interface Request {
  readonly compose: Compose;
  readonly project: Project;
  readonly namespace: string;
  /** The services to deploy, as the file spells them. */
  readonly services: readonly string[];
  /** Copies an image to the cluster's store. Without it, nothing is built or pushed, as in a dry run. */
  readonly push?: ((image: string) => Promise<string>) | undefined;
  readonly build?: boolean;
  readonly pull?: boolean;
  /** Renew also the pods that release 0.4.0 made. */
  readonly recreate?: boolean;
  readonly asVolume?: (path: string) => boolean;
  readonly timeoutMs: number;
  step(text: string): void;
}

export interface Prepared {
  readonly facts: ClusterFacts;
  readonly choice: ClassChoice;
  /** Only the services that were asked for. */
  readonly plan: Plan;
  readonly whole: Plan;
  readonly warnings: readonly string[];
  readonly readImage: ImageReader;
}

export function refuse(refusals: readonly string[]): void {
  if (refusals.length > 0)
    throw new Error(["this can't be deployed, and nothing was changed:", ...refusals].join('\n  '));
}

/** A translation that hasn't seen the images. */
interface Draft extends Translation {
  readonly facts: ClusterFacts;
  readonly surroundings: Surroundings;
}

async function draftOf(
  client: Client,
  { compose, project, namespace, asVolume = () => false }: Request,
): Promise<Draft> {
  const facts = await askCluster(client, namespace),
    surroundings = { ...(await surroundingsOf(compose, project, facts)), asVolume };
  return { facts, surroundings, ...translate({ ...project, name: namespace }, { ...surroundings, isDraft: true }) };
}

/** Refuses what can be refused before any image is built or pulled. It changes nothing. */
export async function checkDraft(client: Client, request: Request): Promise<Draft> {
  const draft = await draftOf(client, request);
  refuse(draft.refusals.filter((finding) => concerns(request, finding)));
  refuse(await preflight(client, partOf(draft.plan, request.services), draft.facts.installed));
  return draft;
}

const concerns = ({ services }: Request, finding: string): boolean =>
  !finding.startsWith('services.') ||
  services
    .flatMap((name) => [name, objectName(name)])
    .some((name) => ['.', ':'].some((end) => finding.startsWith(`services.${name}${end}`)));

/** The surroundings with the images' digests and configurations. Without `request.push`, it refuses nothing. */
export async function lookAround(
  client: Client,
  request: Request,
  given?: Draft,
): Promise<Pick<Prepared, 'facts' | 'readImage' | 'warnings'> & { surroundings: Surroundings }> {
  const draft = given ?? (await draftOf(client, request)),
    warnings: string[] = [];
  const { images, readImage } = await resolveImages(client, request, draft, warnings);
  const live = (service: string): unknown =>
    draft.surroundings.workloads?.find(({ metadata }) => metadata.name === objectName(service));
  const surroundings: Surroundings = {
    ...draft.surroundings,
    imageOf: (service) => images.get(service)?.image ?? draft.surroundings.imageOf(service),
    configOf: (service) => {
      const found = images.get(service);
      return found === undefined || found.problem !== undefined ? notesOf(live(service))?.config : found.config;
    },
    isDraft: request.push === undefined && [...images.values()].some(({ problem }) => problem !== undefined),
  };
  return { facts: draft.facts, surroundings, readImage, warnings };
}

export async function prepare(client: Client, request: Request): Promise<Prepared> {
  const { facts, surroundings, readImage, warnings } = await lookAround(
    client,
    request,
    await checkDraft(client, request),
  );
  const project = { ...request.project, name: request.namespace },
    isReal = request.push !== undefined;
  const isNewClaimNeeded = translate(project, surroundings).plan.claims.some(
    (claim) => !findIn(facts.installed, claim),
  );
  const mustAsk = isReal && facts.choice.isTentative === true && isNewClaimNeeded;
  const choice = mustAsk ? await settleClass(client, request.namespace) : facts.choice;
  const settled = { ...surroundings, className: choice.className };
  const translation = translate(project, settled),
    isAsked = (finding: string): boolean => concerns(request, finding);
  refuse(translation.refusals.filter(isAsked));
  const whole = request.recreate
    ? translation.plan
    : await keepingOldPods(client, project, settled, translation.plan, facts);
  const plan = partOf(whole, request.services);
  refuse(await preflight(client, plan, facts.installed));
  return { facts, choice, plan, whole, readImage, warnings: [...translation.warnings.filter(isAsked), ...warnings] };
}

/** Stands for the digest of an image that a dry run doesn't push. */
const unknownDigest = `sha256:${'0'.repeat(64)}`;

async function resolveImages(
  client: Client,
  request: Request,
  { facts, plan }: Draft,
  warnings: string[],
): Promise<{ images: ReadonlyMap<string, ReadImage>; readImage: ImageReader }> {
  const { compose, namespace, services, push, pull = false, timeoutMs, step } = request;
  const live = workloadsIn(facts.installed),
    pushed = new Set<string>();
  const current = lastDeployed(await readHistory(client, namespace));
  async function digestIfPushed(image: string): Promise<string> {
    const id = (await inspectLocal(image))?.id,
      same = live.find((each) => id !== undefined && notesOf(each)?.config?.id === id);
    return imageIn(same).split('@')[1] ?? unknownDigest;
  }
  const asked = Object.entries(request.project.services).filter(([name]) => services.includes(name));
  const project = { ...request.project, services: Object.fromEntries(asked) };
  const stored = await storedImagesFor(client, namespace);
  const pinned = await pinImages(client, compose, project, {
    stored,
    running: [...live, ...current.map(({ workload }) => workload)].map(imageIn),
    pull,
    build: push !== undefined && request.build !== false,
    nodesCanPin: facts.hasComposeFeatures,
    async push(image) {
      // An administrator's push and a colleague's give one image two digests, which is no reason for a restart.
      const running = await digestIfPushed(image),
        sent = (await push?.(image)) ?? running;
      const digest = stored.some((each) => each.digest === running && each.copies.length > 0) ? running : sent;
      pushed.add(`${image}@${digest}`);
      return digest;
    },
    warn: (text) => warnings.push(text),
  });
  const readImage = createImageReader(client, facts, { pushed, pull, retry: push !== undefined, timeoutMs, step });
  const refusals: string[] = [];
  const images = await Promise.all(
    asked.map(async ([name, service]): Promise<[string, ReadImage]> => {
      const image = pinned.get(imageNameOf(project, name)) ?? '',
        unit = plan.units.find((each) => each.name === objectName(name));
      const found = unit === undefined ? { image } : await readImage(image, unit.workload),
        key = `services.${name}.image`;
      // A registry that is down doesn't stop a deployment that keeps the image.
      const isNew = push !== undefined && facts.hasComposeFeatures && !live.some((each) => imageIn(each) === image);
      if (found.problem !== undefined && isNew) refusals.push(`${key}: ${found.problem}`);
      else if (found.problem !== undefined)
        warnings.push(`${key}: its volumes and health check are not checked: ${found.problem}`);
      else if (service.build !== undefined && push === undefined)
        warnings.push(`services.${name}.build: a dry run builds nothing, so this plan is for the last build`);
      else if (found.config !== undefined && !found.image.includes('@'))
        warnings.push(`${key}: it has no digest, so a rollback may not bring it back`);
      return [name, found];
    }),
  );
  refuse(refusals);
  return { images: new Map(images), readImage };
}

/** A service of release 0.4.0 keeps its pods until its part of the file changes. Their containers may hold data. */
async function keepingOldPods(
  client: Client,
  project: Project,
  surroundings: Surroundings,
  plan: Plan,
  { installed }: ClusterFacts,
): Promise<Plan> {
  const asBefore = { ...surroundings, configOf: () => undefined, hasComposeFeatures: false, dropsUnnamedVolumes: true };
  let { units } = plan;
  for (const { name, workload: old } of translate(project, asBefore).plan.units) {
    const live = old.kind === 'Deployment' ? findIn(workloadsIn(installed), old) : undefined;
    if (live === undefined || notesOf(live) !== undefined || (await wouldRestart(client, old, live).catch(isInvalid)))
      continue;
    const workload = withAt(old, 'metadata.annotations', {});
    units = units.flatMap((unit) => {
      if (unit.name !== name) return unit;
      return unit.workload.metadata.name === name ? { ...unit, workload, seed: undefined } : [];
    });
  }
  return withUnits(plan, units);
}

/** A template that the cluster refuses is not the one that runs. Any other error says nothing about it. */
function isInvalid(error: unknown): true {
  if (error instanceof ApiError && [400, 422].includes(error.code)) return true;
  throw error;
}

export const partOf = (plan: Plan, services: readonly string[]): Plan =>
  withUnits(
    plan,
    plan.units.filter(({ name }) => services.some((service) => objectName(service) === name)),
  );

function withUnits(plan: Plan, units: Plan['units']): Plan {
  const named = units.flatMap(({ workload }) => claimsNamedBy(workload));
  return { ...plan, units, claims: plan.claims.filter(({ metadata }) => named.includes(metadata.name)) };
}
