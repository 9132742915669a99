// Remembers what the objects forget: how often a pod has lost its readiness, and a CronJob's last failed Job.
//
// Every member records the changes that it applies, so a new leader knows as much as the old one and the log holds
// nothing extra. There is at most one small record for each pod and CronJob, and it goes with its object.

import { objectKey } from '../../../cluster/ids.ts';
import type { ObjectKey } from '../../../cluster/ids.ts';
import { conditionOf, isReady } from '../../../cluster/objects/conditions.ts';
import type { CronJob } from '../../../cluster/objects/job.ts';
import { controllerOf, resources } from '../../../cluster/objects/objects.ts';
import { isActive } from '../../../cluster/objects/pod-state.ts';
import { parseTime } from '../../../cluster/objects/time.ts';
import type { KubeObject, Pod } from '../../../cluster/objects/types.ts';
import { get } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Change } from '../../../cluster/state/types.ts';
import { jobOutcome } from './causes.ts';
import { runOf } from './cron-job-failure.ts';
import type { Run } from './cron-job-failure.ts';

export interface ApplicationHistory {
  record(changes: readonly Change[], state: State): void;
  /** Forgets the objects that a snapshot has removed. */
  prune(state: State): void;
  flappingPods(state: State, nowMs: number): Pod[];
  /** The last Job that was deleted without having succeeded. */
  lastFailedJob(cronJob: KubeObject): Run | undefined;
}

/** A pod flaps once it has lost its readiness this often, and until it has gone this long without a loss. */
const flap = { lossesMin: 3, calmMs: 600_000 };

export function createApplicationHistory(): ApplicationHistory {
  const losses = new Map<ObjectKey, { readonly count: number; readonly atMs: number }>();
  const failedJobs = new Map<ObjectKey, Run>();

  function recordPod(key: ObjectKey, pod: Pod, previous: Pod): void {
    // A container that has ended is a crash, and a pod whose containers are ready was marked down with its node.
    const containers = pod.status?.containerStatuses ?? [];
    if (!isReady(previous) || isReady(pod) || !containers.some(({ ready, state }) => !ready && state?.running)) return;
    if (containers.some((each, at) => each.restartCount !== previous.status?.containerStatuses?.[at]?.restartCount))
      return;
    const atMs = parseTime(conditionOf(pod.status?.conditions, 'Ready')?.lastTransitionTime) ?? 0;
    const last = losses.get(key);
    losses.set(key, { atMs, count: last !== undefined && atMs - last.atMs < flap.calmMs ? last.count + 1 : 1 });
  }

  const cronJobKey = ({ metadata }: KubeObject, name = metadata.name): ObjectKey =>
    objectKey(resources.cronJobs, metadata.namespace ?? '', name);

  function recordDeletion(state: State, job: KubeObject): void {
    const owner = controllerOf(job);
    if (owner?.kind !== 'CronJob' || jobOutcome(job) === 'Completed') return;
    const key = cronJobKey(job, owner.name);
    const cronJob = get<CronJob>(state, key);
    // An unfinished Job counts only where the next run replaces it. Otherwise a user has deleted it.
    const hasFailed = jobOutcome(job) === 'Failed' || cronJob?.spec.concurrencyPolicy === 'Replace';
    if (hasFailed && cronJob?.metadata.uid === owner.uid) failedJobs.set(key, runOf(job));
  }

  return {
    record(changes, state) {
      for (const { type, key, object, previous } of changes) {
        if (type === 'DELETED') {
          losses.delete(key);
          failedJobs.delete(key);
          if (object.kind === 'Job') recordDeletion(state, object);
        } else if (previous !== null && key.startsWith(`${resources.pods}/`))
          recordPod(key, object as Pod, previous as Pod);
      }
    },
    prune(state) {
      for (const records of [losses, failedJobs])
        for (const key of records.keys()) if (get(state, key) === null) records.delete(key);
    },
    flappingPods: (state, nowMs) =>
      [...losses]
        .filter(([, { count, atMs }]) => count >= flap.lossesMin && nowMs - atMs < flap.calmMs)
        .flatMap(([key]) => get<Pod>(state, key) ?? [])
        .filter(isActive),
    lastFailedJob: (cronJob) => failedJobs.get(cronJobKey(cronJob)),
  };
}
