// Finds out what still serves after a failed deployment. Data that users may have written must not go back unasked.

import type { Pod } from '../../../cluster/objects/types.ts';
import { entrancesOf, isPublicRoute, mayServe, sitesOf, takesRequests } from '../deploy/rollout/entrances.ts';
import { podsWithImagesOf } from '../deploy/rollout/failure-policy.ts';
import { podKind, serviceOf } from '../deploy/live/installed.ts';
import type { Release } from '../deploy/releases/releases.ts';
import { isChecked, isWorking, visit } from '../deploy/rollout/site-checks.ts';
import type { Unit } from '../deploy/translate/workload.ts';
import { computer } from '../../client/computer.ts';
import type { FailedDeployment } from './auto-rollback.ts';

/** The reason for which the data stays. */
export class StillServing extends Error {}

/** Both methods reject with `StillServing`. */
export interface ServingWatch {
  /** Looks if a look is due. */
  poll(): Promise<void>;
  /** Looks for the last time, because the services are about to stop. */
  end(): Promise<void>;
}

interface Rivals {
  readonly old: Release;
  readonly attempt: Release;
}

/** A site that works for less than this between two looks goes unnoticed. What it wrote is set aside with the rest. */
const lookPauseMs = 5_000;

/** Keeps looking while a data rollback uploads, fills and copies volumes. In those minutes a site may recover. */
export function watchServing(failed: FailedDeployment, rivals: Rivals): ServingWatch {
  let dueAtMs = -Infinity;
  async function look(): Promise<void> {
    const reason = await whatServes(failed, rivals, await listPods(failed));
    if (reason !== undefined) throw new StillServing(reason);
    dueAtMs = computer().nowMs() + lookPauseMs;
  }
  return {
    async poll() {
      if (computer().nowMs() >= dueAtMs) await look();
    },
    async end() {
      await look();
      dueAtMs = Infinity;
    },
  };
}

export const listPods = async ({ client, next }: FailedDeployment): Promise<readonly Pod[]> =>
  (await client.list<Pod>(podKind, { namespace: next.plan.namespace })).items;

/** Says which service of either release serves users, or has served them since the restore point. */
async function whatServes(
  { client, next, failure }: FailedDeployment,
  { old, attempt }: Rivals,
  pods: readonly Pod[],
): Promise<string | undefined> {
  const isReady = (unit: Unit): boolean => podsWithImagesOf(unit, pods).some(takesRequests);
  const checked = failure.sites.filter(({ ingress }) => isChecked(ingress));
  for (const unit of entrancesOf(old.units).filter(isReady)) {
    // The error of a page that never worked says nothing about the rest of its site.
    const sites = checked.filter(
      ({ oldIngress, answeredBefore }) => answeredBefore === true && oldIngress && serviceOf(oldIngress) === unit.name,
    );
    if (await mayServe(client, unit, sites))
      return `release ${old.number} of ${unit.name} still serves, and may be taking writes`;
  }
  for (const unit of entrancesOf(attempt.units, failure.migrations)) {
    const subject = `release ${attempt.number} of ${unit.name}`;
    if (isReady(unit) && (await mayServe(client, unit, sitesOf(unit, checked))))
      return `${subject} serves, and may be taking writes`;
    if (failure.watch.hasServed(unit, pods)) return `${subject} served for a while, and may have taken writes`;
  }
  const known = [...old.units, ...attempt.units].map(({ name }) => name);
  const exposed = next.facts.installed.filter(isPublicRoute).flatMap((route) => serviceOf(route) ?? []);
  const orphan = readyServices(pods).find((name) => exposed.includes(name) && !known.includes(name));
  return orphan && `${orphan}, which has left the project, still serves, and may be taking writes`;
}

/** One line that says what is broken and what works, to help the owner choose. */
export async function describeServices({ client, failure }: FailedDeployment, pods: readonly Pod[]): Promise<string> {
  const broken = new Set(failure.services);
  const answering: string[] = [];
  const running = readyServices(pods);
  for (const site of failure.sites.filter(({ ingress }) => isChecked(ingress))) {
    const answer = await visit(client, site);
    if (isWorking(answer)) answering.push(`https://${site.host}`);
    else if (answer !== null && site.answeredBefore === true) broken.add(serviceOf(site.ingress) ?? site.host);
  }
  const groups = { Broken: [...broken], Running: running.filter((name) => !broken.has(name)), Answering: answering };
  return Object.entries(groups)
    .filter(([, names]) => names.length > 0)
    .map(([title, names]) => `${title}: ${names.join(', ')}.`)
    .join(' ');
}

const readyServices = (pods: readonly Pod[]): string[] =>
  [...new Set(pods.filter(takesRequests).flatMap((pod) => serviceOf(pod) ?? []))].sort();
