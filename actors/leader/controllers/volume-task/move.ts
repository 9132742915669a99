// Moves a local claim to a replicated volume. The claim keeps its old volume until the last step, which is one
// command, so a move that fails or is cancelled leaves the application as it was.

import { persistentVolumeClaim as claimResource } from '../../../../cluster/api/resources/volumes.ts';
import { deletion } from '../../../../cluster/api/verbs/deletion.ts';
import { volumeTaskLimits } from '../../../../cluster/limits/volume-tasks.ts';
import { isReady } from '../../../../cluster/objects/conditions.ts';
import { createOp, newborn, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import { isActive } from '../../../../cluster/objects/kinds/pod-state.ts';
import { storageNodeKey } from '../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { StorageNode } from '../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { selectedNodeAnnotation, storage } from '../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolumeClaim } from '../../../../cluster/objects/kinds/storage.ts';
import { parseTime } from '../../../../cluster/objects/values/time.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { taskLabel, volumeTasks } from '../../../../cluster/objects/records/backups/volume-task.ts';
import type { MoveTask } from '../../../../cluster/objects/records/backups/volume-task.ts';
import { get } from '../../../../cluster/state/query.ts';
import { recordOf } from '../../../../cluster/state/volumes/replicated-volumes.ts';
import type { State } from '../../../../cluster/state/state.ts';
import {
  claimOfTask,
  moveTargetClaim,
  moveTargetOf,
  podsUsing,
} from '../../../../cluster/state/backups/volume-tasks.ts';
import { nothing } from '../controller.ts';
import type { ReconcileContext, Reconciliation } from '../controller.ts';
import { separateSteps, writeOne } from '../steps.ts';
import { createHelperPod, helperPodOf, removeHelperPod } from './helper-pod.ts';
import { awaitIrreplaceablePod, fail, swapVolumes } from './swap.ts';
import { withConfinedMark } from '../../../../cluster/api/admission/confinement.ts';
import { fillingAnnotations } from '../../../../cluster/objects/kinds/replicated-class.ts';

export function advanceMove(state: State, task: MoveTask, context: ReconcileContext): Reconciliation {
  const { refusal, nowWallMs } = context,
    helper = helperPodOf(state, task);
  // A quota, for example. Trying again would keep the application down.
  if (refusal?.reason === 'Forbidden' || refusal?.reason === 'Invalid') return fail(task, refusal.message, context);
  if (task.phase === 'preparing') return prepare(state, task, helper, context);
  if (task.phase === 'copied')
    return helper === null ? switchOver(state, task, context) : removeHelperPod(helper, context);
  if (helper === null || !isActive(helper)) return fail(task, 'its helper pod was stopped', context);
  // The node has lost its precopy, and is making another. The pods can run meanwhile.
  if (task.precopy === 'wanted')
    return writeOne(updateOp(volumeTasks, task, { ...task, phase: 'preparing', stopping: [] }));
  if (task.phase !== 'stopping') return nothing;
  const left = podsUsing(state, task.claim).filter(({ metadata }) => task.stopping.includes(metadata.uid));
  if (left.length === 0) return writeOne(updateOp(volumeTasks, task, { ...task, phase: 'running' }));
  return { steps: separateSteps(left.flatMap((pod) => deletion(resources.pods, pod, { nowWallMs }) ?? [])) };
}

/** The application keeps running until the new volume is mounted beside the old one, and has most of its files. */
function prepare(state: State, task: MoveTask, helper: Pod | null, context: ReconcileContext): Reconciliation {
  if (moveTargetClaim(state, task) === null) return writeOne(createOp(storage.claims, newTarget(state, task, context)));
  const problem = get<StorageNode>(state, storageNodeKey(task.node ?? ''))?.problem ?? null;
  if (problem !== null) return fail(task, `node ${task.node} can't mount a replicated volume: ${problem}`, context);
  if (helper === null) return createHelperPod(state, task, context, task.node);
  if (!isActive(helper))
    return fail(task, `its helper pod was stopped: ${helper.status?.message ?? 'it was deleted'}`, context);
  if (task.precopy === 'wanted') return nothing;
  if (isReady(helper) && task.precopy === undefined)
    return writeOne(updateOp(volumeTasks, task, { ...task, precopy: 'wanted' }));
  if (isReady(helper) || task.precopy === 'done') {
    const waiting = awaitIrreplaceablePod(state, task, context);
    if (waiting !== null) return waiting;
    // The claim closes with this write. A pod that starts just before it commits is missing from the list, but the
    // node refuses to copy while a container uses the claim.
    const stopping = podsUsing(state, task.claim).map(({ metadata }) => metadata.uid);
    return writeOne(updateOp(volumeTasks, task, { ...task, phase: 'stopping', stopping }));
  }
  const leftMs = (parseTime(task.metadata.creationTimestamp) ?? 0) + volumeTaskLimits.prepareMsMax - context.nowWallMs;
  if (leftMs > 0) return { steps: [], requeueAfterMs: leftMs };
  return fail(task, 'the new volume was not mounted in time; see `kubectl -n kube-system get events`', context);
}

function newTarget(state: State, task: MoveTask, { newUid, nowWallMs }: ReconcileContext): PersistentVolumeClaim {
  const metadata = {
    ...moveTargetOf(task),
    labels: { [taskLabel]: 'move' },
    annotations: { [selectedNodeAnnotation]: task.node ?? '', ...fillingAnnotations },
  };
  const spec = {
    storageClassName: task.className,
    accessModes: claimOfTask(state, task)?.spec.accessModes ?? [],
    resources: { requests: { storage: task.size } },
  };
  const claim = newborn(
    { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata, spec },
    { uid: newUid(), nowWallMs },
  );
  return withConfinedMark(state, claimResource.prepareCreate(claimResource.defaults(claim))) as PersistentVolumeClaim;
}

function switchOver(state: State, task: MoveTask, context: ReconcileContext): Reconciliation {
  const user = podsUsing(state, task.claim).find(({ status }) =>
    [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])].some(
      ({ containerID }) => containerID,
    ),
  );
  if (user !== undefined) return fail(task, `pod ${user.metadata.name} started during the copy; try again`, context);
  const record = recordOf(state, moveTargetClaim(state, task)?.spec.volumeName ?? '');
  return record?.attachment ? nothing : swapVolumes(state, [task], context);
}
