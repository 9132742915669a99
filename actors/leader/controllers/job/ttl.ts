// Jobs that are over go once the time is up that they were given for then, and their pods before them.
// Source: Kubernetes, "Automatic Cleanup for Finished Jobs".
// What always holds: the time counts from the Job's last condition, so it outlives a leader. One whose clock
// was ahead has put it off: it counts anew.

import { deletion } from '../../../../cluster/api/verbs/deletion.ts';
import { endOf } from '../../../../cluster/objects/kinds/job.ts';
import type { Job } from '../../../../cluster/objects/kinds/job.ts';
import { keyOf, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import { isAhead, parseTime, rfc3339 } from '../../../../cluster/objects/values/time.ts';
import { splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation } from '../controller.ts';

export const ttlController: ControllerDefinition = {
  name: 'ttl-after-finished',
  component: 'ttl-after-finished-controller',
  keysOf: (_, { type, key, object }) =>
    splitKey(key).resource === resources.jobs && type !== 'DELETED' && expires(object as Job) ? [key] : [],
  allKeys: (state) => list<Job>(state, resources.jobs).filter(expires)
    .map((job) => keyOf(resources.jobs, job)),
  reconcile: expire,
};

const expires = (job: Job): boolean => job.spec.ttlSecondsAfterFinished !== undefined
  && endOf(job) !== null && job.metadata.deletionTimestamp === undefined;

function expire(state: State, key: string, { nowWallMs }: ReconcileContext): Reconciliation {
  const job = get<Job>(state, key as ObjectKey);
  if (job === null || !expires(job)) return nothing;
  const endedMs = parseTime(endOf(job)?.lastTransitionTime) ?? nowWallMs;
  if (isAhead(endedMs, nowWallMs)) {
    return { steps: [{ ops: [updateOp(resources.jobs, job, endedNow(job, rfc3339(nowWallMs)))] }] };
  }
  const leftMs = endedMs + (job.spec.ttlSecondsAfterFinished ?? 0) * 1000 - nowWallMs;
  if (leftMs > 0) return { steps: [], requeueAfterMs: leftMs };
  const op = deletion(resources.jobs, job, { nowWallMs, propagation: 'Foreground' });
  return op === null ? nothing : { steps: [{ ops: [op] }] };
}

function endedNow(job: Job, now: string): Job {
  const end = endOf(job), { conditions = [], completionTime, ...status } = job.status ?? {};
  return { ...job, status: {
    ...status, ...completionTime === undefined ? {} : { completionTime: now },
    conditions: conditions.map((one) => one === end ? { ...one, lastTransitionTime: now } : one),
  } };
}
