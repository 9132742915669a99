// Keeps a chore from destroying a restore point. Until it is uploaded, a point's snapshot exists only in a process on
// one node, and can't be taken again.

import { claimText, hasFullCopy, isFinished } from '../../../cluster/objects/records/backups/volume-task.ts';
import type { BackupTask } from '../../../cluster/objects/records/backups/volume-task.ts';
import { volumesOf } from './site.ts';
import type { Progress, ChoreContext } from './site.ts';

/**
 * Names a restore point that would be lost if the node's peer stopped now. Until a point has its full copies, it also
 * depends on other nodes, which run its hooks and hold its volumes' other copies.
 */
export async function unstoredPoint(site: ChoreContext, node: string): Promise<string | Progress | null> {
  const tasks = (await volumesOf(site)).tasks.filter((task): task is BackupTask => task.action === 'backup');
  const atRisk = tasks
    .filter((task) => task.point !== undefined && task.point.isEarly !== true && !isFinished(task))
    .filter((task) => task.node === node || !hasFullCopy(task));
  // A task may be waiting for another one of its point, so any task's progress counts.
  const busy = tasks.find(
    ({ claim, progress }) => progress !== undefined && atRisk.some((task) => task.claim.namespace === claim.namespace),
  );
  const [first] = atRisk;
  if (first === undefined) return null;
  const text = `a restore point of ${first.claim.namespace} is not stored yet`;
  if (busy?.progress === undefined) return text;
  const { step, doneBytes, totalBytes } = busy.progress;
  return {
    text: `${text}: ${claimText(busy.claim)} is ${step}`,
    percent: Math.floor((100 * doneBytes) / Math.max(1, totalBytes)),
  };
}
