// How far a Job is, and whether that is its end.
// Source: Kubernetes, "Jobs: Handling Pod and container failures", "Job termination and cleanup".
//
// What always holds: what the status says is counted already, and what still bears the tracking finalizer is
// not; together they are all there ever was. What was once decided to be the end stays it.

import type { Job } from '../../../../cluster/objects/kinds/job.ts';
import { parseTime } from '../../../../cluster/objects/values/time.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { isActive, isTerminating } from '../../../../cluster/objects/kinds/pod-state.ts';
import { countOf, hasIndex, parseIndexes, withIndexes } from './indexes.ts';
import type { Indexes } from './indexes.ts';
import {
  endedMs, failsIndex, failuresUpTo, indexOf, isFailed, isIndexed, isPerIndex, isSucceeded, isTracked,
} from './pods.ts';
import { rulingOn, successRule } from './policy.ts';

export interface Tally {
  readonly pods: readonly Pod[];
  readonly active: readonly Pod[];
  readonly succeeded: number;
  readonly failed: number;
  readonly completedIndexes: Indexes;
  readonly failedIndexes: Indexes;
  /** By index, where each may fail by itself: the last that failed, as long as nobody has taken its place. */
  readonly last: ReadonlyMap<number, Pod>;
}

/** `pods`: all that the Job controls. */
export function tallyOf(job: Job, pods: readonly Pod[]): Tally {
  const { spec, status = {} } = job, active = pods.filter(isActive), end = spec.completions ?? 0;
  const fresh = pods.filter(isTracked), done = fresh.filter(isSucceeded);
  const failures = fresh.filter((pod) => isFailed(job, pod));
  const index = (pod: Pod): number => indexOf(job, pod);
  const known = (indexes: readonly number[]): readonly number[] => indexes.filter((one) => one >= 0);
  const completedIndexes = withIndexes(parseIndexes(status.completedIndexes, end), known(done.map(index)));
  const failedIndexes = !isPerIndex(job) ? [] : withIndexes(parseIndexes(status.failedIndexes, end),
    known(failures.filter((pod) => failsIndex(job, pod)).map(index)));
  const last = new Map<number, Pod>(), replaced = new Set(active.map(index));
  for (const pod of isPerIndex(job) ? failures : []) {
    const at = index(pod), before = last.get(at);
    if (at < 0 || replaced.has(at) || hasIndex(completedIndexes, at) || hasIndex(failedIndexes, at)) continue;
    // Nobody knows when a suspended Job goes on: whoever deleted the pod would wait as long as that.
    if (spec.suspend === true && isTerminating(pod)) continue;
    if (before === undefined || isLater(pod, before)) last.set(at, pod);
  }
  return {
    pods, active, completedIndexes, failedIndexes, last,
    succeeded: isIndexed(job) ? countOf(completedIndexes) : (status.succeeded ?? 0) + done.length,
    failed: (status.failed ?? 0) + failures.filter((pod) => countsAsFailure(job, pod)).length,
  };
}

const isLater = (pod: Pod, other: Pod): boolean =>
  (failuresUpTo(pod) - failuresUpTo(other) || endedMs(pod) - endedMs(other)) > 0;

/** Of one that failed, or is ended with its Job. */
export const countsAsFailure = (job: Job, pod: Pod): boolean =>
  (!isIndexed(job) || indexOf(job, pod) >= 0) && rulingOn(job, pod).action !== 'Ignore';

// ── the end ──────────────────────────────────────────────────────────────────────────────────────────────

/** Decided, and not there yet: what still runs has to end first. */
export interface Ending {
  readonly type: 'SuccessCriteriaMet' | 'FailureTarget'; readonly reason: string; readonly message: string;
}

export function endingOf(job: Job, tally: Tally, nowWallMs: number): Ending | null {
  for (const { type, status, reason = '', message = '' } of job.status?.conditions ?? []) {
    if (status !== 'True') continue;
    if (type === 'SuccessCriteriaMet' || type === 'FailureTarget') return { type, reason, message };
  }
  return failure(job, tally, nowWallMs) ?? success(job, tally);
}

function failure(job: Job, tally: Tally, nowWallMs: number): Ending | null {
  const { backoffLimit = 6, completions = 0, maxFailedIndexes = Infinity } = job.spec;
  const because = (reason: string, message: string): Ending => ({ type: 'FailureTarget', reason, message });
  for (const pod of tally.pods) {
    if (!isTracked(pod) || !isFailed(job, pod)) continue;
    const { action, message } = rulingOn(job, pod);
    if (action === 'FailJob') return because('PodFailurePolicy', message);
  }
  if (tally.failed > backoffLimit || restartsTooOften(job, tally)) {
    return because('BackoffLimitExceeded', 'Job has reached the specified backoff limit');
  }
  if (deadlineInMs(job, nowWallMs) <= 0) {
    return because('DeadlineExceeded', 'Job was active longer than specified deadline');
  }
  const lost = countOf(tally.failedIndexes);
  if (lost > maxFailedIndexes) {
    return because('MaxFailedIndexesExceeded',
      'Job has exceeded the specified maximal number of failed indexes');
  }
  const isAll = lost > 0 && lost + tally.succeeded >= completions;
  return isAll ? because('FailedIndexes', 'Job has failed indexes') : null;
}

function success(job: Job, { succeeded, active, completedIndexes }: Tally): Ending | null {
  const type = 'SuccessCriteriaMet', rule = successRule(job, completedIndexes), { completions } = job.spec;
  if (rule !== null) return { type, reason: 'SuccessPolicy', message: rule };
  const reached = completions === undefined ? succeeded > 0 && active.length === 0 : succeeded >= completions;
  const message = 'Reached expected number of succeeded pods';
  return reached ? { type, reason: 'CompletionsReached', message } : null;
}

/** Pods whose containers start again where they are count each of these starts. */
function restartsTooOften({ spec }: Job, { active }: Tally): boolean {
  if (spec.template.spec.restartPolicy !== 'OnFailure') return false;
  const restarts = active.flatMap(({ status }) =>
    [...status?.initContainerStatuses ?? [], ...status?.containerStatuses ?? []])
    .reduce((sum, { restartCount = 0 }) => sum + restartCount, 0);
  return restarts > 0 && restarts >= (spec.backoffLimit ?? 6);
}

/** How long a Job may still take; Infinity where it may take as long as it likes. */
export function deadlineInMs({ spec, status }: Job, nowWallMs: number): number {
  const startMs = parseTime(status?.startTime);
  if (spec.activeDeadlineSeconds === undefined || startMs === null || spec.suspend === true) return Infinity;
  return startMs + spec.activeDeadlineSeconds * 1000 - nowWallMs;
}
