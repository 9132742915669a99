// The pods of a Job: what a new one is like, which index it works on, whether it failed and when, and how
// long to wait before it is replaced.
// Source: Kubernetes, "Jobs: Completion mode", "Pod backoff failure policy", "Backoff limit per index".
//
// What always holds: a pod bears the tracking finalizer from its birth until the Job's status has it. How
// often an index has failed is told by its pods alone, so the last that failed is kept until the next is
// made. A pod that somebody deleted has not failed by itself: its successor waits for nothing.

import { conditionOf } from '../../../../cluster/objects/conditions.ts';
import { trackingFinalizer } from '../../../../cluster/objects/kinds/job.ts';
import type { Job } from '../../../../cluster/objects/kinds/job.ts';
import { isAhead, parseTime } from '../../../../cluster/objects/values/time.ts';
import type { Container, Pod, PodTemplateSpec } from '../../../../cluster/objects/types.ts';
import { limits } from '../../../../cluster/limits.ts';
import { backoffMs } from '../../../core/backoff.ts';
import type { ReconcileContext } from '../controller.ts';
import { isEnded, isTerminating } from '../../../../cluster/objects/kinds/pod-state.ts';
import { podFromTemplate, prefixLengthMax } from '../pod-template.ts';
import { rulingOn } from './policy.ts';
import { int32Max } from '../../../../cluster/api/resources/shared/validate.ts';

const indexKey = 'batch.kubernetes.io/job-completion-index';
const failuresKey = 'batch.kubernetes.io/job-index-failure-count';
const ignoredKey = 'batch.kubernetes.io/job-index-ignored-failure-count';

export const isIndexed = ({ spec }: Job): boolean => spec.completionMode === 'Indexed';

/** Each index may fail so often by itself. */
export const isPerIndex = ({ spec }: Job): boolean => spec.backoffLimitPerIndex !== undefined;

export const isTracked = ({ metadata }: Pod): boolean =>
  metadata.finalizers?.includes(trackingFinalizer) === true;

/** -1: none that the Job has. */
export function indexOf({ spec }: Job, { metadata }: Pod): number {
  const text = metadata.annotations?.[indexKey] ?? '';
  return /^\d+$/.test(text) && Number(text) < (spec.completions ?? 0) ? Number(text) : -1;
}

/** Only what has ended is replaced; else what is on its way out as well. */
export const waitsForEnds = ({ spec }: Job): boolean =>
  spec.podReplacementPolicy === 'Failed' || spec.podFailurePolicy !== undefined;

/** Nobody will tell of the end of a pod that was deleted before it had a node. */
const hasEnded = (pod: Pod): boolean =>
  isEnded(pod) || (isTerminating(pod) && (pod.spec.nodeName ?? '') === '');

/** On its way out, and still there. */
export const isEnding = (pod: Pod): boolean => isTerminating(pod) && !hasEnded(pod);

export const isSucceeded = ({ status }: Pod): boolean => status?.phase === 'Succeeded';

export const isFailed = (job: Job, pod: Pod): boolean =>
  !isSucceeded(pod) && (hasEnded(pod) || (isTerminating(pod) && !waitsForEnds(job)));

/** As in Kubernetes, what is not a count that fits into 32 bits is 0. */
function numberIn({ metadata }: Pod, key: string): number {
  const count = Number(metadata.annotations?.[key]);
  return Number.isInteger(count) && count > 0 && count <= int32Max ? count : 0;
}

/** No pod of this index comes after this one, which has failed. */
export function failsIndex(job: Job, pod: Pod): boolean {
  const { action } = rulingOn(job, pod);
  if (action === 'FailIndex') return true;
  return action !== 'Ignore' && numberIn(pod, failuresKey) >= (job.spec.backoffLimitPerIndex ?? Infinity);
}

/** How many pods of its index had failed when this one has, whatever the policy says of them. */
export const failuresUpTo = (pod: Pod): number => numberIn(pod, failuresKey) + numberIn(pod, ignoredKey) + 1;

// ── time ─────────────────────────────────────────────────────────────────────────────────────────────────

/** When a pod ended: its last container, or what comes nearest to that. */
export function endedMs({ metadata, status }: Pod): number {
  const ends = (status?.containerStatuses ?? []).map(({ state }) => parseTime(state?.terminated?.finishedAt));
  const known = ends.flatMap((ms) => ms ?? []);
  if (known.length > 0 && known.length === ends.length) return known.reduce((a, b) => Math.max(a, b));
  const ready = conditionOf(status?.conditions, 'Ready');
  return (ready?.status === 'False' ? parseTime(ready.lastTransitionTime) : null)
    ?? parseTime(metadata.creationTimestamp) ?? 0;
}

/** Of failures in a row: 10 seconds after the first, then twice as long each time, up to ten minutes. */
export const jobBackoffMs = (failures: number): number => failures <= 0 ? 0
  : backoffMs(failures, limits.jobBackoffMsMin, limits.jobBackoffMsMax);

/** How much of it is left since these ended. */
function leftMs(failures: number, pods: readonly Pod[], nowWallMs: number): number {
  // The machine's clock may be ahead: then it counts from when the leader has made the pod.
  const ends = pods.map((pod) => [endedMs(pod), parseTime(pod.metadata.creationTimestamp) ?? 0]
    .find((ms) => !isAhead(ms, nowWallMs)) ?? 0);
  return Math.max(0, ends.reduce((a, b) => Math.max(a, b), 0) + jobBackoffMs(failures) - nowWallMs);
}

/** By the pods that have failed since one succeeded. Those that are gone are forgotten, in any leader. */
export function waitMs(job: Job, pods: readonly Pod[], nowWallMs: number): number {
  const successMs = pods.filter(isSucceeded).map(endedMs).reduce((a, b) => Math.max(a, b), 0);
  const failed = pods.filter((pod) =>
    !isTerminating(pod) && isFailed(job, pod) && endedMs(pod) >= successMs);
  return leftMs(failed.length, failed, nowWallMs);
}

export const waitForIndexMs = (last: Pod | undefined, nowWallMs: number): number =>
  last === undefined || isTerminating(last) ? 0 : leftMs(failuresUpTo(last), [last], nowWallMs);

// ── new ones ─────────────────────────────────────────────────────────────────────────────────────────────

/** `index`: -1 where the Job has none. `last`: the pod of this index that failed. */
export function newJobPod(job: Job, index: number, last: Pod | undefined, context: ReconcileContext): Pod {
  const { metadata = {}, spec } = job.spec.template, { name } = job.metadata;
  const finalizers = [...metadata.finalizers ?? [], trackingFinalizer];
  if (index < 0) return podFromTemplate(job, { metadata: { ...metadata, finalizers }, spec }, context);
  const template: PodTemplateSpec = {
    metadata: {
      ...metadata, finalizers, labels: { ...metadata.labels, [indexKey]: `${index}` },
      annotations: { ...metadata.annotations, [indexKey]: `${index}`, ...failures(job, last) },
    },
    spec: {
      ...spec, hostname: `${name}-${index}`, containers: spec.containers.map(withIndex),
      ...spec.initContainers === undefined ? {} : { initContainers: spec.initContainers.map(withIndex) },
    },
  };
  const end = `-${index}-`;
  return podFromTemplate(job, template, context, `${name.slice(0, prefixLengthMax - end.length)}${end}`);
}

function failures(job: Job, last: Pod | undefined): Readonly<Record<string, string>> {
  if (!isPerIndex(job)) return {};
  if (last === undefined) return { [failuresKey]: '0' };
  const isIgnored = rulingOn(job, last).action === 'Ignore';
  const ignored = numberIn(last, ignoredKey) + (isIgnored ? 1 : 0);
  return {
    [failuresKey]: `${numberIn(last, failuresKey) + (isIgnored ? 0 : 1)}`,
    ...ignored === 0 ? {} : { [ignoredKey]: `${ignored}` },
  };
}

const variable = 'JOB_COMPLETION_INDEX';

/** Whoever names the variable himself keeps his own. */
function withIndex(container: Container): Container {
  const { env = [] } = container;
  if (env.some(({ name }) => name === variable)) return container;
  const fieldRef = { apiVersion: 'v1', fieldPath: `metadata.labels['${indexKey}']` };
  return { ...container, env: [...env, { name: variable, valueFrom: { fieldRef } }] };
}
