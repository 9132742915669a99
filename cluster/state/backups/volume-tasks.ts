// The claims of volume tasks, and the pods that must wait for them.

import { objectKey } from '../../ids.ts';
import { isReadyNode } from '../../objects/conditions.ts';
import { controllerOf, resources } from '../../objects/objects.ts';
import { isEnded } from '../../objects/kinds/pod-state.ts';
import { claimKey, claimNamesOf, isClaimBound, volumeKey } from '../../objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../objects/kinds/storage.ts';
import type { Node, Pod } from '../../objects/types.ts';
import {
  claimText,
  isFinished,
  isOfClaim,
  taskKey,
  taskNameFor,
  volumeTasks,
} from '../../objects/records/backups/volume-task.ts';
import type {
  ClaimReference,
  GroupedTask,
  SwapTask,
  Task,
  VolumeTask,
} from '../../objects/records/backups/volume-task.ts';
import { get, list } from '../query.ts';
import type { State } from '../state.ts';
import { takesPods } from '../nodes/servers.ts';
import type { Transfer } from '../../objects/records/backups/task-progress.ts';
import { recordOf } from '../volumes/replicated-volumes.ts';
import type { TaskSummary } from '../volumes/volume-listing.ts';
import { scheduleOf } from '../../objects/records/projects/schedules.ts';

/** The tasks that concern a claim. */
export const allTasks = (state: State): readonly VolumeTask[] => list<Task>(state, volumeTasks).filter(isOfClaim);

/** The unfinished tasks of restores that switch several claims together. */
export const groupedTasks = (state: State): readonly GroupedTask[] =>
  allTasks(state).filter((task): task is GroupedTask => 'group' in task && !isFinished(task));

/** The claim that a task is about. Null if the claim is gone, even if another has its name. */
export function claimOfTask(
  state: State,
  { claim: { namespace, name, uid } }: VolumeTask,
): PersistentVolumeClaim | null {
  const claim = get<PersistentVolumeClaim>(state, claimKey(namespace, name));
  return claim?.metadata.uid === uid ? claim : null;
}

export const boundVolumeOf = (state: State, claim: PersistentVolumeClaim | null): PersistentVolume | null =>
  claim !== null && isClaimBound(claim) ? get<PersistentVolume>(state, volumeKey(claim.spec.volumeName ?? '')) : null;

export const podsUsing = (state: State, { namespace, name }: ClaimReference): readonly Pod[] =>
  list<Pod>(state, resources.pods, namespace).filter((pod) => !isEnded(pod) && claimNamesOf(pod).includes(name));

const isIrreplaceable = (pod: Pod): boolean => ['Job', undefined].includes(controllerOf(pod)?.kind);

/**
 * A Job's pod or a bare pod that uses the claim. Stopping it would lose its work. A project's scheduled run doesn't
 * count: the task waits for it, and keeps the next from starting. Otherwise a busy schedule would leave no gap to ask in.
 */
export const irreplaceablePod = (state: State, claim: ClaimReference): Pod | undefined =>
  podsUsing(state, claim).find((pod) => isIrreplaceable(pod) && scheduleOf(pod) === undefined);

/**
 * An irreplaceable pod that a move or a restore waits for. That leaves out one that can't run, because the claim is
 * missing, its node is lost or its volume isn't mounted: only the restore would end that pod's wait.
 */
export function podToAwait(state: State, task: SwapTask): Pod | undefined {
  const volume = boundVolumeOf(state, claimOfTask(state, task));
  if (volume === null) return undefined;
  const record = recordOf(state, volume.metadata.name);
  if (record !== null && record.attachment?.report?.state !== 'mounted') return undefined;
  return podsUsing(state, task.claim).find(
    (pod) => isIrreplaceable(pod) && isNodeReady(state, pod.spec.nodeName ?? null),
  );
}

/** Where a move or a replace keeps its new volume until the data has been verified. Its helper pod has the same name. */
export const moveTargetOf = ({ metadata }: SwapTask): Omit<ClaimReference, 'uid'> => ({
  namespace: 'kube-system',
  name: `shoal-move-${metadata.uid}`,
});

export function moveTargetClaim(state: State, task: SwapTask): PersistentVolumeClaim | null {
  const { namespace, name } = moveTargetOf(task);
  return get<PersistentVolumeClaim>(state, claimKey(namespace, name));
}

/** The progress of those tasks that report any. A restore in place goes by the claim whose volume it will replace. */
export function transfersOf(tasks: readonly TaskSummary[], all = tasks): Transfer[] {
  return tasks.flatMap((task): Transfer[] => {
    if (task.progress === undefined || task.action === 'replace' || isFinished(task)) return [];
    const replace = all.find((each) => each.action === 'replace' && moveTargetOf(each).name === task.claim.name);
    const purpose = 'point' in task ? 'restore point' : task.action;
    return [{ ...task.progress, purpose, claim: claimText((replace ?? task).claim) }];
  });
}

export function unfinishedTask(state: State, action: 'restore' | 'move', claimUid: string): VolumeTask | null {
  const task = get<VolumeTask>(state, taskKey(taskNameFor(action, claimUid)));
  return task === null || isFinished(task) ? null : task;
}

export function isBeingRestored(state: State, volume: string): boolean {
  const claimUid = get<PersistentVolume>(state, volumeKey(volume))?.spec.claimRef?.uid;
  return claimUid !== undefined && unfinishedTask(state, 'restore', claimUid) !== null;
}

export function isNodeReady(state: State, name: string | null): boolean {
  const node = get<Node>(state, objectKey(resources.nodes, '', name ?? ''));
  return node !== null && isReadyNode(node);
}

/** Where local claims go whose own node can't take them. They may share a pod, so all get the same answer. */
export const substituteAmong = (nodes: readonly Node[]): string | undefined =>
  nodes.find((node) => takesPods(node) && !node.spec?.taints?.length)?.metadata.name;

/** No pod may mount the claim, because it is about to get another volume. */
export const isClosedForMove = (state: State, claim: PersistentVolumeClaim): boolean =>
  (unfinishedTask(state, 'move', claim.metadata.uid)?.phase ?? 'preparing') !== 'preparing';

/** Why the pod's volumes may be mounted but not used yet; null if they may. */
export function awaitedRestore(state: State, pod: Pod): string | null {
  for (const name of claimNamesOf(pod)) {
    const claim = get(state, claimKey(pod.metadata.namespace, name));
    const task = claim && unfinishedTask(state, 'restore', claim.metadata.uid);
    if (task === null) continue;
    const failure = task.message === '' ? '' : `; the last attempt failed: ${task.message}`;
    return `claim ${claimText(task.claim)} is being restored from a backup${failure}`;
  }
  return null;
}
