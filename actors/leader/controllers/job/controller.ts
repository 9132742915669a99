// The Job controller: pods that run to their end, as many at a time and in all as asked for, those that fail
// made anew; and what became of them.
// Source: Kubernetes, "Jobs", and batch/v1 in the API reference.
//
// What always holds: all that one look at a Job comes to is one command, which takes effect whole or not at
// all: pods are made, deleted and counted, and the status that says so is written, at one revision. So the
// end of a pod is counted in the moment in which the pod loses its tracking finalizer, and once, whoever dies
// when; `uncountedTerminatedPods`, Kubernetes' note between the two, stays empty. A command holds a bounded
// number of pods: the next look takes the next of them.

import { controllerUser } from '../../../../cluster/api/admission/own.ts';
import { deletion, freed, withoutFinalizer } from '../../../../cluster/api/verbs/deletion.ts';
import { endOf, trackingFinalizer } from '../../../../cluster/objects/kinds/job.ts';
import type { Job } from '../../../../cluster/objects/kinds/job.ts';
import { keyOf, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { sameContent } from '../../../../cluster/canonical.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import { limits } from '../../../../cluster/limits.ts';
import { claimable, get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Op } from '../../../../cluster/state/types.ts';
import { claim, ownersOf } from '../claim.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition, Note, ReconcileContext, Reconciliation, Step } from '../controller.ts';
import { newJobPod, isFailed, isSucceeded, isTracked } from './pods.ts';
import { withRunLease } from './run-lease.ts';
import { statusAfter } from './status.ts';
import type { Counted } from './status.ts';
import { countsAsFailure, deadlineInMs, endingOf, tallyOf } from './tally.ts';
import type { Ending, Tally } from './tally.ts';
import { successorsOf, surplusOf } from './wanted.ts';
import { creations, noteOf, podsPerCommand } from '../pod-creation.ts';
import { holdReviewMs, scheduleHold } from '../../../../cluster/state/backups/schedule-hold.ts';
import { scheduleOf } from '../../../../cluster/objects/records/projects/schedules.ts';
import { parseTime, rfc3339 } from '../../../../cluster/objects/values/time.ts';

export const jobController: ControllerDefinition = {
  name: 'job',
  component: 'job-controller',
  keysOf: (state, change) => ownersOf(state, change, resources.jobs, 'Job'),
  allKeys: (state) => list<Job>(state, resources.jobs).map((job) => keyOf(resources.jobs, job)),
  reconcile: reconcileJob,
};

const user = controllerUser('job-controller');

export function reconcileJob(state: State, key: string, context: ReconcileContext): Reconciliation {
  const job = get<Job>(state, key as ObjectKey);
  if (job === null || endOf(job) !== null || !isOurs(job)) return nothing;
  const near = claimable<Pod>(state, resources.pods, job);
  const { own, ops } = claim(job, job.spec.selector, near, resources.pods, trackingFinalizer);
  if (ops.length > 0) return { steps: [{ ops: ops.slice(0, limits.podsPerCommandMax) }] };
  const tally = tallyOf(job, own), isLeaving = job.metadata.deletionTimestamp !== undefined;
  const ending = isLeaving ? null : endingOf(job, tally, context.nowWallMs);
  const removed = isLeaving ? [] : ending !== null ? tally.active : surplusOf(job, tally);
  const counted = countedOf(job, tally, ending, removed, context);
  const idle = isLeaving || ending !== null || removed.length > 0 || job.spec.suspend === true;
  // A scheduled run that has lost its pod waits for the same things as a new run.
  const isHeld = scheduleOf(job) !== undefined
    && scheduleHold(state, job.metadata.namespace ?? '', context.nowWallMs) !== null;
  const waitedMs = context.nowWallMs - (parseTime(job.status?.startTime) ?? Infinity);
  const tenthOfTimeoutMs = (job.spec.activeDeadlineSeconds ?? Infinity) * 100;
  if (isHeld && !idle && tally.active.length === 0 && waitedMs >= Math.max(holdReviewMs, tenthOfTimeoutMs)) {
    // The wait must not use up its timeout. Each renewal is a write, so they are rare.
    const status = { ...job.status, startTime: rfc3339(context.nowWallMs) };
    return { steps: [{ ops: [updateOp(resources.jobs, job, { ...job, status })] }] };
  }
  const { indexes, waitMs } = idle || isHeld ? { indexes: [], waitMs: holdReviewMs }
    : successorsOf(job, tally, podsPerCommand(job.spec.template), context.nowWallMs);
  const made = creations(state, {
    owner: job, template: job.spec.template, user,
    newPod: (at) => withRunLease(state, newJobPod(job, indexes[at] ?? -1, tally.last.get(indexes[at] ?? -1), context)),
  }, indexes.length, context);
  const steps = stepsOf(job, tally, ending, counted, made, context);
  const againMs = idle ? Infinity : Math.min(waitMs, deadlineInMs(job, context.nowWallMs));
  return againMs === Infinity ? { steps } : { steps, requeueAfterMs: againMs };
}

/** Others may have said that they see to it. */
const isOurs = ({ spec }: Job): boolean =>
  spec.managedBy === undefined || spec.managedBy === 'kubernetes.io/job-controller';

/**
 * What is counted or deleted this time, and the pods as they are then. What goes because the Job wants fewer
 * pods is not counted; what a failure of the whole Job ends is a failure too.
 */
function countedOf(
  job: Job, { pods, last }: Tally, ending: Ending | null, removed: readonly Pod[], context: ReconcileContext,
): Counted {
  const isAll = job.metadata.deletionTimestamp !== undefined || ending !== null;
  const going = new Set(removed), kept = new Set(last.values());
  const ops: Op[] = [], after: Pod[] = [], gone: string[] = [];
  let succeeded = 0, failed = 0, bytes = 0;
  for (const pod of pods) {
    const over = isSucceeded(pod) || isFailed(job, pod);
    const isDue = going.has(pod) || (isTracked(pod) && (isAll || (over && !kept.has(pod))));
    if (isDue) bytes += JSON.stringify(pod).length;
    // New pods may take half of the entry, the Job itself some more.
    const isFull = ops.length >= limits.podsPerCommandMax
      || (ops.length > 0 && bytes > limits.entryBytesMax / 4);
    const op = !isDue || isFull ? null : going.has(pod) ? removal(pod, context)
      : withoutFinalizer(resources.pods, pod, trackingFinalizer);
    if (op === null) {
      after.push(pod);
      continue;
    }
    ops.push(op);
    if (op.op === 'update') after.push(op.object as Pod);
    if (going.has(pod)) gone.push(pod.metadata.name);
    if (!isTracked(pod)) continue;
    if (isSucceeded(pod)) succeeded += 1;
    else if ((over || ending?.type === 'FailureTarget') && countsAsFailure(job, pod)) failed += 1;
  }
  return { ops, after, gone, succeeded, failed };
}

/** It goes, and nobody waits for its end. */
const removal = (pod: Pod, { nowWallMs }: ReconcileContext): Op | null =>
  deletion(resources.pods, freed(pod, trackingFinalizer), { nowWallMs });

/**
 * One step, unless pods were refused: then they are tried by themselves, and what is to be counted does not
 * wait for them.
 */
function stepsOf(
  job: Job, tally: Tally, ending: Ending | null, counted: Counted, made: readonly Step[],
  context: ReconcileContext,
): readonly Step[] {
  const [first] = made;
  const isPlain = made.length === 1 && first?.denied === undefined && context.refusal === null;
  const joined = isPlain ? first : undefined;
  const fresh = (joined?.ops ?? []).flatMap((op) => op.op === 'create' ? [op.object as Pod] : []);
  const { status, notes } = statusAfter(job, tally, ending,
    { ...counted, after: [...counted.after, ...fresh] }, context.nowWallMs);
  const said = sameContent(job.status ?? {}, status) ? []
    : [updateOp(resources.jobs, job, { ...job, status })];
  const ops = [...said, ...counted.ops, ...joined?.ops ?? []];
  const deleted = counted.gone.map((name): Note => noteOf(job, 'SuccessfulDelete', `Deleted pod: ${name}`));
  const own: Step = {
    ops, notes: [...joined?.notes ?? [], ...deleted, ...notes],
    ...joined?.refused === undefined ? {} : { refused: joined.refused },
  };
  return [...ops.length === 0 ? [] : [own], ...joined === undefined ? made : []];
}
