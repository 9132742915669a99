// A data rollback saves the present data while its services are stopped. So that this takes no longer for a large local
// volume than for a small one, the volume is copied beforehand, and the restore point takes that copy over.

import { sameContent } from '../../../../../cluster/canonical.ts';
import { pointLimits } from '../../../../../cluster/limits/restore-points.ts';
import { volumeTaskLimits } from '../../../../../cluster/limits/volume-tasks.ts';
import type { Op } from '../../../../../cluster/objects/commands.ts';
import { createOp } from '../../../../../cluster/objects/objects.ts';
import type { Birth } from '../../../../../cluster/objects/objects.ts';
import { isEarlyCopy, volumeTasks } from '../../../../../cluster/objects/records/backups/volume-task.ts';
import type { BackupTask } from '../../../../../cluster/objects/records/backups/volume-task.ts';
import { isProblem } from '../../../../../cluster/protocol/status.ts';
import { awaitsSwitch, pointRepository } from '../../../../../cluster/state/backups/restore-points.ts';
import { runningBackups } from '../../../../../cluster/state/backups/snapshot-order.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import { newTask } from '../volumes/volume-requests.ts';

/** Skips the claims that can have no precopy. The point that follows says what is wrong with them. */
export function planEarlyCopies(
  state: State,
  namespace: string,
  claims: readonly string[],
  pauseMsMax: number,
  birth: () => Birth,
): readonly Op[] {
  if (!awaitsSwitch(state, namespace) || state.objects.count(volumeTasks) >= volumeTaskLimits.tasksMax / 2) return [];
  const begun = earlyCopiesIn(state, namespace).map(({ claim }) => claim.name);
  const wanted = [...new Set([...begun, ...claims])].slice(begun.length, pointLimits.claimsMax);
  const repository = pointRepository(state);
  return wanted.flatMap((name) => {
    const request = { action: 'backup', claim: `${namespace}/${name}`, repository, pauseMsMax };
    const task = newTask(state, request, birth(), { keepsCopy: repository === null });
    if (isProblem(task) || task.action !== 'backup' || task.precopy === undefined) return [];
    const early: BackupTask = { ...task, phase: 'preparing', point: { holdsUpload: true, isEarly: true } };
    return createOp(volumeTasks, early);
  });
}

/** The early copy that a point's new task can take over. */
export function earlyCopyFor(state: State, { claim, node, repository, precopy }: BackupTask): BackupTask | undefined {
  if (precopy === undefined) return undefined;
  return earlyCopiesIn(state, claim.namespace).find(
    (early) => early.claim.uid === claim.uid && early.node === node && sameContent(early.repository, repository),
  );
}

/** The node goes on with its attempt, because the task keeps its identity. */
export const takingOver = (task: BackupTask, { metadata, attempts, precopy = 'wanted' }: BackupTask): BackupTask => ({
  ...task,
  metadata,
  attempts,
  precopy,
});

export const earlyCopiesIn = (state: State, namespace: string): BackupTask[] =>
  runningBackups(state).filter((task) => isEarlyCopy(task) && task.claim.namespace === namespace);
