// Turns a project into the objects to write: pins and reads its images, translates it, and has the cluster check that.

import type { Client } from '../../../sdk/client.ts';
import { remember } from './choices.ts';
import type { Choices } from './choices.ts';
import { withExternalsNoted } from './externals.ts';
import type { ImageReader } from './image-configs.ts';
import { findIn } from './installed.ts';
import { keepingPods } from './kept-pods.ts';
import { preflight, tryPlan } from './preflight.ts';
import { refuse } from './request.ts';
import type { Request } from './request.ts';
import { resolveImages } from './resolve-images.ts';
import { settleClass } from './storage-class.ts';
import type { ClassChoice } from './storage-class.ts';
import { askCluster, surroundingsOf } from './surroundings.ts';
import type { ClusterFacts } from './surroundings.ts';
import { liveWorkloadOf, objectName } from './translate/context.ts';
import type { Manifest, Surroundings } from './translate/context.ts';
import { claimsNamedBy, notesOf } from './translate/deployed.ts';
import { accountsNeeded } from './translate/security.ts';
import { translate } from './translate/translate.ts';
import type { Plan, Translation } from './translate/translate.ts';

export interface Prepared {
  readonly facts: ClusterFacts;
  readonly choice: ClassChoice;
  /** Only the services that were asked for. */
  readonly plan: Plan;
  readonly whole: Plan;
  /** The plan's objects that need no write. */
  readonly unchanged: readonly Manifest[];
  readonly warnings: readonly string[];
  /** Empty for a warning about an image. */
  readonly keyOf: Translation['keyOf'];
  readonly readImage: ImageReader;
  /** To remember once the deployment begins. */
  readonly choices: Choices;
}

/** A translation that hasn't seen the images. */
export interface Draft extends Translation {
  readonly facts: ClusterFacts;
  readonly surroundings: Surroundings;
}

export async function draftOf(
  client: Client,
  { compose, project, namespace, asVolume = () => false, recreate, usage }: Request,
): Promise<Draft> {
  const facts = await askCluster(client, namespace),
    surroundings = { ...(await surroundingsOf(compose, project, facts)), asVolume, renews: recreate, usage };
  return { facts, surroundings, ...translate({ ...project, name: namespace }, { ...surroundings, isDraft: true }) };
}

/** Refuses what can be refused before any image is built or pulled. It changes nothing. */
export async function checkDraft(client: Client, request: Request): Promise<Draft> {
  const draft = await draftOf(client, request);
  refuse(draft.refusals.filter((finding) => concerns(request, draft.keyOf(finding))));
  refuse(await preflight(client, askedPart(draft.plan, request), draft.facts));
  return draft;
}

const concerns = ({ services }: Request, key: string): boolean =>
  !key.startsWith('services.') ||
  services.flatMap((name) => [name, objectName(name)]).some((name) => `${key}.`.startsWith(`services.${name}.`));

/** The surroundings with the images' digests and configurations. Without `request.push`, it refuses nothing. */
export async function lookAround(
  client: Client,
  request: Request,
  given?: Draft,
): Promise<Pick<Prepared, 'facts' | 'readImage' | 'warnings' | 'choices'> & { surroundings: Surroundings }> {
  const draft = given ?? (await draftOf(client, request));
  const { images, ...rest } = await resolveImages(client, request, draft.facts, draft.plan);
  const surroundings: Surroundings = {
    ...draft.surroundings,
    imageOf: (service) => images.get(service)?.image ?? draft.surroundings.imageOf(service),
    configOf: (service) => {
      const found = images.get(service);
      return found === undefined || found.problem !== undefined
        ? notesOf(liveWorkloadOf(draft.surroundings, service))?.config
        : found.config;
    },
    isDraft:
      request.push === undefined &&
      [...images].some(
        ([name, { problem, config }]) =>
          problem !== undefined ||
          (!config?.accounts && accountsNeeded(request.project.services[name] ?? {}, config?.user).length > 0),
      ),
  };
  return { ...rest, facts: draft.facts, surroundings };
}

/** Asks about each folder that may be data. An answer can settle the folders inside it, so the outer ones go first. */
export async function withAnswers(
  client: Client,
  { project, namespace, services, ask }: Request,
  given: Surroundings,
): Promise<Surroundings> {
  const answers = new Map(given.answers),
    surroundings = { ...given, answers };
  if (ask === undefined) return given;
  for (;;) {
    const [doubt] = translate({ ...project, name: namespace }, surroundings)
      .doubts.filter(({ service }) => services.includes(service))
      .sort((a, b) => a.path.length - b.path.length);
    if (doubt === undefined) return surroundings;
    answers.set(doubt.path, await ask(doubt));
    await remember(client, namespace, { folders: Object.fromEntries(answers) });
  }
}

/** `draft` is the result of `checkDraft`. */
export async function prepare(client: Client, request: Request, draft: Draft): Promise<Prepared> {
  const { facts, surroundings: seen, warnings, ...rest } = await lookAround(client, request, draft);
  const surroundings = await withAnswers(client, request, seen);
  const project = { ...request.project, name: request.namespace },
    isReal = request.push !== undefined;
  const isNewClaimNeeded = translate(project, surroundings).plan.claims.some(
    (claim) => !findIn(facts.installed, claim),
  );
  const mustAsk = isReal && facts.choice.isTentative === true && isNewClaimNeeded;
  const choice = mustAsk ? await settleClass(client, request.namespace) : facts.choice;
  const settled = { ...surroundings, className: choice.className };
  const translation = translate(project, settled),
    isAsked = (finding: string): boolean => concerns(request, translation.keyOf(finding));
  refuse(translation.refusals.filter(isAsked));
  const kept = request.recreate
    ? translation.plan
    : withUnits(translation.plan, await keepingPods(client, project, settled, translation.plan, facts));
  const whole = { ...kept, units: await withExternalsNoted(client, kept.units, facts.installed) };
  const plan = askedPart(whole, request);
  const { refusals, unchanged } = await tryPlan(client, plan, facts);
  refuse(refusals);
  return {
    ...rest,
    facts,
    choice,
    plan,
    whole,
    unchanged,
    warnings: [...translation.warnings.filter(isAsked), ...warnings],
    keyOf: translation.keyOf,
  };
}

function askedPart(whole: Plan, { services, oneOff }: Request): Plan {
  const plan = partOf(whole, services),
    label = oneOff && objectName(oneOff);
  return {
    ...plan,
    units: plan.units.map((unit) => (unit.name === label ? { ...unit, network: [], schedules: undefined } : unit)),
  };
}

export const partOf = (plan: Plan, services: readonly string[]): Plan =>
  withUnits(
    plan,
    plan.units.filter(({ name }) => services.some((service) => objectName(service) === name)),
  );

export function withUnits(plan: Plan, units: Plan['units']): Plan {
  const named = units.flatMap(({ workload }) => claimsNamedBy(workload));
  return { ...plan, units, claims: plan.claims.filter(({ metadata }) => named.includes(metadata.name)) };
}
