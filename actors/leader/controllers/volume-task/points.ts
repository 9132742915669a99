// Manages a namespace's restore points: lets the uploads begin once all snapshots exist, records the results, and
// removes old points and replaced volumes. The next scheduled backup deletes the snapshots that no point refers to.
//
// A point can be taken during a backup. One waits for the other only if both need to pause the same pod, run the same
// hooks or read the same copy of a volume.

import { sameContent } from '../../../../cluster/canonical.ts';
import { backupLimits } from '../../../../cluster/limits/backup.ts';
import { pointLimits } from '../../../../cluster/limits/restore-points.ts';
import type { Op } from '../../../../cluster/objects/commands.ts';
import { withAt } from '../../../../cluster/objects/fields.ts';
import { storage } from '../../../../cluster/objects/kinds/storage.ts';
import { deleteOp, updateOp } from '../../../../cluster/objects/objects.ts';
import {
  isPending,
  pointRecords,
  withoutUnsavedMark,
} from '../../../../cluster/objects/records/backups/restore-points.ts';
import type {
  KeptVolumes,
  PointRecord,
  RestorePoint,
} from '../../../../cluster/objects/records/backups/restore-points.ts';
import {
  copyHandleOf,
  hasFullCopy,
  hasLastingSnapshot,
  isFinished,
  isJoining,
  volumeTasks,
} from '../../../../cluster/objects/records/backups/volume-task.ts';
import type { BackupTask, Snapshot } from '../../../../cluster/objects/records/backups/volume-task.ts';
import { announceCopy, hasLostCopies } from '../../../../cluster/state/backups/point-copies.ts';
import { isNodeReady } from '../../../../cluster/state/backups/volume-tasks.ts';
import { namespaceUidOf } from '../../../../cluster/state/projects/project-runs.ts';
import {
  endPoint,
  pointsBeingRestored,
  restoreTasksOf,
  retiredBy,
  tasksOfPoint,
  updatePoint,
} from '../../../../cluster/state/backups/restore-points.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Reconciliation } from '../controller.ts';
import { needsQuiet } from './quiesce.ts';

/** How often the ages of restore points and replaced volumes are counted up. Both are kept for days. */
const expiryCheckMs = 3_600_000;

/** `uncountedMs` is the time, by a monotonic clock, that this leader hasn't added to the record's ages yet. */
export function advancePoints(
  state: State,
  record: PointRecord,
  nowWallMs: number,
  uncountedMs: number,
): Reconciliation & { readonly hasCounted?: boolean } {
  const changes = record.points.filter(isPending).map((point) => advance(state, record, point, nowWallMs));
  const ops = changes.find((each) => each.length > 0) ?? prune(state, record, nowWallMs);
  if (ops.length > 0) return { steps: [{ ops }] };
  if (uncountedMs < expiryCheckMs) return { steps: [], requeueAfterMs: expiryCheckMs - uncountedMs };
  const counted = withTimeCounted(record);
  if (sameContent(counted, record)) return { steps: [], requeueAfterMs: expiryCheckMs };
  return { steps: [{ ops: [updateOp(pointRecords, record, counted)] }], hasCounted: true };
}

function withTimeCounted(record: PointRecord): PointRecord {
  const aged = <T extends RestorePoint | KeptVolumes>(each: T): T => ({
    ...each,
    countedMs: Math.min(pointLimits.ageMsMax, (each.countedMs ?? 0) + expiryCheckMs),
  });
  return { ...record, points: record.points.map(aged), kept: record.kept.map(aged) };
}

function advance(state: State, record: PointRecord, point: RestorePoint, nowWallMs: number): readonly Op[] {
  const { backups, helpers } = tasksOfPoint(state, point);
  const loss = point.capturedAtMs !== undefined && { lostAtMs: nowWallMs };
  const fail = (message: string): Op[] =>
    endPoint(state, record, { ...point, ...loss, phase: 'failed', message }, nowWallMs);
  if (backups.length < point.parts.length) return fail('it was cancelled');
  const failed = backups.find(({ phase }) => phase === 'failed');
  if (failed !== undefined && mayOmit(state, point, failed)) return [updatePoint(record, without(point, failed))];
  if (failed !== undefined) return fail(`volume ${failed.claim.name}: ${failed.message}`);
  if (backups.some(isJoining)) return [];
  const broken = helpers.find((helper) => helper.phase !== 'done' && helper.message !== '');
  if (broken !== undefined) return fail(broken.message);

  const uploading = backups.filter((task) => !isFinished(task));
  // A live snapshot that is lost is taken again, which widens the gap.
  if (uploading.some(({ phase }) => phase !== 'uploading'))
    return point.gapMs === undefined ? [] : [updatePoint(record, withoutGap(point))];
  const isFixed = !uploading.some((task) => needsQuiet(state, task));
  if (isFixed && point.gapMs === undefined)
    return [updatePoint(record, { ...point, ...gapOf(point, backups, nowWallMs) })];
  return finish(state, record, point, nowWallMs);
}

/** A node's loss is noticed late, so the other volumes may have been taken long ago, and needn't be given up. */
const mayOmit = (state: State, point: RestorePoint, failed: BackupTask): boolean =>
  point.mayOmit === true &&
  point.capturedAtMs === undefined &&
  point.parts.length > 1 &&
  !isNodeReady(state, failed.node);

const without = (point: RestorePoint, { claim, message }: BackupTask): RestorePoint => ({
  ...point,
  parts: point.parts.filter((part) => part.claim !== claim.name),
  lacking: [...point.lacking, { claim: claim.name, reason: message, isLost: true }],
});

function withoutGap(point: RestorePoint): RestorePoint {
  const { gapMs: _gapMs, gapCause: _gapCause, ...rest } = point;
  return rest;
}

/** Call it when the last instant has been fixed. Nodes' clocks differ, so only the leader's counts. */
function gapOf(
  point: RestorePoint,
  backups: readonly BackupTask[],
  nowWallMs: number,
): Pick<RestorePoint, 'gapMs' | 'gapCause'> {
  // A claim that has never been used needs no attempt.
  const taken = backups.filter(({ attempts }) => attempts > 0);
  const isOneInstant = taken.every(({ joint, inTurn }) => joint !== undefined && inTurn === undefined);
  if (taken.length < 2 || isOneInstant) return { gapMs: 0 };
  const { inTurn } = taken[0] ?? {};
  const gapMs = Math.max(1, Math.abs(nowWallMs - (inTurn?.sinceMs ?? point.takenAtMs)));
  return inTurn ? { gapMs, gapCause: inTurn.cause.slice(0, backupLimits.messageCharsMax).toWellFormed() } : { gapMs };
}

/** The steps after every volume's capture. */
function finish(state: State, record: PointRecord, point: RestorePoint, nowWallMs: number): readonly Op[] {
  const { backups, helpers } = tasksOfPoint(state, point);
  const uploading = backups.filter((task) => !isFinished(task));
  // Uploads would slow the copies down. But a live snapshot must be uploaded before the deployment can go on.
  const isCopied = !uploading.some((task) => task.isCopying === true);
  const held = uploading.filter((task) => task.point?.holdsUpload === true && (isCopied || task.isLive === true));
  if (held.length > 0)
    return held.flatMap((task) => [
      updateOp(volumeTasks, task, { ...task, point: { holdsUpload: false } }),
      ...(task.keepsCopy ? [announceCopy(state, record, point, task, { uid: task.metadata.uid, nowWallMs })] : []),
    ]);

  if (point.phase === 'taking') {
    // The deployment that waits for this restore point will restart pods, which would abort a live snapshot or a post hook.
    if (!uploading.every(hasLastingSnapshot) || !helpers.every(isFinished)) return [];
    const phase = uploading.every(hasFullCopy) ? 'uploading' : 'taking';
    if (phase === 'taking' && point.capturedAtMs !== undefined) return [];
    const warnings = [...backups, ...helpers].flatMap((task) => [task.message, ...(task.warnings ?? [])]);
    const message = [...new Set(warnings.filter(Boolean))]
      .join('; ')
      .slice(0, backupLimits.messageCharsMax)
      .toWellFormed();
    return [updatePoint(record, { ...point, phase, capturedAtMs: point.capturedAtMs ?? nowWallMs, message })];
  }
  if (uploading.length > 0) return [];
  const parts = backups.map((task) => ({
    claim: task.claim.name,
    task: task.metadata.name,
    snapshot: snapshotOf(task),
  }));
  return endPoint(state, record, { ...point, phase: 'stored', parts }, nowWallMs);
}

function snapshotOf(task: BackupTask): Snapshot | null {
  const snapshot = task.saved?.empty ?? task.saved?.snapshot ?? null;
  if (snapshot === null || !task.keepsCopy) return snapshot;
  return { ...snapshot, copy: { node: task.node ?? '', handle: copyHandleOf(task) } };
}

/** Whether a point on the nodes has lost a copy, or a newer point has taken its place. */
function isObsolete(state: State, { points }: PointRecord, point: RestorePoint): boolean {
  if (point.onNodes === undefined || point.phase !== 'stored') return false;
  if (hasLostCopies(state, point)) return true;
  const newest = points.find(({ phase, onNodes }) => phase === 'stored' && onNodes !== undefined);
  const isKept = points.some((each) => (each === newest || isPending(each)) && each.onNodes?.keep === point.name);
  return point !== newest && !isKept;
}

function prune(state: State, record: PointRecord, nowWallMs: number): readonly Op[] {
  // The wall clock alone may be wrong, now or when the point was taken.
  const isRecent = (atMs: number, countedMs = 0): boolean =>
    Math.min(nowWallMs - atMs, countedMs) < pointLimits.ageMsMax;
  const isUnderWay = (restore: KeptVolumes): boolean => !restoreTasksOf(state, restore).every(isFinished);
  const inUse = pointsBeingRestored(state, record);
  const hasNamespace = namespaceUidOf(state, record.namespace) === record.metadata.name;
  function needsVolumes(restore: KeptVolumes): boolean {
    const undoPoint = record.points.find(({ name }) => name === restore.unsaved?.undoPoint);
    if (!hasNamespace || undoPoint?.phase === 'stored') return false;
    return isUnderWay(restore) || retiredBy(state, restore).length > 0;
  }
  const saved = record.kept.find((each) => each.unsaved !== undefined && !needsVolumes(each));
  if (saved !== undefined) {
    const unmarked = record.kept.map((each) => (each === saved ? withoutUnsavedMark(each) : each));
    return [updateOp(pointRecords, record, { ...record, kept: unmarked })];
  }
  const setAside = hasNamespace ? record.setAside : undefined;
  const isWanted = (point: RestorePoint): boolean =>
    point.name === setAside?.point ||
    (hasNamespace && isRecent(point.takenAtMs, point.countedMs) && !isObsolete(state, record, point));
  const points = record.points.filter((point) => isPending(point) || inUse.includes(point.name) || isWanted(point));
  const isSetAside = ({ group, unsaved }: KeptVolumes): boolean => group === setAside?.group || unsaved !== undefined;
  const newest = record.kept
    .filter((each) => !isSetAside(each) && retiredBy(state, each).length > 0)
    .slice(0, pointLimits.keptRestoresMax);
  // Keep the latest restore's entry even if it replaced no volume, so that the client can read why the restore failed.
  const kept = record.kept.filter(
    (each, index) =>
      isUnderWay(each) ||
      isSetAside(each) ||
      (isRecent(each.atMs, each.countedMs) && (index === 0 || newest.includes(each))),
  );
  if (points.length === record.points.length && kept.length === record.kept.length) return [];

  const reclaimed = record.kept
    .filter((each) => !kept.includes(each))
    .flatMap((each) => retiredBy(state, each))
    .map((volume) => updateOp(storage.volumes, volume, withAt(volume, 'spec.persistentVolumeReclaimPolicy', 'Delete')));
  if (points.length + kept.length === 0) return [deleteOp(pointRecords, record), ...reclaimed];
  return [updateOp(pointRecords, record, { ...record, points, kept }), ...reclaimed];
}
