// Copies a running store as it is at one instant. QEMU saves each range before a write changes it.

import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { FilesystemLayout } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import { guardAgainstLivelock } from '../replicated/livelock.ts';
import type { VolumePaths } from '../replicated/paths.ts';
import { openMonitor } from '../replicated/qmp.ts';
import type { Monitor } from '../replicated/qmp.ts';
import { lastingFilter, noteReadError, requireStore } from '../replicated/store.ts';
import { runChecked } from './programs.ts';
import { plainTarget, shieldedTarget } from './snapshot-target.ts';

/** The name of the job, its target and its export. The store cancels the job by this name. */
const name = 'snapshot';
export { name as snapshotName };
const pollMs = 50;
const cancelledText = 'Operation canceled';

/** The store has ended the snapshot, or has stopped. Another can be taken. */
export class SnapshotInterrupted extends Error {}

export interface StoreSnapshot {
  /** Resolves once the image is complete and the store has let go of it. */
  copied(onProgress?: (doneBytes: number, totalBytes: number) => void): Promise<void>;
  /** Gives up the snapshot, unless it is complete. */
  close(): Promise<void>;
}

/**
 * Resolves once the instant is fixed. `image` has the size of the copy. A lasting snapshot goes on through new epochs
 * and resyncs, and no error of its image reaches the pod.
 */
export async function startSnapshot(
  paths: VolumePaths,
  image: string,
  signal: AbortSignal,
  isLasting = true,
): Promise<StoreSnapshot> {
  const { isDirect } = requireStore(paths);
  const monitor = await openBackupMonitor(paths);
  // Direct I/O shows errors at once, and leaves no backlog for the store to flush at the end.
  const target = isLasting ? shieldedTarget(monitor, image, isDirect) : plainTarget(image);
  let hasFailedRead = false;
  monitor.on<{ operation: string }>('BLOCK_JOB_ERROR', ({ operation }) => {
    hasFailedRead ||= operation === 'read';
  });

  async function close(): Promise<void> {
    await clearSnapshot(monitor).catch(() => {});
    monitor.close();
  }

  const copied: StoreSnapshot['copied'] = async (onProgress) => {
    for (;;) {
      const job = await jobOf(monitor).catch(() => undefined);
      // The node then scans its copy for bad sectors. Otherwise every later backup would fail at the same one.
      if (hasFailedRead) noteReadError(paths);
      target.check();
      if (job === undefined || job.error === cancelledText)
        throw new SnapshotInterrupted('the snapshot of the copy was ended');
      if (job.error !== undefined) throw new Error(`the snapshot of the copy failed: ${job.error}`);
      onProgress?.(job['current-progress'], job['total-progress']);
      if (job.status === 'concluded') break;
      // If that fails, the next answer says why.
      if (job.status === 'pending') await monitor.execute('job-finalize', { id: name }).catch(() => {});
      await sleep(pollMs, undefined, { signal });
    }
    await monitor.execute('job-dismiss', { id: name });
    // This flushes the image, which can fail too.
    await monitor.execute('blockdev-del', { 'node-name': name });
    target.check();
  };

  try {
    await clearSnapshot(monitor);
    // Only a command removes the filter, so it can't vanish in the middle of another that attaches an export to it.
    const options = isLasting ? { 'filter-node-name': lastingFilter, 'auto-finalize': false } : {};
    await startJob(monitor, { ...target.node, 'node-name': name }, 'full', options);
  } catch (error) {
    await close();
    throw error;
  }
  return { copied: (onProgress) => copied(onProgress).finally(close), close };
}

/** Takes a snapshot, and resolves once its image is complete. */
export async function snapshotStore(...args: Parameters<typeof startSnapshot>): Promise<void> {
  const snapshot = await startSnapshot(...args);
  await snapshot.copied();
}

export async function layoutOf(image: string): Promise<FilesystemLayout> {
  const header = await runChecked(['dumpe2fs', '-h', image], { env: { ...process.env, LC_ALL: 'C' } });
  const field = (label: RegExp): number => Number(label.exec(header)?.[1] ?? 0);
  const journalMiB = (field(/^(?:Total journal blocks|Journal length): +(\d+)/m) * 4_096) / 2 ** 20;
  return { inodes: field(/^Inode count: +(\d+)/m), ...(journalMiB >= 4 && { journalMiB: Math.floor(journalMiB) }) };
}

export async function openBackupMonitor(paths: VolumePaths): Promise<Monitor> {
  const store = requireStore(paths);
  // Waiting for another session to leave the monitor says nothing about the store, so only commands are guarded.
  const monitor = await openMonitor(join(paths.run, 'backup.qmp'));
  return { ...monitor, execute: (command, args) => guardAgainstLivelock(store, monitor.execute(command, args)) };
}

/** With `none`, the job saves only the ranges that are about to change, and runs until it is cancelled. */
export async function startJob(monitor: Monitor, target: object, sync: 'full' | 'none', options = {}): Promise<void> {
  await monitor.execute('blockdev-add', target);
  await monitor.execute('blockdev-backup', {
    'job-id': name,
    device: 'disk',
    target: name,
    sync,
    'auto-dismiss': false,
    ...options,
  });
}

interface Job {
  readonly id: string;
  readonly status: string;
  readonly error?: string;
  readonly 'current-progress': number;
  readonly 'total-progress': number;
}

export const jobOf = async (monitor: Monitor): Promise<Job | undefined> =>
  (await monitor.execute<Job[]>('query-jobs')).find(({ id }) => id === name);

/** Removes a store's snapshot, and what a session that was killed has left. */
export async function clearSnapshot(monitor: Monitor): Promise<void> {
  // First, so that a reader gets errors and never newer data.
  await monitor.execute('block-export-del', { id: name, mode: 'hard' }).catch(() => {});
  for (let job = await jobOf(monitor); job !== undefined; job = await jobOf(monitor)) {
    await monitor.execute(job.status === 'concluded' ? 'job-dismiss' : 'job-cancel', { id: name }).catch(() => {});
    await sleep(pollMs);
  }
  await monitor.execute('blockdev-del', { 'node-name': name }).catch(() => {});
}
