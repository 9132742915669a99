// The end of a move and of a restore in place: the claim gets its new volume, or that volume is deleted.

import { deletion } from '../../../../cluster/api/verbs/deletion.ts';
import { volumeTaskLimits } from '../../../../cluster/limits/volume-tasks.ts';
import type { Op } from '../../../../cluster/objects/commands.ts';
import { withAt } from '../../../../cluster/objects/fields.ts';
import { createOp, deleteOp, updateOp } from '../../../../cluster/objects/objects.ts';
import { selectedNodeAnnotation, storage, volumeKey, volumeSize } from '../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../../cluster/objects/kinds/storage.ts';
import { finished, restoredAnnotation, volumeTasks } from '../../../../cluster/objects/records/backups/volume-task.ts';
import type { SwapTask } from '../../../../cluster/objects/records/backups/volume-task.ts';
import { parseTime } from '../../../../cluster/objects/values/time.ts';
import { get } from '../../../../cluster/state/query.ts';
import { replicationAnnotation } from '../../../../cluster/state/volumes/default-replication.ts';
import type { State } from '../../../../cluster/state/state.ts';
import {
  boundVolumeOf,
  claimOfTask,
  moveTargetClaim,
  podToAwait,
} from '../../../../cluster/state/backups/volume-tasks.ts';
import type { Note, ReconcileContext, Reconciliation } from '../controller.ts';
import { noteOf } from '../pod-creation.ts';
import { writeOne } from '../steps.ts';

/** One command, which also holds `more`. The old volumes are kept. */
export function swapVolumes(
  state: State,
  tasks: readonly SwapTask[],
  context: ReconcileContext,
  more: readonly Op[] = [],
): Reconciliation {
  const swaps: Swap[] = [];
  for (const task of tasks) {
    const swap = swapOf(state, task, context);
    if (swap === null) return fail(task, 'one of its volumes was deleted', context);
    swaps.push(swap);
  }
  return { steps: [{ ops: [...swaps.flatMap(({ ops }) => ops), ...more], notes: swaps.map(({ note }) => note) }] };
}

interface Swap {
  readonly ops: readonly Op[];
  readonly note: Note;
}

function swapOf(state: State, task: SwapTask, { nowWallMs }: ReconcileContext): Swap | null {
  const absent = task.action === 'replace' ? task.absent : undefined;
  const claim = absent?.claim ?? claimOfTask(state, task);
  const target = moveTargetClaim(state, task);
  const volume = boundVolumeOf(state, target);
  const old = absent ? null : get<PersistentVolume>(state, volumeKey(task.source));
  if (claim === null || target === null || volume === null || (old === null && !absent)) return null;
  const claimRef = old?.spec.claimRef ?? { apiVersion: 'v1', kind: claim.kind, ...task.claim };
  const persistentVolumeReclaimPolicy = absent?.reclaimPolicy ?? old?.spec.persistentVolumeReclaimPolicy ?? 'Retain';
  const rebound = reboundClaim(claim, target, volume, task);
  // With another uid in its claimRef, the old volume counts as released.
  const retired = {
    persistentVolumeReclaimPolicy: 'Retain',
    claimRef: { ...claimRef, uid: task.metadata.uid },
  } as const;
  const ops = [
    absent ? createOp(storage.claims, rebound) : updateOp(storage.claims, claim, rebound),
    updateOp(storage.volumes, volume, { ...volume, spec: { ...volume.spec, claimRef, persistentVolumeReclaimPolicy } }),
    ...(old === null ? [] : [updateOp(storage.volumes, old, { ...old, spec: { ...old.spec, ...retired } })]),
    deleteOp(storage.claims, target),
    updateOp<SwapTask>(
      volumeTasks,
      task,
      'group' in task ? { ...task, phase: 'holding' } : finished(task, null, nowWallMs),
    ),
  ];
  const { name } = volume.metadata;
  const kept = old === null ? '' : `; the old volume ${task.source} is kept`;
  const note =
    task.action === 'move'
      ? noteOf(claim, 'Moved', `Moved from volume ${task.source} to ${name}`)
      : noteOf(claim, 'Restored', `Restored from a backup into volume ${name}${kept}`);
  return { ops, note };
}

/**
 * Holds the task back while a Job's pod or a bare pod uses its claim. The request was refused if there was one, but one
 * may have started during the copy. Null if there is none.
 */
export function awaitIrreplaceablePod(state: State, task: SwapTask, context: ReconcileContext): Reconciliation | null {
  const pod = podToAwait(state, task);
  const { awaitedPod, ...unhindered } = task;
  if (pod === undefined)
    return awaitedPod === undefined ? null : writeOne(updateOp<SwapTask>(volumeTasks, task, unhindered));
  const { name, creationTimestamp } = pod.metadata;
  const leftMs = (parseTime(creationTimestamp) ?? 0) + volumeTaskLimits.jobWaitMsMax - context.nowWallMs;
  if (leftMs <= 0)
    return fail(
      task,
      `pod ${name} uses claim ${task.claim.name} and has not ended; let it finish, or delete it`,
      context,
    );
  if (awaitedPod !== name) return writeOne(updateOp<SwapTask>(volumeTasks, task, { ...task, awaitedPod: name }));
  return { steps: [], requeueAfterMs: leftMs };
}

/** Deletes the new volume of a task that has failed. Null once it is gone. */
export function clearTarget(state: State, task: SwapTask, { nowWallMs }: ReconcileContext): Reconciliation | null {
  const target = moveTargetClaim(state, task);
  const volume = boundVolumeOf(state, target);
  if (target === null) return null;
  if (volume === null || volume.spec.persistentVolumeReclaimPolicy === 'Delete')
    return writeOne(deletion(storage.claims, target, { nowWallMs }));
  return writeOne(updateOp(storage.volumes, volume, withAt(volume, 'spec.persistentVolumeReclaimPolicy', 'Delete')));
}

export const fail = (task: SwapTask, why: string, { nowWallMs }: ReconcileContext): Reconciliation =>
  writeOne(updateOp(volumeTasks, task, finished(task, why, nowWallMs)));

/** These describe the volume, and so come with it. */
const volumeAnnotations: readonly string[] = [
  'volume.beta.kubernetes.io/storage-provisioner',
  'volume.kubernetes.io/storage-provisioner',
  selectedNodeAnnotation,
  restoredAnnotation,
];

function reboundClaim(
  claim: PersistentVolumeClaim,
  target: PersistentVolumeClaim,
  volume: PersistentVolume,
  task: SwapTask,
): PersistentVolumeClaim {
  const {
    'volume.beta.kubernetes.io/storage-class': _class,
    [replicationAnnotation]: _obstacle,
    ...kept
  } = claim.metadata.annotations ?? {};
  const taken = Object.entries(target.metadata.annotations ?? {}).filter(([key]) => volumeAnnotations.includes(key));
  const annotations = { ...kept, ...Object.fromEntries(taken) };
  const spec = { ...claim.spec, volumeName: volume.metadata.name, storageClassName: task.className };
  const rebound = { ...claim, metadata: { ...claim.metadata, annotations }, spec };
  return withAt(
    withAt(rebound, 'spec.resources.requests.storage', task.size),
    'status.capacity.storage',
    volumeSize(volume),
  );
}
