// Copies a running store as it is at one instant. QEMU saves each range before a write changes it.

import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { VolumePaths } from '../replicated/paths.ts';
import { openMonitor } from '../replicated/qmp.ts';
import type { Monitor } from '../replicated/qmp.ts';

/** The name of the job and of its target. A fence cancels the job by this name. */
const name = 'snapshot';
const pollMs = 50;

/** `target` has the size of the copy and all of its space, so that the pod's writes never fail for lack of it. */
export async function snapshotStore({ run }: VolumePaths, target: string, signal: AbortSignal): Promise<void> {
  const monitor = await openMonitor(join(run, 'backup.qmp'));
  try {
    await clear(monitor);
    await monitor.execute('blockdev-add', { driver: 'file', 'node-name': name, filename: target });
    await monitor.execute('blockdev-backup', {
      'job-id': name,
      device: 'disk',
      target: name,
      sync: 'full',
      'auto-dismiss': false,
    });
    let job = await jobOf(monitor);
    for (; job !== undefined && job.status !== 'concluded'; job = await jobOf(monitor))
      await sleep(pollMs, undefined, { signal });
    if (job === undefined || job.error !== undefined)
      throw new Error(`the snapshot of the copy failed: ${job?.error ?? 'it was cancelled'}`);
  } finally {
    await clear(monitor).catch(() => {});
    monitor.close();
  }
}

interface Job {
  readonly id: string;
  readonly status: string;
  readonly error?: string;
}

const jobOf = async (monitor: Monitor): Promise<Job | undefined> =>
  (await monitor.execute<Job[]>('query-jobs')).find(({ id }) => id === name);

/** Also removes what a session that was killed has left. */
async function clear(monitor: Monitor): Promise<void> {
  for (let job = await jobOf(monitor); job !== undefined; job = await jobOf(monitor)) {
    await monitor.execute(job.status === 'concluded' ? 'job-dismiss' : 'job-cancel', { id: name }).catch(() => {});
    await sleep(pollMs);
  }
  await monitor.execute('blockdev-del', { 'node-name': name }).catch(() => {});
}
