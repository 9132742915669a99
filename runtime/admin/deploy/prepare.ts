// Turns a project into the objects to write: pins and reads its images, translates it, and has the cluster check that.

import type { Client } from '../../../sdk/client.ts';
import { remember } from './live/choices.ts';
import type { Choices } from './live/choices.ts';
import { withExternalsNoted } from './changes/externals.ts';
import { hostNetworkFindings } from './changes/host-network.ts';
import type { ImageReader } from './images/image-configs.ts';
import { draftOf } from './draft.ts';
import type { Draft } from './draft.ts';
import { findIn } from './live/installed.ts';
import { keepingPods } from './changes/kept-pods.ts';
import { preflight, tryPlan } from './preflight/preflight.ts';
import { balancersIn, portRefusals } from './changes/port-access.ts';
import { deployedUnits } from './releases/releases.ts';
import { refuse } from './request.ts';
import type { Request } from './request.ts';
import { resolveImages } from './resolve-images.ts';
import { choiceForClaims } from './preflight/storage-class.ts';
import type { ClassChoice } from './preflight/storage-class.ts';
import { askDeployFacts } from './surroundings.ts';
import type { ClusterFacts } from './surroundings.ts';
import { liveWorkloadOf, objectName } from './translate/context.ts';
import type { Manifest, Surroundings } from './translate/context.ts';
import { claimsNamedBy, notesOf } from './translate/deployed.ts';
import { accountsNeeded } from './translate/security.ts';
import { translate } from './translate/translate.ts';
import type { Plan, Translation } from './translate/translate.ts';
import { settledHooks } from './changes/hook-runs.ts';

export interface Prepared {
  readonly facts: ClusterFacts;
  readonly choice: ClassChoice;
  /** The plan for the services that were asked for. */
  readonly plan: Plan;
  /** The plan for all the project's services. */
  readonly whole: Plan;
  /** The plan's objects that need no write. */
  readonly unchanged: readonly Manifest[];
  readonly warnings: readonly string[];
  /** The key of the compose file that a warning is about, or '' if it is about an image. */
  readonly keyOf: Translation['keyOf'];
  readonly readImage: ImageReader;
  /** The decisions that this deployment has made. The cluster remembers them once it begins. */
  readonly choices: Choices;
}

/** Refuses what can be refused before any image is built or pulled. It changes nothing. */
export async function checkDraft(client: Client, request: Request): Promise<Draft> {
  const draft = await draftOf(client, request);
  refuse(draft.refusals.filter((finding) => concerns(request, draft.keyOf(finding))));
  const plan = askedPart(draft.plan, request);
  checkPorts(request, plan, draft);
  refuse(onHostNetwork(request, plan, draft).refusals);
  refuse(await preflight(client, plan, draft, { isDraft: true }));
  return draft;
}

/** The last release counts too, since `compose down` removes a service's objects. */
function checkPorts({ project }: Request, { units }: Plan, { facts, releases }: Draft): void {
  if (balancersIn(units.flatMap(({ network }) => network)).length === 0) return;
  const before = deployedUnits(releases).flatMap(({ network }) => network);
  refuse(portRefusals({ project, units, known: [...before, ...facts.installed], level: facts.level }));
}

const onHostNetwork = (request: Request, { units }: Plan, { facts, releases }: Draft) =>
  hostNetworkFindings(request, { units, before: deployedUnits(releases), facts });

/** Whether a finding about this key matters to the request: it is about the whole project, or a service that was asked for. */
const concerns = ({ services }: Request, key: string): boolean =>
  !key.startsWith('services.') ||
  services.flatMap((name) => [name, objectName(name)]).some((name) => `${key}.`.startsWith(`services.${name}.`));

/** Adds the images' digests and configurations to a draft's surroundings. Without `request.push`, it refuses nothing. */
export async function lookAround(
  client: Client,
  request: Request,
  given?: Draft,
): Promise<Pick<Prepared, 'facts' | 'readImage' | 'warnings' | 'choices'> & { surroundings: Surroundings }> {
  const draft = given ?? (await draftOf(client, request));
  const { images, ...rest } = await resolveImages(client, request, draft);

  /** The configuration of the service's image, or that of the deployed one if the image couldn't be read. */
  const configOf: Surroundings['configOf'] = (service) => {
    const found = images.get(service);
    if (found !== undefined && found.problem === undefined) return found.config;
    return notesOf(liveWorkloadOf(draft.surroundings, service))?.config;
  };

  /** Whether an image couldn't be read, or its service names a user whose account hasn't been looked up. */
  const hasUnknowns = (): boolean =>
    [...images].some(([name, { problem, config }]) => {
      if (problem !== undefined) return true;
      return !config?.accounts && accountsNeeded(request.project.services[name] ?? {}, config?.user).length > 0;
    });

  const surroundings: Surroundings = {
    ...draft.surroundings,
    imageOf: (service) => images.get(service)?.image ?? draft.surroundings.imageOf(service),
    configOf,
    isDraft: request.push === undefined && hasUnknowns(),
  };
  return { ...rest, facts: draft.facts, surroundings };
}

/** Asks about each folder that may be data. An answer can settle the folders inside it, so the outer ones go first. */
export async function withAnswers(
  client: Client,
  { project, namespace, services, ask }: Request,
  given: Surroundings,
): Promise<Surroundings> {
  if (ask === undefined) return given;
  const answers = new Map(given.answers);
  const surroundings = { ...given, answers };
  for (;;) {
    const [doubt] = translate({ ...project, name: namespace }, surroundings)
      .doubts.filter(({ service }) => services.includes(service))
      .sort((a, b) => a.path.length - b.path.length);
    if (doubt === undefined) return surroundings;
    answers.set(doubt.path, await ask(doubt));
    await remember(client, namespace, { folders: Object.fromEntries(answers) });
  }
}

/** Makes the final plan from the result of `checkDraft`, and throws if the translation or the cluster refuses it. */
export async function prepare(client: Client, request: Request, draft: Draft): Promise<Prepared> {
  const { facts, surroundings: withImages, warnings, ...rest } = await lookAround(client, request, draft);
  const surroundings = await withAnswers(client, request, withImages);
  const project = { ...request.project, name: request.namespace };

  // The class of volumes stays tentative until a deployment really creates a claim.
  const { claims } = translate(project, surroundings).plan;
  const newClaims = claims.filter((claim) => !findIn(facts.installed, claim));
  const choice = await choiceForClaims(client, facts.choice, newClaims, { isPlanOnly: request.push === undefined });
  const settled = { ...surroundings, className: choice.className };
  // Nodes first report their free space while the class is settled.
  const hasNewReports = facts.choice.isTentative === true && choice.isTentative !== true;
  const { sizeLimits } = hasNewReports ? await askDeployFacts(client, request.namespace) : facts;

  const translation = translate(project, settled);
  const isAsked = (finding: string): boolean => concerns(request, translation.keyOf(finding));
  refuse(translation.refusals.filter(isAsked));

  const kept = request.recreate
    ? translation.plan
    : withUnits(translation.plan, await keepingPods(client, project, settled, translation.plan, facts));
  const whole = { ...kept, units: await withExternalsNoted(client, kept.units, facts.installed) };
  const plan = askedPart(whole, request);
  const { refusals, unchanged } = await tryPlan(client, plan, draft);
  refuse(refusals);
  return {
    ...rest,
    facts: { ...facts, sizeLimits },
    choice,
    plan,
    whole,
    unchanged: [...unchanged, ...(request.recreate ? [] : settledHooks(plan, facts.installed))],
    warnings: [...translation.warnings.filter(isAsked), ...warnings, ...onHostNetwork(request, plan, draft).warnings],
    keyOf: translation.keyOf,
  };
}

/** The part of the plan that the request names. The service of a one-off command gets no network objects or schedules. */
function askedPart(whole: Plan, { services, oneOff }: Request): Plan {
  const plan = partOf(whole, services);
  const label = oneOff && objectName(oneOff);
  return {
    ...plan,
    units: plan.units.map((unit) => (unit.name === label ? { ...unit, network: [], schedules: undefined } : unit)),
  };
}

/** The part of the plan for these services. */
export const partOf = (plan: Plan, services: readonly string[]): Plan =>
  withUnits(
    plan,
    plan.units.filter(({ name }) => services.some((service) => objectName(service) === name)),
  );

/** The plan with these units instead of its own, and only the claims that they mount. */
export function withUnits(plan: Plan, units: Plan['units']): Plan {
  const named = units.flatMap(({ workload }) => claimsNamedBy(workload));
  return { ...plan, units, claims: plan.claims.filter(({ metadata }) => named.includes(metadata.name)) };
}
