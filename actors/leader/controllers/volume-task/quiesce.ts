// Keeps a backup and its quiesce tasks in step: the snapshot waits for them, and they hold until it has been taken.

import { objectKey } from '../../../../cluster/ids.ts';
import { resources, updateOp } from '../../../../cluster/objects/objects.ts';
import {
  finished,
  isEarlyCopy,
  isFinished,
  isJoining,
  taskKey,
  volumeTasks,
} from '../../../../cluster/objects/records/backups/volume-task.ts';
import type { BackupTask, QuiesceTask, Task } from '../../../../cluster/objects/records/backups/volume-task.ts';
import { awaitsSwitch } from '../../../../cluster/state/backups/restore-points.ts';
import { get } from '../../../../cluster/state/query.ts';
import { recordOf } from '../../../../cluster/state/volumes/replicated-volumes.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { claimOfTask, isNodeReady } from '../../../../cluster/state/backups/volume-tasks.ts';
import { nothing } from '../controller.ts';
import type { ReconcileContext, Reconciliation } from '../controller.ts';
import { writeOne } from '../steps.ts';
import { advanceJoint } from './joint.ts';

export function advanceBackup(state: State, task: BackupTask, context: ReconcileContext): Reconciliation {
  const { nowWallMs } = context;
  if (task.joint !== undefined && isJoining(task)) return advanceJoint(state, task, task.joint, context);
  if (isEarlyCopy(task)) {
    if (awaitsSwitch(state, task.claim.namespace)) return nothing;
    return change(task, finished(task, 'no restore point has used its copy', nowWallMs));
  }
  if (!needsQuiet(state, task)) return nothing;
  const helpers = (task.quiescing ?? []).flatMap((name) => get<QuiesceTask>(state, taskKey(name)) ?? []);
  const failed = helpers.find((helper) => helper.phase === 'failed' || (!isFinished(helper) && helper.message !== ''));
  if (failed !== undefined) return change(task, finished(task, failed.message, nowWallMs));
  const isQuiet = task.phase === 'preparing' && helpers.every(({ phase }) => phase !== 'running');
  return isQuiet ? change(task, { ...task, phase: 'running' }) : nothing;
}

export function advanceQuiesce(state: State, task: QuiesceTask, { nowWallMs }: ReconcileContext): Reconciliation {
  const isNeeded = isAwaited(state, task);
  // A pause has no post hooks, so it can end at any step.
  const isHeld =
    task.phase === 'holding' || (task.pause !== undefined && task.phase === 'running' && task.attempts > 0);
  if (!isNeeded && isHeld) return change(task, { ...task, phase: 'releasing' });
  if (!isNeeded && task.attempts === 0) return change(task, finished(task, null, nowWallMs));
  if (isNodeReady(state, task.node)) return nothing;
  if (task.pause !== undefined) return change(task, finished(task, `node ${task.node} is not ready`, nowWallMs));
  if (task.hooks.length === 0) {
    const message = `node ${task.node} is not ready, so writes that were not synced may be missing`;
    return change(task, { ...finished(task, null, nowWallMs), message });
  }
  // While one of its pods exists, the task stays, so that the node runs the post hooks when it returns.
  const message = `node ${task.node} is not ready, so it can't run the hooks`;
  const hasPods = task.hooks.some(
    ({ pod }) => get(state, objectKey(resources.pods, task.namespace, pod.name))?.metadata.uid === pod.uid,
  );
  if (!hasPods) return change(task, finished(task, message, nowWallMs));
  return task.message === '' ? change(task, { ...task, message }) : nothing;
}

/** A joint snapshot that is given up drops its quiesce tasks, although its backups may go on. */
export function isAwaited(state: State, { metadata, backup: name }: QuiesceTask): boolean {
  const backup = get<BackupTask>(state, taskKey(name));
  if (backup === null || !needsQuiet(state, backup)) return false;
  return [...(backup.quiescing ?? []), ...(backup.joint?.pauses ?? [])].includes(metadata.name);
}

/** Hooks may lock a database, so they wait until most of the volume is copied. A cancelled backup's never start. */
export function awaitsPrecopy(state: State, task: Task): boolean {
  if (task.action !== 'quiesce') return false;
  const backup = get<BackupTask>(state, taskKey(task.backup));
  return backup === null || backup.precopy === 'wanted';
}

/** Whether the backup's instant is still to come. */
export function needsQuiet(state: State, task: BackupTask): boolean {
  if (task.phase !== 'uploading') return !isFinished(task);
  // Without a pause, a local claim has no snapshot: the upload reads the live files.
  return task.pauseMsMax === 0 && recordOf(state, claimOfTask(state, task)?.spec.volumeName ?? '') === null;
}

const change = (task: Task, next: Task): Reconciliation => writeOne(updateOp(volumeTasks, task, next));
