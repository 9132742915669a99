// Follows work on volumes from a client. A change of leader doesn't interrupt the work, so it must not end the wait.

import { setTimeout as sleep } from 'node:timers/promises';
import { volumeTaskLimits } from '../../cluster/limits/volume-tasks.ts';
import { isFinished } from '../../cluster/objects/volume-task.ts';
import { volumesPath } from '../../cluster/state/volume-listing.ts';
import type { TaskSummary, VolumeList } from '../../cluster/state/volume-listing.ts';
import type { Client } from './requests.ts';

export const taskPath = ({ metadata }: TaskSummary): string => `${volumesPath}/tasks/${metadata.name}`;

export async function listVolumes(client: Client): Promise<VolumeList> {
  return client.json<VolumeList>('GET', volumesPath).catch((error: Error) => {
    throw error.message.startsWith('no such path')
      ? new Error('this peer is too old to manage volumes; upgrade it')
      : error;
  });
}

/** Polls until `pick` returns something. */
export async function watchVolumes<T>(client: Client, pick: (found: VolumeList) => T | undefined): Promise<T> {
  for (let answeredMs = performance.now(); ; await sleep(volumeTaskLimits.pollMs)) {
    const found = await listVolumes(client).catch((error: Error) => {
      if (performance.now() - answeredMs > volumeTaskLimits.outageMsMax) throw error;
      return null;
    });
    if (found === null) continue;
    answeredMs = performance.now();
    const picked = pick(found);
    if (picked !== undefined) return picked;
  }
}

/** Resolves with the task once it is done, and rejects with its message if it fails. */
export function followTask<Task extends TaskSummary>(
  client: Client,
  task: Task,
  seen: (task: Task) => void = () => {},
): Promise<Task> {
  return watchVolumes(client, ({ tasks }) => {
    const current = tasks.find(({ metadata }) => metadata.uid === task.metadata.uid) as Task | undefined;
    if (current === undefined) throw new Error('it was cancelled');
    if (current.phase === 'failed') throw new Error(current.message);
    seen(current);
    return isFinished(current) ? current : undefined;
  });
}
