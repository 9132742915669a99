// Decides whether a CronJob keeps failing: its last run has failed, and either the one before it didn't succeed, or the
// next is too far off to wait for.

import { cronZone } from '../../../../cluster/api/resources/shared/cron.ts';
import { objectKey } from '../../../../cluster/ids.ts';
import { conditionOf, isReadyNode } from '../../../../cluster/objects/conditions.ts';
import { at } from '../../../../cluster/objects/fields.ts';
import type { CronJob } from '../../../../cluster/objects/kinds/job.ts';
import { isEnded } from '../../../../cluster/objects/kinds/pod-state.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import { scheduleOf } from '../../../../cluster/objects/records/projects/schedules.ts';
import { parseTime } from '../../../../cluster/objects/values/time.ts';
import type { KubeObject, Node, Pod } from '../../../../cluster/objects/types.ts';
import { dependents, get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { localTimeAfter } from '../../../leader/controllers/cronjob/local-times.ts';
import { scheduleIn } from '../../../leader/controllers/cronjob/schedule.ts';
import { jobOutcome, podCause, workloadCause } from './causes.ts';

/** A Job that has ended, can't start, or is stranded on a lost node. */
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
/** A fenced run has left its lost node by then. */
const strandedMsMax = 300_000;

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

  const schedule = scheduleIn(object as CronJob);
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
export function endedRun(state: State, job: KubeObject): Run {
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

export function stuckRun(state: State, job: KubeObject, nowMs: number): Run | null {
  const run = runOf(job);
  const pods = owned(state, job, 'Pod') as Pod[];
  const lostNode = scheduleOf(job) === undefined ? undefined : lostNodeOf(state, pods, nowMs);
  if (lostNode !== undefined) {
    const cause = `it may still be running on ${lostNode}, which is not ready, so no other run starts until that node returns or is removed`;
    return { ...run, cause };
  }
  const isSuspended = at(job, 'spec.suspend') === true;
  const isWaiting = ({ status }: Pod): boolean =>
    status?.phase === 'Pending' && !status.initContainerStatuses?.some(({ state }) => state?.running);
  if (isSuspended || nowMs - run.createdAtMs < pendingMsMax || !pods.every(isWaiting)) return null;
  return { ...run, cause: pods.map(podCause).find(Boolean) ?? "its pod can't start" };
}

function lostNodeOf(state: State, pods: readonly Pod[], nowMs: number): string | undefined {
  const names = pods.filter((pod) => !isEnded(pod)).flatMap(({ spec }) => spec.nodeName ?? []);
  return names.find((name) => {
    const node = get<Node>(state, objectKey(resources.nodes, '', name));
    if (node === null || isReadyNode(node)) return false;
    const lostAtMs = parseTime(conditionOf(node.status?.conditions, 'Ready')?.lastTransitionTime) ?? 0;
    return nowMs - lostAtMs >= strandedMsMax;
  });
}

const owned = (state: State, { metadata }: KubeObject, kind: string): KubeObject[] =>
  dependents(state, metadata.uid).flatMap(({ object }) => (object.kind === kind ? [object] : []));
