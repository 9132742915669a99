// Removes what a release that has rolled out no longer needs.

import type { KubeObject } from '../../../cluster/objects/types.ts';
import { ApiError } from '../../../sdk/client.ts';
import type { Client } from '../../../sdk/client.ts';
import { listInstalled, workloadsIn } from '../deploy/live/installed.ts';
import { listCronJobs } from '../deploy/live/schedules.ts';
import { isSpent, leftoversOf, outdatedSchedules, supersededIn, unusedClaims } from '../deploy/changes/leftovers.ts';
import { deployedUnits } from '../deploy/releases/releases.ts';
import type { Releases } from '../deploy/releases/releases.ts';
import { stopWorkload } from '../deploy/live/stop.ts';
import { computer } from '../../client/computer.ts';
import type { DeployFlags } from './flags.ts';
import type { NextRelease } from './release.ts';

/** What may name a Secret of the project, beside CronJobs and the kinds that a deployment writes. The user may have made these. */
const secretUsers = [
  ['/api/v1', 'pods'],
  ['/apis/apps/v1', 'replicasets'],
  ['/apis/apps/v1', 'statefulsets'],
  ['/apis/apps/v1', 'daemonsets'],
] as const;

/** `after` are the releases once this one has succeeded. Resolves with what it has removed. */
export async function clearUp(
  client: Client,
  { plan, inFile, discarded = [] }: NextRelease,
  after: Releases,
  flags: DeployFlags,
): Promise<KubeObject[]> {
  const { namespace } = plan;
  const removed: KubeObject[] = [];
  async function remove(objects: readonly KubeObject[]): Promise<void> {
    // Its object goes last, so that a command that is run again still sees the pods that are stopping.
    await Promise.all(workloadsIn(objects).map((workload) => stopWorkload(client, workload, flags.timeout)));
    for (const object of objects) await client.delete(object);
    removed.push(...objects);
  }
  const [installed, users, cronJobs] = await Promise.all([
    listInstalled(client, namespace),
    listSecretUsers(client, namespace),
    listCronJobs({ client, namespace }),
  ]);
  const { outdated, departed } = leftoversOf(plan, installed, [users, cronJobs, after]);
  await remove(outdatedSchedules(plan, cronJobs, inFile));
  await remove(outdated);
  for (const [service, objects] of [...departed].filter(([name]) => !inFile.includes(name))) {
    const isRemoved =
      flags.prune === true || discarded.includes(service) || workloadsIn(objects).some((each) => isSpent(plan, each));
    await remove(isRemoved ? objects : supersededIn(plan, objects));
    computer().console.log(
      isRemoved
        ? `${service}: removed`
        : `${service} is no longer part of the project, but still there; --prune removes it`,
    );
  }
  const remaining = installed.filter((object) => !removed.includes(object));
  for (const name of unusedClaims(remaining, deployedUnits(after)))
    computer().console.log(`No service mounts the volume ${name}. It keeps its data.`);
  return removed;
}

function listSecretUsers(client: Client, namespace: string): Promise<unknown[]> {
  const lists = secretUsers.map(([group, resource]) =>
    client.request('GET', `${group}/namespaces/${namespace}/${resource}`).catch((error: unknown) => {
      // A role that suffices for a deployment may not cover the kinds that it never writes.
      if (error instanceof ApiError && error.code === 403) return null;
      throw error;
    }),
  );
  return Promise.all(lists);
}
