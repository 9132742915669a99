// Orders snapshots that would conflict, since the tasks of restore points and joint snapshots run concurrently with
// others. A task only waits for older tasks, so there is no deadlock.

import { claimNamesOf } from '../../objects/kinds/storage.ts';
import {
  hasFullCopy,
  isConcurrent,
  isEarlyCopy,
  isFinished,
  taskKey,
} from '../../objects/records/backups/volume-task.ts';
import type { BackupTask, Task } from '../../objects/records/backups/volume-task.ts';
import { get } from '../query.ts';
import { recordOf } from '../volumes/replicated-volumes.ts';
import type { State } from '../state.ts';
import { allTasks, claimOfTask, podsUsing } from './volume-tasks.ts';

/** The names of the tasks that a new task must wait for. `planned` holds the tasks created in the same command. */
export const tasksBefore = (state: State, task: BackupTask, planned: readonly BackupTask[]): string[] =>
  conflictsOf(state, task, [...runningBackups(state), ...planned]);

/** The names of those among `others`, and of their quiesce tasks, that the task must wait for. */
export function conflictsOf(state: State, task: BackupTask, others: readonly BackupTask[]): string[] {
  const { namespace, name } = task.claim;
  const related = new Set([name, ...podsUsing(state, task.claim).flatMap(claimNamesOf)]);
  const isLocal = (each: BackupTask): boolean =>
    recordOf(state, claimOfTask(state, each)?.spec.volumeName ?? '') === null;
  return others.flatMap((other) => {
    if (isEarlyCopy(other) || (!isConcurrent(task) && !isConcurrent(other))) return [];
    if (other.claim.namespace !== namespace || !related.has(other.claim.name)) return [];
    const { quiescing = [] } = other;
    // Two tasks conflict if they snapshot the same volume copy, which allows one snapshot at a time, or if they pause
    // the same pod, which the first to finish would resume.
    const collides = other.node === task.node && (other.claim.name === name || (isLocal(task) && isLocal(other)));
    // A joint snapshot pauses the pods of every claim, and its hooks aren't planned yet.
    const overlaps = (task.joint ?? other.joint) !== undefined && other.phase !== 'uploading';
    if (collides || overlaps) return [other.metadata.name, ...quiescing];
    const mayHaveHooks = task.hasHooks === true || task.joint !== undefined;
    return mayHaveHooks && other.hasHooks === true ? quiescing : [];
  });
}

/** No task's name starts like this. Needs feature level 11. */
const instantPrefix = 'instant/';

/** An entry of `after` that waits only until the backup's pods run again, and not for its copy. */
export const instantOf = ({ metadata }: BackupTask): string => `${instantPrefix}${metadata.name}`;

/** Whether the task may begin its precopy while it waits, because it waits only for the pauses of other replicas. */
export const mayPrecopyEarly = ({ precopy, after = [] }: Task): boolean =>
  precopy !== undefined && after.every((entry) => entry.startsWith(instantPrefix));

/** Whether an entry of `after` still blocks the task that waits for it. */
export function isInTheWay(state: State, entry: string): boolean {
  const isInstant = entry.startsWith(instantPrefix);
  const task = get<Task>(state, taskKey(isInstant ? entry.slice(instantPrefix.length) : entry));
  if (task === null) return false;
  // A joint snapshot's quiesce tasks may be younger than the task that waits.
  if (task.action === 'backup' && task.quiescing?.some((each) => isInTheWay(state, each))) return true;
  if (isFinished(task)) return false;
  if (isInstant) return task.phase !== 'uploading';
  // A backup blocks other tasks until it has fully copied its volume. A quiesce task blocks them unless its node is
  // down, which is the only time that it has a message.
  return task.action === 'backup' ? !hasFullCopy(task) : task.message === '';
}

export const runningBackups = (state: State): BackupTask[] =>
  allTasks(state).filter((task): task is BackupTask => task.action === 'backup' && !isFinished(task));
