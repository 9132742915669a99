// The leader's part of volume tasks: it gets their volumes mounted, fails those that can't go on, and clears away.

import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import { volumeTaskLimits } from '../../../../cluster/limits/volume-tasks.ts';
import type { Change } from '../../../../cluster/objects/commands.ts';
import { isReadyNode } from '../../../../cluster/objects/conditions.ts';
import { isDeleting } from '../../../../cluster/objects/finalizers.ts';
import { deleteOp, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import { isEnded } from '../../../../cluster/objects/pod-state.ts';
import { volumeRecords } from '../../../../cluster/objects/replicated-volume.ts';
import { storage } from '../../../../cluster/objects/storage.ts';
import { parseTime } from '../../../../cluster/objects/time.ts';
import type { Node } from '../../../../cluster/objects/types.ts';
import { finished, isFinished, volumeTasks } from '../../../../cluster/objects/volume-task.ts';
import type { RestoreTask, VolumeTask } from '../../../../cluster/objects/volume-task.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { claimOfTask, podsUsing } from '../../../../cluster/state/volume-tasks.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation } from '../controller.ts';
import { keysOfAll, writeOne } from '../steps.ts';
import { createHelperPod, helperPodOf, removeHelperPod } from './helper-pod.ts';
import { advanceMove, clearMove } from './move.ts';

export const volumeTaskController: ControllerDefinition = {
  name: 'volume-tasks',
  component: 'volume-task-controller',
  keysOf: affectedTasks,
  allKeys: (state) => keysOfAll(state, volumeTasks),
  reconcile,
};

const awaited: ReadonlySet<string> = new Set([resources.pods, resources.nodes, storage.claims, volumeRecords]);

function affectedTasks(state: State, { key }: Change): readonly string[] {
  const { resource } = splitKey(key);
  if (resource === volumeTasks) return [key];
  return awaited.has(resource) ? keysOfAll(state, volumeTasks) : [];
}

function reconcile(state: State, key: string, context: ReconcileContext): Reconciliation {
  const task = get<VolumeTask>(state, key as ObjectKey);
  if (task === null) return nothing;
  if (isFinished(task)) return clearAway(state, task, context);
  const obstacle = obstacleOf(state, task);
  if (obstacle !== null) return writeOne(updateOp(volumeTasks, task, finished(task, obstacle, context.nowWallMs)));
  if (task.action === 'move') return advanceMove(state, task, context);
  return task.action === 'restore' ? keepMounted(state, task, context) : nothing;
}

function obstacleOf(state: State, task: VolumeTask): string | null {
  const claim = claimOfTask(state, task);
  // A claim that is being deleted can still be read, and a pod that holds it must not start on half of its data.
  if (claim === null || (task.action === 'move' && isDeleting(claim))) return 'its claim was deleted';
  if (task.action === 'restore' || task.phase === 'copied') return null;
  const node = get<Node>(state, objectKey(resources.nodes, '', task.node ?? ''));
  return node !== null && isReadyNode(node) ? null : `node ${task.node} is not ready`;
}

/** A claim is restored where its pod is. One that no pod uses gets a helper, so that it doesn't depend on the repository for ever. */
function keepMounted(state: State, task: RestoreTask, context: ReconcileContext): Reconciliation {
  const helper = helperPodOf(state, task),
    claim = claimOfTask(state, task);
  const isNeeded = claim !== null && !isDeleting(claim) && podsUsing(state, task.claim).every((pod) => pod === helper);
  if (helper === null) return isNeeded ? createHelperPod(task, context) : nothing;
  return isNeeded && !isEnded(helper) ? nothing : removeHelperPod(helper, context);
}

function clearAway(state: State, task: VolumeTask, context: ReconcileContext): Reconciliation {
  const helper = helperPodOf(state, task);
  if (helper !== null) return removeHelperPod(helper, context);
  const clearing = task.action === 'move' ? clearMove(state, task, context) : null;
  if (clearing !== null) return clearing;
  const keptMs = task.action === 'restore' ? 0 : volumeTaskLimits.retentionMs;
  const leftMs = Math.min(keptMs, (parseTime(task.finishedAt) ?? 0) + keptMs - context.nowWallMs);
  return leftMs > 0 ? { steps: [], requeueAfterMs: leftMs } : writeOne(deleteOp(volumeTasks, task));
}
