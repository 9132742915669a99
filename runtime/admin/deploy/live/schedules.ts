// Finds, suspends and stops a project's scheduled commands in the cluster.

import type { CronJob } from '../../../../cluster/objects/kinds/job.ts';
import { isRunInProgress, scheduleOf } from '../../../../cluster/objects/records/projects/schedules.ts';
import { ApiError } from '../../../../sdk/client.ts';
import type { Client } from '../../../../sdk/client.ts';
import { isOurs, kinds, serviceOf } from './installed.ts';
import { stopWorkload } from './stop.ts';

export const cronJobKind = { apiVersion: 'batch/v1', kind: 'CronJob' };

interface Scope {
  readonly client: Client;
  readonly namespace: string;
}

/** Whoever made them. A role that suffices for a project without schedules may not cover them. */
export async function listCronJobs({ client, namespace }: Scope): Promise<CronJob[]> {
  try {
    return [...(await client.list<CronJob>(cronJobKind, { namespace })).items];
  } catch (error) {
    if (error instanceof ApiError && error.code === 403) return [];
    throw error;
  }
}

/** Of the services with these labels, or of all. */
export async function listSchedules(scope: Scope, services?: readonly string[]): Promise<CronJob[]> {
  const all = await listCronJobs(scope);
  return all.filter((each) => isOurs(each) && (services?.includes(serviceOf(each) ?? '') ?? true));
}

/** Returns those that it has changed. */
export async function setSuspended(client: Client, cronJobs: readonly CronJob[], suspend: boolean): Promise<CronJob[]> {
  const changed: CronJob[] = [];
  for (const cronJob of cronJobs.filter(({ spec }) => (spec.suspend ?? false) !== suspend))
    changed.push((await client.patch(cronJob, { spec: { suspend } })) as CronJob);
  return changed;
}

/** Suspends them, and waits until their runs have stopped. */
export async function stopSchedules({ client, namespace }: Scope, cronJobs: readonly CronJob[]): Promise<void> {
  if (cronJobs.length === 0) return;
  await setSuspended(client, cronJobs, true);
  const { items } = await client.list(kinds.job, { namespace });
  const runs = items.filter(
    (job) => isRunInProgress(job) && cronJobs.some(({ metadata }) => metadata.name === scheduleOf(job)),
  );
  await Promise.all(runs.map((job) => stopWorkload(client, job)));
}
