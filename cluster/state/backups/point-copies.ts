// The copies of a restore point that has no repository. Each stays on the node that took it, as a deleted volume, which
// expires and gives way to other data unless it is held.

import type { Op } from '../../objects/commands.ts';
import { textAt } from '../../objects/fields.ts';
import { localProvisioner } from '../../objects/kinds/storage.ts';
import type { PersistentVolume } from '../../objects/kinds/storage.ts';
import { createOp, newborn } from '../../objects/objects.ts';
import type { Birth } from '../../objects/objects.ts';
import type { PointRecord, RestorePoint } from '../../objects/records/backups/restore-points.ts';
import { copyHandleOf } from '../../objects/records/backups/volume-task.ts';
import type { BackupTask, PointCopy } from '../../objects/records/backups/volume-task.ts';
import {
  deletedVolumeKey,
  deletedVolumes,
  holderOn,
  isHeld,
  isRecoverable,
  newDeletedVolume,
} from '../../objects/records/volumes/deleted-volume.ts';
import type { DeletedVolume } from '../../objects/records/volumes/deleted-volume.ts';
import { rfc3339 } from '../../objects/values/time.ts';
import { lockKey } from '../../protocol/project-fence.ts';
import { get } from '../query.ts';
import type { State } from '../state.ts';

/** The record comes before the data, so that the node erases the copy of a point that fails after it was kept. */
export function announceCopy(
  state: State,
  record: PointRecord,
  point: RestorePoint,
  task: BackupTask,
  birth: Birth,
): Op {
  const handle = copyHandleOf(task);
  const csi = { driver: localProvisioner, volumeHandle: handle, volumeAttributes: { node: task.node ?? '' } };
  const volume: PersistentVolume = newborn(
    { apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name: handle }, spec: { csi } },
    birth,
  );
  const claim = {
    namespace: record.namespace,
    namespaceUid: record.metadata.name,
    name: task.claim.name,
    labels: {},
    annotations: {},
  };
  const fields = { volume, claim, at: rfc3339(birth.nowWallMs), serial: state.revision };
  return createOp(deletedVolumes, newDeletedVolume({ ...fields, point: { name: point.name, isHeld: true } }, birth));
}

const recordOfCopy = (state: State, { handle }: PointCopy): DeletedVolume | null =>
  get<DeletedVolume>(state, deletedVolumeKey(handle));

export const isCopyLost = (state: State, copy: PointCopy): boolean => !isRecoverable(recordOfCopy(state, copy));

export const hasLostCopies = (state: State, { parts }: RestorePoint): boolean =>
  parts.some(({ snapshot }) => snapshot?.copy !== undefined && isCopyLost(state, snapshot.copy));

/** Whether the node has found the copy whole, and won't erase it. */
export function isCopyReadable(state: State, copy: PointCopy, node: string): boolean {
  const record = recordOfCopy(state, copy);
  return record !== null && isHeld(record) && holderOn(record, node)?.hasConfirmed === true;
}

/** The command that is changing the project, or ''. */
export const lockHolderOf = (state: State, namespace: string): string =>
  textAt(get(state, lockKey(namespace)), 'spec.holderIdentity');
