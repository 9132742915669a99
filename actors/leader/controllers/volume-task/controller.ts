// The leader's part of volume tasks: it gets their volumes mounted, fails those that can't go on, and clears away.

import { splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import { volumeTaskLimits } from '../../../../cluster/limits/volume-tasks.ts';
import type { Change } from '../../../../cluster/objects/commands.ts';
import { isDeleting } from '../../../../cluster/objects/finalizers.ts';
import { deleteOp, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import { fenceLeaseKey } from '../../../../cluster/objects/records/nodes/fencing.ts';
import { isEnded, isTerminating } from '../../../../cluster/objects/kinds/pod-state.ts';
import { storageNodes, volumeRecords } from '../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { selectedNodeAnnotation, storage } from '../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolumeClaim } from '../../../../cluster/objects/kinds/storage.ts';
import { parseTime } from '../../../../cluster/objects/values/time.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { withSettings } from '../../../../cluster/objects/records/backups/volume-settings.ts';
import {
  announcesEachPrecopy,
  finished,
  isFinished,
  isOfClaim,
  isPause,
  isSwap,
  taskKey,
  volumeTasks,
  withoutProgress,
} from '../../../../cluster/objects/records/backups/volume-task.ts';
import type { BackupTask, RestoreTask, Task } from '../../../../cluster/objects/records/backups/volume-task.ts';
import { deletedVolumes } from '../../../../cluster/objects/records/volumes/deleted-volume.ts';
import type { DeletedVolume } from '../../../../cluster/objects/records/volumes/deleted-volume.ts';
import { pointRecordKey, pointRecords } from '../../../../cluster/objects/records/backups/restore-points.ts';
import type { PointRecord } from '../../../../cluster/objects/records/backups/restore-points.ts';
import { substituteNodeFor } from '../../../../cluster/state/backups/snapshot-node.ts';
import { isInTheWay } from '../../../../cluster/state/backups/snapshot-order.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { boundVolumeOf, claimOfTask, isNodeReady, podsUsing } from '../../../../cluster/state/backups/volume-tasks.ts';
import type { PeerServices } from '../../../core/services.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation } from '../controller.ts';
import { keysOfAll, separateSteps, writeOne } from '../steps.ts';
import { createHelperPod, helperPodOf, removeHelperPod } from './helper-pod.ts';
import { forceDeletion, ifLost, leaveLostVolume } from './lost-node.ts';
import { advanceMove } from './move.ts';
import { advancePoints } from './points.ts';
import { advanceBackup, advanceQuiesce, awaitsPrecopy, isAwaited } from './quiesce.ts';
import { advanceReplace } from './replace.ts';
import { clearTarget } from './swap.ts';

export function createVolumeTaskController({ nowMs }: Pick<PeerServices, 'nowMs'>): ControllerDefinition {
  /** For each record of restore points, when this leader first saw it or last counted up its ages. */
  const countedAtMs = new Map<string, number>();

  function reconcilePoints(state: State, key: string, { nowWallMs }: ReconcileContext): Reconciliation {
    const record = get<PointRecord>(state, key as ObjectKey);
    if (record === null) {
      countedAtMs.delete(key);
      return nothing;
    }
    const sinceMs = countedAtMs.get(key) ?? nowMs();
    const { hasCounted, ...next } = advancePoints(state, record, nowWallMs, nowMs() - sinceMs);
    countedAtMs.set(key, hasCounted === true ? nowMs() : sinceMs);
    return next;
  }

  return {
    name: 'volume-tasks',
    component: 'volume-task-controller',
    keysOf: (state, change) => [...affectedTasks(state, change), ...affectedPoints(state, change)],
    allKeys: (state) => [...keysOfAll(state, volumeTasks), ...keysOfAll(state, pointRecords)],
    reconcile: (state, key, context) =>
      splitKey(key as ObjectKey).resource === pointRecords
        ? reconcilePoints(state, key, context)
        : reconcileTask(state, key, context),
    forget: (key) => void countedAtMs.delete(key),
  };
}

const awaited: ReadonlySet<string> = new Set([
  resources.pods,
  resources.nodes,
  storage.claims,
  storageNodes,
  volumeRecords,
  deletedVolumes,
]);

function affectedTasks(state: State, { key, type, object, previous }: Change): readonly string[] {
  const { resource } = splitKey(key);
  if (resource === volumeTasks && [object, previous].some((each) => concernsJoint(state, each as Task | null)))
    return keysOfAll(state, volumeTasks);
  // A restore in place waits for the task that fills its new volume to go or to run out of room, and for the others of its group.
  if (resource === volumeTasks)
    return type === 'DELETED' || 'group' in object || 'lacksRoom' in object
      ? keysOfAll(state, volumeTasks)
      : [key, ...partnersOf(object as Task).map(taskKey), ...waitingTasks(state)];
  return awaited.has(resource) ? keysOfAll(state, volumeTasks) : [];
}

/** All tasks of a joint snapshot wait for each other. */
function concernsJoint(state: State, task: Task | null): boolean {
  const backup = task?.action === 'quiesce' ? get<Task>(state, taskKey(task.backup)) : task;
  return backup?.action === 'backup' && backup.joint !== undefined;
}

const waitingTasks = (state: State): readonly string[] =>
  list<Task>(state, volumeTasks).flatMap(({ after, metadata }) => (after === undefined ? [] : taskKey(metadata.name)));

function affectedPoints(state: State, { key, type, object }: Change): readonly string[] {
  const { resource } = splitKey(key);
  if (resource === pointRecords) return [key];
  if (resource === deletedVolumes) {
    const { point, claim } = object as DeletedVolume;
    return point === undefined ? [] : [pointRecordKey(claim.namespaceUid)];
  }
  const matters = resource === volumeTasks || (resource === resources.namespaces && type === 'DELETED');
  return matters ? keysOfAll(state, pointRecords) : [];
}

const partnersOf = (task: Task): readonly string[] =>
  task.action === 'quiesce' ? [task.backup] : task.action === 'backup' ? (task.quiescing ?? []) : [];

function reconcileTask(state: State, key: string, context: ReconcileContext): Reconciliation {
  const task = get<Task>(state, key as ObjectKey);
  if (task === null) return nothing;
  const configuring = task.action === 'restore' ? configureVolume(state, task) : null;
  if (configuring !== null) return configuring;
  if (isFinished(task)) return clearAway(state, task, context);
  const { after, ...unblocked } = task;
  if (after?.every((name) => !isInTheWay(state, name)) && !awaitsPrecopy(state, task))
    return writeOne(updateOp<Task>(volumeTasks, task, unblocked));
  if (task.action === 'quiesce') return advanceQuiesce(state, task, context);
  if (task.action === 'replace') return advanceReplace(state, task, context);
  const handover = task.action === 'backup' ? handOver(state, task) : null;
  if (handover !== null) return handover;
  const obstacle = obstacleOf(state, task);
  if (obstacle !== null) return writeOne(updateOp(volumeTasks, task, finished(task, obstacle, context.nowWallMs)));
  if (task.action === 'backup') return advanceBackup(state, task, context);
  if (task.action === 'move') return advanceMove(state, task, context);
  if (task.action !== 'restore') return nothing;
  return leaveLostVolume(state, task, context) ?? keepMounted(state, task, context);
}

/** Passes a backup to another copy's node, which begins it anew. Null if it stays where it is. */
function handOver(state: State, task: BackupTask): Reconciliation | null {
  const node = substituteNodeFor(state, task);
  if (node === undefined) return null;
  const { reached: _, ...fresh } = withoutProgress(task);
  const precopy = task.precopy !== undefined && announcesEachPrecopy(task) && { precopy: 'wanted' as const };
  return writeOne(updateOp<Task>(volumeTasks, task, { ...fresh, ...precopy, node }));
}

function obstacleOf(state: State, task: Task): string | null {
  if (isOfClaim(task)) {
    const claim = claimOfTask(state, task);
    // A claim that is being deleted can still be read, and a pod that holds it must not start on half of its data.
    if (claim === null || (isSwap(task) && isDeleting(claim))) return 'its claim was deleted';
  }
  if (task.action === 'restore' || task.phase === 'copied') return null;
  return isNodeReady(state, task.node) ? null : `node ${task.node} is not ready`;
}

/** Gives the new volume what had been set on the old one. Null if there is nothing to give, or no volume yet. */
function configureVolume(state: State, task: RestoreTask): Reconciliation | null {
  const { volume: settings, ...configured } = task;
  const volume = boundVolumeOf(state, claimOfTask(state, task));
  if (settings === undefined || volume === null) return null;
  const ops = [
    updateOp(storage.volumes, volume, withSettings(volume, settings)),
    updateOp(volumeTasks, task, configured),
  ];
  return { steps: [{ ops }] };
}

/** A claim is restored where its pod is. One that no pod uses gets a helper, so that it doesn't depend on the repository for ever. */
function keepMounted(state: State, task: RestoreTask, context: ReconcileContext): Reconciliation {
  const helper = helperPodOf(state, task),
    claim = claimOfTask(state, task);
  const isNeeded = claim !== null && !isDeleting(claim) && podsUsing(state, task.claim).every((pod) => pod === helper);
  if (helper === null) return isNeeded ? createHelperPod(state, task, context, pinnedNode(state, claim)) : nothing;
  const dropping = dropLostHelper(state, helper, context);
  if (dropping !== null) return dropping;
  if (!isNeeded) return removeHelperPod(helper, context);
  return isEnded(helper) ? retryHelper(task, helper, context) : nothing;
}

/** A node that has just rejected the helper would reject the next one too. So report its reason, and wait. */
function retryHelper(task: RestoreTask, helper: Pod, context: ReconcileContext): Reconciliation {
  // The age is negative if a former leader's clock was ahead.
  const ageMs = Math.abs(context.nowWallMs - (parseTime(helper.metadata.creationTimestamp) ?? 0));
  const leftMs = volumeTaskLimits.restoreRetryMs - ageMs;
  if (leftMs <= 0 || isDeleting(helper)) return removeHelperPod(helper, context);
  const reason = (helper.status?.message ?? 'it ended').slice(0, volumeTaskLimits.messageCharsMax).toWellFormed();
  // With the time, a command can tell a new failure from one that happened before it started.
  const { creationTimestamp } = helper.metadata;
  const message = `at ${creationTimestamp} on node ${helper.spec.nodeName}: the pod that mounts the claim can't run: ${reason}`;
  if (task.message !== message) return writeOne(updateOp(volumeTasks, task, { ...task, message }));
  return { steps: [], requeueAfterMs: leftMs };
}

/** A local volume may have been put on the node of the old one, whatever its taints. */
function pinnedNode(state: State, claim: PersistentVolumeClaim): string | null {
  const node = claim.metadata.annotations?.[selectedNodeAnnotation] ?? null;
  return isNodeReady(state, node) ? node : null;
}

const isFenced = (state: State, helper: Pod): boolean => get(state, fenceLeaseKey(helper.metadata.uid)) !== null;

/**
 * Null while the helper's node is ready. Fencing removes a helper with a replicated volume once it has certainly
 * stopped, so force is then only for a node that goes on renewing the lease, but can't stop the pod.
 */
function dropLostHelper(state: State, helper: Pod, context: ReconcileContext): Reconciliation | null {
  const { nodeName } = helper.spec;
  const force = (): Reconciliation => ({ steps: separateSteps(forceDeletion(helper, context)) });
  if (!isFenced(state, helper)) return ifLost(state, nodeName, context, force);
  if (isTerminating(helper)) return ifLost(state, nodeName, context, force, volumeTaskLimits.stuckHelperMs);
  return ifLost(state, nodeName, context, () => removeHelperPod(helper, context));
}

function dismissHelper(state: State, helper: Pod, context: ReconcileContext): Reconciliation {
  if (isFenced(state, helper) && !isTerminating(helper)) return removeHelperPod(helper, context);
  return dropLostHelper(state, helper, context) ?? removeHelperPod(helper, context);
}

function clearAway(state: State, task: Task, context: ReconcileContext): Reconciliation {
  const helper = isOfClaim(task) ? helperPodOf(state, task) : null;
  if (helper !== null) return dismissHelper(state, helper, context);
  const clearing = isSwap(task) ? clearTarget(state, task, context) : null;
  if (clearing !== null) return clearing;
  if (isPause(task)) return isAwaited(state, task) ? nothing : writeOne(deleteOp(volumeTasks, task));
  // Its result is read when the upload has ended, however long that takes.
  const backup = task.action === 'quiesce' ? get<Task>(state, taskKey(task.backup)) : null;
  if (backup !== null && !isFinished(backup)) return nothing;
  const keptMs = task.action === 'restore' ? 0 : volumeTaskLimits.retentionMs;
  const leftMs = Math.min(keptMs, (parseTime(backup?.finishedAt ?? task.finishedAt) ?? 0) + keptMs - context.nowWallMs);
  return leftMs > 0 ? { steps: [], requeueAfterMs: leftMs } : writeOne(deleteOp(volumeTasks, task));
}
