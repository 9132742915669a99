// Restores a claim in place. The backup goes into a new volume while the application runs; then its pods are stopped
// and one command swaps the volumes. Until that command, failing or cancelling leaves the claim as it was.

import { deletion } from '../../../../cluster/api/verbs/deletion.ts';
import { createOp, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import { localVolumeOf, storage, volumeKey } from '../../../../cluster/objects/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../../cluster/objects/storage.ts';
import {
  newRestoreTask,
  restoredAnnotation,
  taskKey,
  taskNameFor,
  volumeTasks,
} from '../../../../cluster/objects/volume-task.ts';
import type { ReplaceTask } from '../../../../cluster/objects/volume-task.ts';
import { get } from '../../../../cluster/state/query.ts';
import { recordOf } from '../../../../cluster/state/replicated-volumes.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { boundVolumeOf, moveTargetClaim, podsUsing } from '../../../../cluster/state/volume-tasks.ts';
import { nothing } from '../controller.ts';
import type { ReconcileContext, Reconciliation } from '../controller.ts';
import { separateSteps, writeOne } from '../steps.ts';
import { forceDeletion, ifLost } from './lost-node.ts';
import { fail, swapVolumes } from './swap.ts';

export function advanceReplace(state: State, task: ReplaceTask, context: ReconcileContext): Reconciliation {
  const { refusal, nowWallMs } = context;
  if (refusal?.reason === 'Forbidden' || refusal?.reason === 'Invalid') return fail(task, refusal.message, context);
  const target = moveTargetClaim(state, task);
  if (target === null) return fail(task, 'its new volume was deleted', context);
  const volume = boundVolumeOf(state, target);
  // The restore's task goes once its helper pod has.
  const isFilled =
    target.metadata.annotations?.[restoredAnnotation] !== undefined &&
    get(state, taskKey(taskNameFor('restore', target.metadata.uid))) === null;
  if (volume === null || !isFilled || recordOf(state, volume.metadata.name)?.attachment) return nothing;
  const home = localVolumeOf(volume)?.node;
  const refilling = ifLost(state, home, context, () => refill(task, target, context));
  if (refilling !== null) return refilling;
  if (task.phase === 'preparing') return writeOne(updateOp(volumeTasks, task, { ...task, phase: 'stopping' }));

  // The claim is closed by now, so no pod that comes later can open the old volume.
  const pods = podsUsing(state, task.claim);
  const { stopping } = task;
  if (stopping === null)
    return writeOne(updateOp(volumeTasks, task, { ...task, stopping: pods.map(({ metadata }) => metadata.uid) }));
  const remove = (left: typeof pods) => left.flatMap((pod) => deletion(resources.pods, pod, { nowWallMs }) ?? []);
  const left = pods.filter(({ metadata }) => stopping.includes(metadata.uid));
  if (left.length > 0) {
    const removing = separateSteps(remove(left));
    if (removing.length > 0) return { steps: removing };
    // Pods on a lost node can only write to the old local volume, which is retired. Fencing ends those of a replicated one.
    const old = get<PersistentVolume>(state, volumeKey(task.source));
    const forcing = (): Reconciliation => ({
      steps: separateSteps(left.flatMap((pod) => forceDeletion(pod, context))),
    });
    return ifLost(state, old === null ? undefined : localVolumeOf(old)?.node, context, forcing) ?? nothing;
  }

  // A new pod may have been placed beside the old local volume.
  const stranded = pods.filter(({ spec }) => home !== undefined && spec.nodeName && spec.nodeName !== home);
  return swapVolumes(state, task, context, remove(stranded));
}

/** The new local volume is whole, but its node is lost. The claim opens again while another is filled. */
function refill(task: ReplaceTask, target: PersistentVolumeClaim, context: ReconcileContext): Reconciliation {
  const { repository, snapshot = null } = task;
  if (!repository) return fail(task, 'the node of its new volume is not ready; try again', context);
  const { [restoredAnnotation]: _, ...annotations } = target.metadata.annotations ?? {};
  const birth = { uid: context.newUid(), nowWallMs: context.nowWallMs };
  const ops = [
    updateOp(storage.claims, target, { ...target, metadata: { ...target.metadata, annotations } }),
    createOp(volumeTasks, newRestoreTask(target, { repository, snapshot }, birth)),
    updateOp(volumeTasks, task, { ...task, phase: 'preparing', stopping: null }),
  ];
  return { steps: [{ ops }] };
}
