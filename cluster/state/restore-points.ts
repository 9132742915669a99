// Reads a namespace's restore points, and the tasks that restore one.

import { backupRecordKey } from '../objects/records/backup-record.ts';
import type { BackupRecord } from '../objects/records/backup-record.ts';
import { pointRecordKey, pointRecords } from '../objects/records/restore-points.ts';
import type { KeptVolumes, PointRecord, RestorePoint } from '../objects/records/restore-points.ts';
import type { GroupedTask, Repository } from '../objects/records/volume-task.ts';
import type { PointSummary } from '../protocol/restore-points.ts';
import { namespaceUidOf } from './project-runs.ts';
import { get, list } from './query.ts';
import type { State } from './state.ts';
import { allTasks } from './volume-tasks.ts';

/** Newest first. Points in a repository that the schedule no longer uses are out of reach, and are left out. */
export function pointSummaries(state: State, namespace: string): PointSummary[] {
  const points = pointRecordOf(state, namespace)?.points ?? [];
  return points
    .filter(({ repositoryId }) => repositoryId === pointRepository(state)?.id)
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

/** Includes those that have finished. */
export const restoreTasksOf = (state: State, { group }: KeptVolumes): GroupedTask[] =>
  allTasks(state).filter((task): task is GroupedTask => task.action === 'replace' && task.group?.id === group);
