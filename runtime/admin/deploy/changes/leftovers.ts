// Sorts out what a project has in the cluster and its plan doesn't name.

import type { KubeObject } from '../../../../cluster/objects/types.ts';
import { findIn, isOurs, serviceOf } from '../live/installed.ts';
import { isActive } from '../situation.ts';
import { notesOf } from '../translate/deployed.ts';
import { addressesTakenBy, objectsOf } from '../translate/translate.ts';
import type { Plan } from '../translate/translate.ts';
import { runsIn } from '../translate/workload.ts';
import type { Unit } from '../translate/workload.ts';
import { isServer } from '../../../../cluster/objects/records/projects/servers.ts';

export interface Leftovers {
  /** What a service no longer needs, such as the Ingress of a domain that it has lost. */
  readonly outdated: readonly KubeObject[];
  /** The objects of services that the plan lacks, by service. */
  readonly departed: ReadonlyMap<string, readonly KubeObject[]>;
}

/** `users` is whatever else may still name a Secret, such as pods, the revisions of Deployments, and the releases. */
export function leftoversOf(plan: Plan, installed: readonly KubeObject[], users: unknown): Leftovers {
  const wanted = objectsOf(plan),
    named = JSON.stringify([users, installed.filter(({ kind }) => kind !== 'Secret')]);
  const outdated: KubeObject[] = [],
    departed = new Map<string, KubeObject[]>();
  for (const object of installed) {
    const service = serviceOf(object);
    if (!isOurs(object) || service === undefined || findIn(wanted, object) !== undefined) continue;
    if (object.kind === 'Secret') {
      if (!named.includes(`"${object.metadata.name}"`)) outdated.push(object);
    } else if (plan.units.some((unit) => runsIn(unit, service))) outdated.push(object);
    else departed.set(service, [...(departed.get(service) ?? []), object]);
  }
  return { outdated, departed };
}

/** Whether a workload that has left the file goes without `--prune`. Nothing would ever run a job or an ended hook again. */
export function isSpent(plan: Plan, workload: KubeObject): boolean {
  const { job, hookOf } = notesOf(workload) ?? {};
  return job !== undefined || (!isActive(workload) && plan.units.some(({ name }) => name === hookOf));
}

/** A schedule belongs to its release, so it goes even if its service has left the file and stays. */
export function outdatedSchedules(
  plan: Plan,
  cronJobs: readonly KubeObject[],
  inFile: readonly string[],
): KubeObject[] {
  const wanted = objectsOf(plan);
  return cronJobs.filter((cronJob) => {
    const service = serviceOf(cronJob);
    if (!isOurs(cronJob) || service === undefined || findIn(wanted, cronJob) !== undefined) return false;
    return !inFile.includes(service) || plan.units.some((unit) => runsIn(unit, service));
  });
}

/** Of a departed service's objects, those that hold a domain or a port which the plan gives to another service. */
export function supersededIn(plan: Plan, objects: readonly KubeObject[]): KubeObject[] {
  const taken = new Set(objectsOf(plan).flatMap(addressesTakenBy));
  return objects.filter((object) => addressesTakenBy(object).some((address) => taken.has(address)));
}

/** The project's claims that no Deployment or Job names, nor any of the `services`, which may be down. */
export function unusedClaims(installed: readonly KubeObject[], services: readonly Unit[]): string[] {
  const named = JSON.stringify([services, installed.filter((each) => each.kind === 'Job' || isServer(each))]);
  return installed
    .filter((object) => object.kind === 'PersistentVolumeClaim' && isOurs(object))
    .map(({ metadata }) => metadata.name)
    .filter((name) => !named.includes(`"claimName":"${name}"`));
}
