// Makes the record of a restore point's copy follow its point: the copy is held while something depends on it, and
// erased once the point is gone.

import { splitKey } from '../../../../../cluster/ids.ts';
import { pointLimits } from '../../../../../cluster/limits/restore-points.ts';
import type { Change } from '../../../../../cluster/objects/commands.ts';
import { textAt } from '../../../../../cluster/objects/fields.ts';
import { localVolumeOf } from '../../../../../cluster/objects/kinds/storage.ts';
import {
  isPending,
  pointRecordKey,
  pointRecords,
} from '../../../../../cluster/objects/records/backups/restore-points.ts';
import type { PointRecord, RestorePoint } from '../../../../../cluster/objects/records/backups/restore-points.ts';
import { volumeTasks } from '../../../../../cluster/objects/records/backups/volume-task.ts';
import type { Task } from '../../../../../cluster/objects/records/backups/volume-task.ts';
import {
  deletedVolumeKey,
  deletedVolumes,
  localHolder,
} from '../../../../../cluster/objects/records/volumes/deleted-volume.ts';
import type { DeletedVolume } from '../../../../../cluster/objects/records/volumes/deleted-volume.ts';
import { parseTime } from '../../../../../cluster/objects/values/time.ts';
import { lockKey } from '../../../../../cluster/protocol/project-fence.ts';
import { lockHolderOf } from '../../../../../cluster/state/backups/point-copies.ts';
import { pointsBeingRestored } from '../../../../../cluster/state/backups/restore-points.ts';
import { get, list } from '../../../../../cluster/state/query.ts';
import type { State } from '../../../../../cluster/state/state.ts';

/** What has to change in the record. Null if nothing does. */
export function pointCopyChange(state: State, copy: DeletedVolume, nowWallMs: number): Partial<DeletedVolume> | null {
  if (copy.point === undefined || copy.phase === 'erasing') return null;
  const { name, isHeld: wasHeld } = copy.point;
  const record = get<PointRecord>(state, pointRecordKey(copy.claim.namespaceUid));
  const point = record?.points.find((each) => each.name === name);
  if (point !== undefined && isPending(point)) return null;
  const holders = copy.phase === 'releasing' ? [localHolder(localVolumeOf(copy.volume)?.node ?? '')] : copy.holders;
  const isPart = point?.parts.some(({ snapshot }) => snapshot?.copy?.handle === copy.metadata.name) === true;
  if (record === null || point === undefined || !isPart) return { phase: 'erasing', holders };
  const isHeld = isNeeded(state, record, point, nowWallMs);
  return copy.phase === 'kept' && isHeld === wasHeld ? null : { phase: 'kept', holders, point: { name, isHeld } };
}

function isNeeded(state: State, record: PointRecord, point: RestorePoint, nowWallMs: number): boolean {
  if (record.setAside?.point === point.name || pointsBeingRestored(state, record).includes(point.name)) return true;
  const holder = lockHolderOf(state, record.namespace);
  const renewedAtMs = parseTime(textAt(get(state, lockKey(record.namespace)), 'spec.renewTime')) ?? 0;
  if (holder === '' || nowWallMs - renewedAtMs > pointLimits.abandonedLockMs) return false;
  return record.points.some(
    ({ name, onNodes }) => onNodes?.takenBy === holder && [name, onNodes.keep].includes(point.name),
  );
}

/** The keys of the copies whose points, restores or lock the change concerns. */
export function affectedPointCopies(state: State, change: Change): string[] {
  const namespace = namespaceOf(change);
  if (namespace === undefined) return [];
  return list<DeletedVolume>(state, deletedVolumes)
    .filter(({ point, claim }) => point !== undefined && claim.namespace === namespace)
    .map(({ metadata }) => deletedVolumeKey(metadata.name));
}

function namespaceOf({ key, object }: Change): string | undefined {
  const { resource, namespace } = splitKey(key);
  if (resource === pointRecords) return (object as PointRecord).namespace;
  if (resource !== volumeTasks) return key === lockKey(namespace) ? namespace : undefined;
  const task = object as Task;
  return task.action === 'replace' ? task.claim.namespace : undefined;
}
