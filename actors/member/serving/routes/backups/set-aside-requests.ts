// Marks the data that a restore replaces, so that it is kept until the project's owner dismisses it.

import { backupLimits } from '../../../../../cluster/limits/backup.ts';
import type { Op } from '../../../../../cluster/objects/commands.ts';
import { at, textAt } from '../../../../../cluster/objects/fields.ts';
import { updateOp } from '../../../../../cluster/objects/objects.ts';
import { pointRecords, withoutUnsavedMark } from '../../../../../cluster/objects/records/backups/restore-points.ts';
import type { KeptVolumes } from '../../../../../cluster/objects/records/backups/restore-points.ts';
import { problem } from '../../../../../cluster/protocol/status.ts';
import type { Problem } from '../../../../../cluster/protocol/status.ts';
import { pointRecordOf, restoreTasksOf, retiredBy } from '../../../../../cluster/state/backups/restore-points.ts';
import type { State } from '../../../../../cluster/state/state.ts';

export function setAside(state: State, namespace: string, body: unknown, nowWallMs: number): readonly Op[] | Problem {
  const point = textAt(body, 'point');
  const record = pointRecordOf(state, namespace);
  if (record?.points.find(({ name }) => name === point)?.phase !== 'stored')
    return problem(404, 'NotFound', `namespace ${namespace} has no stored restore point ${point}`);
  if (record.setAside?.point === point) return [];
  if (record.setAside !== undefined)
    return problem(
      409,
      'Conflict',
      `earlier data is still set aside; dismiss it with \`shoal compose -p ${namespace} dismiss\``,
    );
  const message = textAt(body, 'message').slice(0, backupLimits.messageCharsMax).toWellFormed();
  const group = record.kept[0]?.group ?? '';
  return [updateOp(pointRecords, record, { ...record, setAside: { point, group, message, atMs: nowWallMs } })];
}

/**
 * Keeps the volumes that the latest restore is about to replace until the request's `undoPoint` is stored. A request
 * without that field is a repeat.
 */
export function keepUntilSaved(state: State, namespace: string, body: unknown): readonly Op[] {
  const record = pointRecordOf(state, namespace);
  const [latest, ...earlier] = record?.kept ?? [];
  if (record === null || latest === undefined || at(body, 'undoPoint') === undefined) return [];
  const tasks = restoreTasksOf(state, latest);
  if (tasks.some(({ group }) => group.maySwitch)) return [];
  const point = record.points.find(({ name }) => name === at(body, 'undoPoint'));
  // A point leaves out a claim that has been excluded from backups since the restored point was taken.
  const isComplete = tasks.every(({ claim }) => point?.parts.some((part) => part.claim === claim.name));
  const undoPoint = point !== undefined && isComplete ? point.name : null;
  return [updateOp(pointRecords, record, { ...record, kept: [{ ...latest, unsaved: { undoPoint } }, ...earlier] })];
}

/**
 * Lets the data that an automatic rollback has set aside expire, and also the unsaved volumes that the request names.
 */
export function dismiss(state: State, namespace: string, volumes: readonly unknown[]): readonly Op[] {
  const record = pointRecordOf(state, namespace);
  if (record === null) return [];
  function isNamed(restore: KeptVolumes): boolean {
    const retired = retiredBy(state, restore);
    return retired.length > 0 && retired.every(({ metadata }) => volumes.includes(metadata.name));
  }
  const kept = record.kept.map((each) => (isNamed(each) ? withoutUnsavedMark(each) : each));
  const { setAside: _, ...dismissed } = record;
  return [updateOp(pointRecords, record, { ...dismissed, kept })];
}

export function dismissSetAside(state: State, namespace: string): readonly Op[] {
  const record = pointRecordOf(state, namespace);
  if (record?.setAside === undefined) return [];
  const { setAside: _, ...dismissed } = record;
  return [updateOp(pointRecords, record, dismissed)];
}
