// Runs a restore under the project's lock, so that no deployment runs beside it and none of its writes acts late.

import type { KubeObject } from '../../../cluster/objects/types.ts';
import type { TaskSummary } from '../../../cluster/state/volumes/volume-listing.ts';
import { restoringAnnotation } from '../../admin/backup/namespace-objects.ts';
import { withHoldersFence, withProjectLock } from '../../admin/deploy/live/lock.ts';
import { requireAllowed } from '../../admin/deploy/releases/release-store.ts';
import { computer } from '../../client/computer.ts';
import { endpointOf } from '../../client/kubeconfig.ts';
import { openClient, patient } from '../../client/requests.ts';
import type { ClientFlags, RawClient } from '../../client/requests.ts';
import { listVolumes, taskPath } from '../../client/volume-tasks.ts';

export function withRestoreLock<T>(
  flags: ClientFlags,
  namespace: string,
  work: (locked: RawClient) => Promise<T>,
): Promise<T> {
  const options = { holder: 'shoal restore', waiting: computer().console.error };
  return withProjectLock(endpointOf(flags), namespace, options, async (project, guard) => {
    const locked = openClient(flags, guard);
    if (!(await hasRestoredObjects(patient(locked), namespace)))
      await requireAllowed(project, namespace, 'replaceData');
    return work(locked);
  });
}

/**
 * Cancels a restore or a move, and returns the task as it was just before. Every such task of a claim has the same
 * name, so without a fence a late request would end a later restore.
 */
export function cancelTask(flags: ClientFlags, task: TaskSummary): Promise<TaskSummary> {
  const options = { holder: 'shoal volume', waiting: computer().console.error };
  return withHoldersFence(endpointOf(flags), task.claim.namespace, options, async (guard) => {
    const client = openClient(flags, guard);
    const { metadata } = await client.json<TaskSummary>('GET', taskPath(task));
    if (metadata.uid !== task.metadata.uid)
      throw new Error('nothing was cancelled, because other work on the claim has begun meanwhile; see `shoal volume`');
    return client.json<TaskSummary>('DELETE', taskPath(task));
  });
}

/** Whether an interrupted restore may have brought back the project's records. Their operation is then the backup's. */
async function hasRestoredObjects(client: RawClient, namespace: string): Promise<boolean> {
  const { metadata } = await client.json<KubeObject>('GET', `/api/v1/namespaces/${namespace}`);
  if (metadata.annotations?.[restoringAnnotation] !== undefined) return true;
  const { tasks } = await listVolumes(client);
  return tasks.some((task) => 'group' in task && task.claim.namespace === namespace && task.phase === 'holding');
}
