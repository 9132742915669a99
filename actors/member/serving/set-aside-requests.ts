// Marks the data that a restore replaces, so that it is kept until the project's owner dismisses it.

import { neededLevel } from '../../../cluster/features.ts';
import { backupLimits } from '../../../cluster/limits/backup.ts';
import type { Op } from '../../../cluster/objects/commands.ts';
import { at, textAt } from '../../../cluster/objects/fields.ts';
import { updateOp } from '../../../cluster/objects/objects.ts';
import {
  isPending,
  pointRecords,
  withoutUnsavedMark,
} from '../../../cluster/objects/records/backups/restore-points.ts';
import { problem } from '../../../cluster/protocol/status.ts';
import type { Problem } from '../../../cluster/protocol/status.ts';
import { supports } from '../../../cluster/state/level.ts';
import { pointRecordOf, restoreTasksOf } from '../../../cluster/state/backups/restore-points.ts';
import type { State } from '../../../cluster/state/state.ts';

export function setAside(state: State, namespace: string, body: unknown, nowWallMs: number): readonly Op[] | Problem {
  if (!supports(state, 'set-aside-data'))
    return problem(409, 'Conflict', `setting data aside needs ${neededLevel('set-aside-data')}`);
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
 * without that field is a repeat, or comes from an older command.
 */
export function keepUntilSaved(state: State, namespace: string, body: unknown): readonly Op[] {
  const record = pointRecordOf(state, namespace);
  const [latest, ...earlier] = record?.kept ?? [];
  if (record === null || latest === undefined || at(body, 'undoPoint') === undefined) return [];
  if (!supports(state, 'set-aside-volumes') || restoreTasksOf(state, latest).some(({ group }) => group.maySwitch))
    return [];
  const undoPoint = record.points.find(({ name }) => name === at(body, 'undoPoint'))?.name ?? null;
  return [updateOp(pointRecords, record, { ...record, kept: [{ ...latest, unsaved: { undoPoint } }, ...earlier] })];
}

/** Lets everything expire that is set aside. Volumes whose undo point is still being stored aren't set aside yet. */
export function dismissAll(state: State, namespace: string): readonly Op[] {
  const record = pointRecordOf(state, namespace);
  if (record === null) return [];
  const pending = record.points.filter(isPending).map(({ name }) => name);
  const kept = record.kept.map((each) =>
    pending.includes(each.unsaved?.undoPoint ?? '') ? each : withoutUnsavedMark(each),
  );
  const { setAside: _, ...dismissed } = record;
  return [updateOp(pointRecords, record, { ...dismissed, kept })];
}

export function dismissSetAside(state: State, namespace: string): readonly Op[] {
  const record = pointRecordOf(state, namespace);
  if (record?.setAside === undefined) return [];
  const { setAside: _, ...dismissed } = record;
  return [updateOp(pointRecords, record, dismissed)];
}
