// Restores a claim in place, or a group of them together. The backup goes into new volumes while the application runs;
// then its pods are stopped and one command swaps all volumes. Until then, failing or cancelling changes no claim.

import { deletion } from '../../../../cluster/api/verbs/deletion.ts';
import { objectKey } from '../../../../cluster/ids.ts';
import type { Op } from '../../../../cluster/objects/commands.ts';
import { isDeleting } from '../../../../cluster/objects/finalizers.ts';
import { createOp, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import { replicatedProvisioner } from '../../../../cluster/objects/kinds/replicated-class.ts';
import { claimKey, classKey, localVolumeOf, storage, volumeKey } from '../../../../cluster/objects/kinds/storage.ts';
import type {
  PersistentVolume,
  PersistentVolumeClaim,
  StorageClass,
} from '../../../../cluster/objects/kinds/storage.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import {
  finished,
  newRestoreTask,
  restoredAnnotation,
  taskKey,
  taskNameFor,
  volumeTasks,
} from '../../../../cluster/objects/records/backups/volume-task.ts';
import type { ReplaceTask } from '../../../../cluster/objects/records/backups/volume-task.ts';
import { isCopyLost } from '../../../../cluster/state/backups/point-copies.ts';
import { pointRecordOf } from '../../../../cluster/state/backups/restore-points.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import { recordOf } from '../../../../cluster/state/volumes/replicated-volumes.ts';
import type { State } from '../../../../cluster/state/state.ts';
import {
  allTasks,
  boundVolumeOf,
  claimOfTask,
  isNodeReady,
  moveTargetClaim,
  podsUsing,
  unfinishedTask,
} from '../../../../cluster/state/backups/volume-tasks.ts';
import { nothing } from '../controller.ts';
import type { ReconcileContext, Reconciliation } from '../controller.ts';
import { separateSteps } from '../steps.ts';
import { roomProblem } from '../volume/replicated/provisioning.ts';
import { forceDeletion, ifLost } from './lost-node.ts';
import { awaitIrreplaceablePod, fail, swapVolumes } from './swap.ts';
import type { Job } from '../../../../cluster/objects/kinds/job.ts';
import { isEnded } from '../../../../cluster/objects/kinds/pod-state.ts';
import { isRunInProgress, scheduleOf } from '../../../../cluster/objects/records/projects/schedules.ts';
import { withCondition } from '../../../../cluster/objects/conditions.ts';
import { withAt } from '../../../../cluster/objects/fields.ts';
import { rfc3339 } from '../../../../cluster/objects/values/time.ts';

export function advanceReplace(state: State, task: ReplaceTask, context: ReconcileContext): Reconciliation {
  if (task.phase === 'holding')
    return claimOfTask(state, task) === null ? fail(task, 'its claim was deleted', context) : nothing;
  const members = membersOf(state, task);
  const tasks = members.filter(({ phase }) => phase !== 'failed');
  // The first acts for all.
  if (tasks[0]?.metadata.uid !== task.metadata.uid) return nothing;
  const updateAll = (change: (each: ReplaceTask) => ReplaceTask, more: readonly Op[] = []): Reconciliation => ({
    steps: [{ ops: [...more, ...tasks.map((each) => updateOp(volumeTasks, each, change(each)))] }],
  });
  const failAll = (why: string): Reconciliation => updateAll((each) => finished(each, why, context.nowWallMs));

  const { refusal } = context;
  if (refusal?.reason === 'Forbidden' || refusal?.reason === 'Invalid') return failAll(refusal.message);
  if (members.length < (task.group?.size ?? 1)) return failAll('it was cancelled');
  for (const member of members) {
    const obstacle = member.phase === 'failed' ? member.message : obstacleOf(state, member);
    if (obstacle !== null) return failAll(obstacle);
  }
  const shortage = tasks.map((each) => shortageOf(state, each)).find((each) => each !== null);
  if (shortage !== undefined)
    return updateAll((each) => ({ ...finished(each, shortage, context.nowWallMs), lacksRoom: true }));
  const filled = tasks.filter((each) => isFilled(state, each));
  for (const each of filled) {
    // The claims open again while another volume is filled.
    const refilling = ifLost(state, newHomeOf(state, each), context, () =>
      each.repository
        ? updateAll((one) => ({ ...one, phase: 'preparing', stopping: null }), refill(state, each, context))
        : failAll('the node of its new volume is not ready; try again'),
    );
    if (refilling !== null) return refilling;
  }
  if (filled.length < tasks.length) return nothing;
  const waiting = awaitJobs(state, tasks, context);
  if (waiting !== null) return waiting;
  if (task.group?.maySwitch === false) return nothing;
  if (task.phase === 'preparing')
    return splitsPod(state, tasks)
      ? failAll('the local claims of one pod were filled on different nodes; try again')
      : updateAll((each) => ({ ...each, phase: 'stopping' }));
  // The claims are closed by now, so no pod that comes later can open an old volume.
  if (task.stopping === null)
    return updateAll((each) => ({
      ...each,
      stopping: podsUsing(state, each.claim).map(({ metadata }) => metadata.uid),
    }));
  const stranded = tasks.flatMap((each) => strandedPods(state, each));
  return (
    stopScheduledRuns(state, task.claim.namespace, context) ??
    stopPods(state, tasks, context) ??
    swapVolumes(state, tasks, context, removal(stranded, context))
  );
}

const membersOf = (state: State, task: ReplaceTask): readonly ReplaceTask[] =>
  task.group === undefined
    ? [task]
    : allTasks(state).filter(
        (each): each is ReplaceTask => each.action === 'replace' && each.group?.id === task.group?.id,
      );

/**
 * Waits for the Jobs that have started during the fill. A rollback waits for them itself before it stops the services.
 * Once it allows the switch, a later Job must not prolong that outage.
 */
function awaitJobs(state: State, tasks: readonly ReplaceTask[], context: ReconcileContext): Reconciliation | null {
  for (const task of tasks) {
    const isPoint = pointRecordOf(state, task.claim.namespace)?.kept[0]?.group === task.group?.id;
    if (task.phase !== 'preparing' || (isPoint && task.group?.maySwitch === true)) continue;
    const waiting = awaitIrreplaceablePod(state, task, context);
    if (waiting !== null) return waiting;
  }
  return null;
}

function obstacleOf(state: State, task: ReplaceTask): string | null {
  const { namespace, name } = task.claim;
  const needed = task.absent ? get(state, objectKey(resources.namespaces, '', namespace)) : claimOfTask(state, task);
  if (needed === null || isDeleting(needed)) return `${task.absent ? 'the namespace' : `claim ${name}`} was deleted`;
  if (task.absent && get(state, claimKey(namespace, name)) !== null)
    return `claim ${name} was created meanwhile; try again`;
  return moveTargetClaim(state, task) === null
    ? `the new volume of claim ${name} was deleted`
    : copyObstacleOf(state, task);
}

/** A restore point's copy can fill a volume only on its own node. */
function copyObstacleOf(state: State, task: ReplaceTask): string | null {
  const copy = task.snapshot?.copy;
  if (copy === undefined || isFilled(state, task)) return null;
  const subject = `the restore point's copy of ${task.claim.name}`;
  if (isCopyLost(state, copy)) return `${subject} is no longer on node ${copy.node}`;
  return isNodeReady(state, copy.node) ? null : `${subject} is on node ${copy.node}, which is not ready`;
}

/** Why there is no room for the new volume. The application runs on the old one meanwhile, so nothing waits for room. */
function shortageOf(state: State, task: ReplaceTask): string | null {
  const target = moveTargetClaim(state, task);
  if (target === null) return null;
  const subject = `there is no room for a second volume of ${task.claim.name}`;
  const filling = unfinishedTask(state, 'restore', target.metadata.uid);
  if (filling?.lacksRoom === true) return `${subject} ${filling.message}`;
  const storageClass = get<StorageClass>(state, classKey(task.className));
  if (target.spec.volumeName || storageClass?.provisioner !== replicatedProvisioner) return null;
  const problem = roomProblem(state, target, storageClass);
  return problem === null ? null : `${subject}: ${problem}`;
}

function isFilled(state: State, task: ReplaceTask): boolean {
  const target = moveTargetClaim(state, task);
  const volume = boundVolumeOf(state, target);
  if (volume === null || target?.metadata.annotations?.[restoredAnnotation] === undefined) return false;
  // The restore's task goes once its helper pod has.
  const filling = get(state, taskKey(taskNameFor('restore', target.metadata.uid)));
  return filling === null && !recordOf(state, volume.metadata.name)?.attachment;
}

const homeOf = (volume: PersistentVolume | null): string | undefined =>
  volume === null ? undefined : localVolumeOf(volume)?.node;
const newHomeOf = (state: State, task: ReplaceTask): string | undefined =>
  homeOf(boundVolumeOf(state, moveTargetClaim(state, task)));

/** A lost node may return after only some of its new volumes have been given up. */
function splitsPod(state: State, tasks: readonly ReplaceTask[]): boolean {
  const needs = tasks.flatMap((task) => {
    const home = newHomeOf(state, task);
    return home === undefined ? [] : podsUsing(state, task.claim).map(({ metadata }) => [metadata.uid, home] as const);
  });
  const homes = new Map(needs);
  return needs.some(([pod, home]) => homes.get(pod) !== home);
}

/** A new pod may have been placed beside the old local volume. */
function strandedPods(state: State, task: ReplaceTask): readonly Pod[] {
  const home = newHomeOf(state, task);
  return podsUsing(state, task.claim).filter(
    ({ spec }) => home !== undefined && spec.nodeName && spec.nodeName !== home,
  );
}

const removal = (pods: readonly Pod[], { nowWallMs }: ReconcileContext): Op[] =>
  [...new Map(pods.map((pod) => [pod.metadata.uid, pod])).values()].flatMap(
    (pod) => deletion(resources.pods, pod, { nowWallMs }) ?? [],
  );

/**
 * A scheduled run that only talks to the database would begin on one state of the data, and end on another. Null once
 * none is left on a node that is ready.
 */
function stopScheduledRuns(state: State, namespace: string, context: ReconcileContext): Reconciliation | null {
  const jobs = list<Job>(state, resources.jobs, namespace).filter(isRunInProgress);
  const pods = list<Pod>(state, resources.pods, namespace).filter(
    (pod) => scheduleOf(pod) !== undefined && !isEnded(pod),
  );
  const message = "stopped, because the project's data was restored";
  const failure = { type: 'FailureTarget', status: 'True', reason: 'DataRestored', message } as const;
  // The run fails, because a repeat could run a newer release's code on the older data.
  const ops = jobs.flatMap((job) => {
    const conditions = job.status?.conditions ?? [];
    if (conditions.some(({ type }) => type === 'FailureTarget' || type === 'SuccessCriteriaMet')) return [];
    const failing = withCondition(conditions, failure, rfc3339(context.nowWallMs));
    return updateOp(resources.jobs, job, withAt(job, 'status.conditions', failing));
  });
  const steps = separateSteps(ops.length > 0 ? ops : removal(pods, context));
  if (steps.length > 0) return { steps };
  return pods.some(({ spec }) => isNodeReady(state, spec.nodeName ?? null)) ? nothing : null;
}

/** Null once every pod is gone that may have had an old volume open. */
function stopPods(state: State, tasks: readonly ReplaceTask[], context: ReconcileContext): Reconciliation | null {
  const leftOf = ({ claim, stopping }: ReplaceTask): readonly Pod[] =>
    podsUsing(state, claim).filter(({ metadata }) => stopping?.includes(metadata.uid));
  const waiting = tasks.filter((task) => leftOf(task).length > 0);
  if (waiting.length === 0) return null;
  const removing = separateSteps(removal(waiting.flatMap(leftOf), context));
  if (removing.length > 0) return { steps: removing };
  for (const task of waiting) {
    // Pods on a lost node can only write to the old local volume, which is retired. Fencing ends those of a replicated one.
    const forcing = ifLost(state, homeOf(get<PersistentVolume>(state, volumeKey(task.source))), context, () => ({
      steps: separateSteps(leftOf(task).flatMap((pod) => forceDeletion(pod, context))),
    }));
    if (forcing !== null) return forcing;
  }
  return nothing;
}

/** The new local volume is whole, but its node is lost. */
function refill(state: State, task: ReplaceTask, context: ReconcileContext): Op[] {
  const { repository = null, snapshot = null } = task;
  const target = moveTargetClaim(state, task) as PersistentVolumeClaim;
  const { [restoredAnnotation]: _, ...annotations } = target.metadata.annotations ?? {};
  const birth = { uid: context.newUid(), nowWallMs: context.nowWallMs };
  return [
    updateOp(storage.claims, target, { ...target, metadata: { ...target.metadata, annotations } }),
    createOp(volumeTasks, newRestoreTask(target, { repository, snapshot }, birth)),
  ];
}
