// The tasks of a restore point run beside each other and beside a backup's. This orders the snapshots that would
// disturb each other. A task only ever waits for older ones, so there is no cycle.

import { claimNamesOf } from '../objects/kinds/storage.ts';
import { hasFullCopy, isFinished, taskKey } from '../objects/records/volume-task.ts';
import type { BackupTask, Task } from '../objects/records/volume-task.ts';
import { get } from './query.ts';
import { recordOf } from './replicated-volumes.ts';
import type { State } from './state.ts';
import { allTasks, claimOfTask, podsUsing } from './volume-tasks.ts';

/** The names of the tasks that a new one must let go first. `planned` are created in the same command. */
export function tasksBefore(state: State, task: BackupTask, planned: readonly BackupTask[]): string[] {
  const { namespace, name } = task.claim;
  const related = new Set([name, ...podsUsing(state, task.claim).flatMap(claimNamesOf)]);
  const isLocal = (each: BackupTask): boolean =>
    recordOf(state, claimOfTask(state, each)?.spec.volumeName ?? '') === null;
  return [...runningBackups(state), ...planned].flatMap((other) => {
    if (task.point === undefined && other.point === undefined) return [];
    if (other.claim.namespace !== namespace || !related.has(other.claim.name)) return [];
    const { quiescing = [] } = other;
    // A copy has one snapshot at a time, and the end of one pause would resume a pod during another.
    const collides = other.node === task.node && (other.claim.name === name || (isLocal(task) && isLocal(other)));
    if (collides) return [other.metadata.name, ...quiescing];
    return task.hasHooks === true && other.hasHooks === true ? quiescing : [];
  });
}

/** Whether a task that `tasksBefore` has named is still in the way. */
export function isInTheWay(state: State, name: string): boolean {
  const task = get<Task>(state, taskKey(name));
  if (task === null || isFinished(task)) return false;
  // A quiesce task has a message while its node is away.
  return task.action === 'backup' ? !hasFullCopy(task) : task.message === '';
}

export const runningBackups = (state: State): BackupTask[] =>
  allTasks(state).filter((task): task is BackupTask => task.action === 'backup' && !isFinished(task));
