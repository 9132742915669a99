// Decides whether a CronJob keeps failing: its last run has failed, and either the one before it didn't succeed, or the
// next is too far off to wait for.

import { cronZone, parseSchedule } from '../../../../cluster/api/resources/shared/cron.ts';
import { at } from '../../../../cluster/objects/fields.ts';
import type { CronJob } from '../../../../cluster/objects/kinds/job.ts';
import { scheduleOf } from '../../../../cluster/objects/records/projects/schedules.ts';
import { parseTime } from '../../../../cluster/objects/values/time.ts';
import type { KubeObject, Pod } from '../../../../cluster/objects/types.ts';
import { dependents } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { localTimeAfter } from '../../../leader/controllers/cronjob/local-times.ts';
import { jobOutcome, podCause, workloadCause } from './causes.ts';

/** A Job that has ended, or can't start. */
export interface Run {
  readonly job: string;
  readonly createdAtMs: number;
  readonly hasSucceeded: boolean;
  readonly cause: string;
}

/** A single failure is excused if the next run comes sooner than this. */
const nextRunMsMax = 3_600_000;
/** A Job whose pod can't start never fails by itself, so it counts as failed after this long. */
const pendingMsMax = 300_000;

/** What to say of it, or null. `deleted` is its last failed Job that no longer exists. */
export function cronJobFailure(state: State, object: KubeObject, nowMs: number, deleted?: Run): string | null {
  const { metadata, spec, status } = object as CronJob;
  const zone = cronZone(spec.timeZone);
  if (spec.suspend === true || metadata.deletionTimestamp !== undefined || zone === null) return null;
  const runs = owned(state, object, 'Job').flatMap((job) =>
    jobOutcome(job) === null ? (stuckRun(state, job, nowMs) ?? []) : endedRun(state, job),
  );
  const last = [...runs, ...(deleted ? [deleted] : [])].toSorted((a, b) => a.createdAtMs - b.createdAtMs).at(-1);
  const sinceMs = parseTime(status?.lastSuccessfulTime ?? metadata.creationTimestamp) ?? 0;
  if (last === undefined || last.hasSucceeded) return null;
  if (status?.lastSuccessfulTime !== undefined && last.createdAtMs < sinceMs) return null;

  const schedule = parseSchedule(spec.schedule);
  const after = (ms: number): number => (ms === Infinity ? ms : (localTimeAfter(schedule, zone, ms) ?? Infinity));
  const isRepeated = after(after(sinceMs)) <= last.createdAtMs;
  const isBlocking = spec.concurrencyPolicy === 'Forbid' && status?.active?.some(({ name }) => name === last.job);
  if (!isRepeated && !isBlocking && after(last.createdAtMs) - last.createdAtMs < nextRunMsMax) return null;
  const target = last === deleted ? `cronjob/${metadata.name}` : `job/${last.job}`;
  return (
    `is failing, and has ${status?.lastSuccessfulTime ? `not succeeded since ${status.lastSuccessfulTime}` : 'never succeeded'}. ` +
    `Job ${last.job}: ${last.cause.replace(/\.$/, '')}. See \`kubectl describe -n ${metadata.namespace} ${target}\`.`
  );
}

export const runOf = (job: KubeObject): Run => ({
  job: job.metadata.name,
  createdAtMs: parseTime(job.metadata.creationTimestamp) ?? 0,
  hasSucceeded: jobOutcome(job) === 'Completed',
  cause: workloadCause(job) || 'it did not finish',
});

/** A scheduled command's Job blames its backoff limit, whatever has happened to its pod. */
function endedRun(state: State, job: KubeObject): Run {
  const run = runOf(job);
  if (scheduleOf(job) === undefined) return run;
  const pod = (owned(state, job, 'Pod') as Pod[])
    .toSorted((a, b) => (parseTime(a.metadata.creationTimestamp) ?? 0) - (parseTime(b.metadata.creationTimestamp) ?? 0))
    .at(-1);
  if (pod?.status?.phase !== 'Failed') return run;
  const isLate = pod.status.reason === 'DeadlineExceeded';
  return {
    ...run,
    cause: isLate ? `it was stopped after ${pod.spec.activeDeadlineSeconds} s` : podCause(pod) || run.cause,
  };
}

function stuckRun(state: State, job: KubeObject, nowMs: number): Run | null {
  const run = runOf(job);
  const pods = owned(state, job, 'Pod') as Pod[];
  const isSuspended = at(job, 'spec.suspend') === true;
  const isWaiting = ({ status }: Pod): boolean =>
    status?.phase === 'Pending' && !status.initContainerStatuses?.some(({ state }) => state?.running);
  if (isSuspended || nowMs - run.createdAtMs < pendingMsMax || !pods.every(isWaiting)) return null;
  return { ...run, cause: pods.map(podCause).find(Boolean) ?? "its pod can't start" };
}

const owned = (state: State, { metadata }: KubeObject, kind: string): KubeObject[] =>
  dependents(state, metadata.uid).flatMap(({ object }) => (object.kind === kind ? [object] : []));
