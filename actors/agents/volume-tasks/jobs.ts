// Which volume tasks this node can work on now, and on what.

import { dataAnnotation } from '../../../cluster/objects/kinds/local-data.ts';
import { copyOn, isServing, storageNodeKey } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { StorageNode } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import { get } from '../../../cluster/state/query.ts';
import { localVolumeOf } from '../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume } from '../../../cluster/objects/kinds/storage.ts';
import { isOfClaim, isPastInstant, isWithNode } from '../../../cluster/objects/records/backups/volume-task.ts';
import type { Task } from '../../../cluster/objects/records/backups/volume-task.ts';
import { recordOf } from '../../../cluster/state/volumes/replicated-volumes.ts';
import { isCopyReadable } from '../../../cluster/state/backups/point-copies.ts';
import { currentNodes, isBeforeSnapshot } from '../../../cluster/state/backups/snapshot-node.ts';
import type { State } from '../../../cluster/state/state.ts';
import { boundVolumeOf, claimOfTask, moveTargetClaim } from '../../../cluster/state/backups/volume-tasks.ts';

/** The volume that a backup reads, or that a restore or a move writes. */
export interface Job {
  readonly kind: 'local' | 'replicated' | 'none';
  readonly handle: string;
  /** The work is void if this changes: the copy has been fenced, or the volume mounted anew. */
  readonly mountEpoch: string;
}

/** What this node has to do for a task. Null if the task is another node's, or has to wait. */
export function jobOf(state: State, task: Task, node: string): Job | null {
  if (!isWithNode(task)) return null;
  if (task.action !== 'restore' && task.node !== node) return null;
  const copy = task.action === 'restore' ? task.snapshot?.copy : undefined;
  if (copy !== undefined && !isCopyReadable(state, copy, node)) return null;
  if (!isOfClaim(task)) return { kind: 'none', handle: '', mountEpoch: '' };
  const volume = boundVolumeOf(state, task.action === 'move' ? moveTargetClaim(state, task) : claimOfTask(state, task));
  if (volume === null || missesHooks(task, volume)) return null;
  if (task.action === 'backup' && task.foreign) return { kind: 'local', handle: volume.metadata.name, mountEpoch: '' };
  const local = localVolumeOf(volume);
  if (local === null) return task.action === 'backup' ? copyJob(state, volume, node) : mountJob(state, volume, node);
  const exists = task.action === 'backup' || volume.metadata.annotations?.[dataAnnotation] === 'created';
  return local.node === node && exists ? { kind: 'local', handle: local.handle, mountEpoch: local.handle } : null;
}

/** Whether a backup that has no job will never get one. */
export function hasLostCopy(state: State, task: Task, node: string): boolean {
  if (task.action !== 'backup' || task.node !== node || !isWithNode(task)) return false;
  // A restore in place may have given the claim a volume on another node.
  const volume = boundVolumeOf(state, claimOfTask(state, task));
  if (volume !== null && missesHooks(task, volume)) return true;
  const local = volume && localVolumeOf(volume);
  if (local !== null) return local.node !== node;
  const record = recordOf(state, claimOfTask(state, task)?.spec.volumeName ?? '');
  if (record === null) return false;
  const current = currentNodes(record);
  // Until its snapshot is taken, the leader passes the task to a node that has the data.
  return !current.includes(node) && (current.length === 0 || !isBeforeSnapshot(task));
}

/** The size of the image that a backup will copy its replicated volume into. 0 if it makes none, or that can't fit. */
export function imageBytesOf(state: State, task: Task, node: string): number {
  if (task.action !== 'backup' || isPastInstant(task)) return 0;
  const { sizeBytes = 0 } = recordOf(state, claimOfTask(state, task)?.spec.volumeName ?? '') ?? {};
  // The node's report counts deleted data as free.
  return sizeBytes <= (get<StorageNode>(state, storageNodeKey(node))?.freeBytes ?? 0) ? sizeBytes : 0;
}

/** Whether a restore or a move has swapped the claim's volume since a backup's hooks were planned. */
const missesHooks = (task: Task, { metadata: { name } }: PersistentVolume): boolean =>
  task.action === 'backup' && (task.hookedVolume ?? name) !== name;

/** While an epoch starts, even a copy that is in sync may be overwritten by the primary, in no particular order. */
function copyJob(state: State, { metadata: { name } }: PersistentVolume, node: string): Job | null {
  const record = recordOf(state, name),
    copy = record && copyOn(record, node);
  if (record === null || copy?.inSync !== true || copy.suspect || !copy.report?.store) return null;
  const isSettled = record.phase === 'blocked' || (['open', 'checkpointing'].includes(record.phase) && isServing(copy));
  return isSettled ? { kind: 'replicated', handle: name, mountEpoch: `${record.epoch}/${copy.run}` } : null;
}

function mountJob(state: State, { metadata: { name } }: PersistentVolume, node: string): Job | null {
  const attachment = recordOf(state, name)?.attachment;
  const isMounted = attachment?.node === node && attachment.report?.state === 'mounted' && attachment.pods.length > 0;
  return isMounted ? { kind: 'replicated', handle: name, mountEpoch: attachment.id } : null;
}
