// A namespace's restore points, and the tasks that take or restore one.

import type { Op } from '../../objects/commands.ts';
import { volumeKey } from '../../objects/kinds/storage.ts';
import type { PersistentVolume } from '../../objects/kinds/storage.ts';
import { deleteOp, updateOp } from '../../objects/objects.ts';
import { backupRecordKey } from '../../objects/records/backups/backup-record.ts';
import type { BackupRecord } from '../../objects/records/backups/backup-record.ts';
import { pointRecordKey, pointRecords } from '../../objects/records/backups/restore-points.ts';
import type { KeptVolumes, PointRecord, RestorePoint } from '../../objects/records/backups/restore-points.ts';
import { finished, isFinished, taskKey, volumeTasks } from '../../objects/records/backups/volume-task.ts';
import type { BackupTask, GroupedTask, QuiesceTask, Repository } from '../../objects/records/backups/volume-task.ts';
import type { PointSummary } from '../../protocol/restore-points.ts';
import { namespaceUidOf } from '../projects/project-runs.ts';
import { get, list } from '../query.ts';
import type { State } from '../state.ts';
import { hasLostCopies } from './point-copies.ts';
import { allTasks } from './volume-tasks.ts';

/**
 * The namespace's restore points, newest first. Omits points in a repository that the backup schedule no longer uses,
 * and those whose copies the nodes have erased, since they can't be restored.
 */
export function pointSummaries(state: State, namespace: string): PointSummary[] {
  const points = pointRecordOf(state, namespace)?.points ?? [];
  return points
    .filter((point) =>
      point.onNodes ? !hasLostCopies(state, point) : point.repositoryId === pointRepository(state)?.id,
    )
    .map((point) => ({
      ...point,
      claims: point.parts.map(({ claim }) => claim),
      bytes: point.parts.reduce((sum, { snapshot }) => sum + (snapshot?.bytes ?? 0), 0),
    }));
}

export function pointRecordOf(state: State, namespace: string): PointRecord | null {
  const uid = namespaceUidOf(state, namespace);
  return uid ? get<PointRecord>(state, pointRecordKey(uid)) : null;
}

export const allPoints = (state: State): RestorePoint[] =>
  list<PointRecord>(state, pointRecords).flatMap(({ points }) => points);

export const pointRepository = (state: State): Repository | null =>
  get<BackupRecord>(state, backupRecordKey(null))?.schedule?.repository ?? null;

/** All tasks of one restore, including finished ones. */
export const restoreTasksOf = (state: State, { group }: KeptVolumes): GroupedTask[] =>
  allTasks(state).filter((task): task is GroupedTask => task.action === 'replace' && task.group?.id === group);

/** The names of the points that a restore is using. */
export const pointsBeingRestored = (state: State, { kept }: PointRecord): string[] =>
  kept.filter((restore) => !restoreTasksOf(state, restore).every(isFinished)).map(({ point }) => point);

/** The old volumes that a restore actually replaced, except those that an administrator has reused since. */
export const retiredBy = (state: State, { volumes }: KeptVolumes): PersistentVolume[] =>
  volumes.flatMap(({ name, taskUid }) => {
    const volume = get<PersistentVolume>(state, volumeKey(name));
    return volume?.spec.claimRef?.uid === taskUid ? [volume] : [];
  });

/** The replaced volumes that are set aside, because their undo point has failed or was never taken. */
export function volumesSetAside(state: State, { kept, points }: PointRecord): PersistentVolume[] {
  return kept.flatMap((restore) => {
    if (restore.unsaved === undefined) return [];
    const point = points.find(({ name }) => name === restore.unsaved?.undoPoint);
    return point === undefined || point.phase === 'failed' ? retiredBy(state, restore) : [];
  });
}

/** Whether a restore of one of the namespace's points is under way, and has yet to switch the volumes. */
export function awaitsSwitch(state: State, namespace: string): boolean {
  const restore = pointRecordOf(state, namespace)?.kept[0];
  return restore !== undefined && restoreTasksOf(state, restore).some(({ phase }) => phase === 'preparing');
}

export function tasksOfPoint(state: State, { parts }: RestorePoint): { backups: BackupTask[]; helpers: QuiesceTask[] } {
  const backups = parts.flatMap(({ task }) => get<BackupTask>(state, taskKey(task)) ?? []);
  const names = backups.flatMap(({ quiescing = [] }) => quiescing);
  return { backups, helpers: names.flatMap((name) => get<QuiesceTask>(state, taskKey(name)) ?? []) };
}

export function updatePoint(record: PointRecord, point: RestorePoint): Op {
  const points = record.points.map((each) => (each.uid === point.uid ? point : each));
  return updateOp(pointRecords, record, { ...record, points });
}

/**
 * Records the restore point's result and ends its tasks. A quiesce task that is still running goes on to its post
 * hooks.
 */
export function endPoint(state: State, record: PointRecord, point: RestorePoint, nowWallMs: number): Op[] {
  const { backups, helpers } = tasksOfPoint(state, point);
  const running = backups.filter((task) => !isFinished(task));
  return [
    updatePoint(record, point),
    ...running.map((task) => updateOp(volumeTasks, task, finished(task, 'its restore point has failed', nowWallMs))),
    ...[...backups, ...helpers].filter(isFinished).map((task) => deleteOp(volumeTasks, task)),
  ];
}
