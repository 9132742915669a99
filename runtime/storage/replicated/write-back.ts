// Runs the daemon that flushes a mounted volume's page cache every second, for programs that never sync. See syncer.c.

import { writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import { hostArchitecture } from '../../host/architecture.ts';
import { unmountWithin } from '../volumes/mounts.ts';
import { awaitStart, isRunning, readRecord, readText, removeDaemon, startDaemon } from './daemon.ts';
import type { VolumePaths } from './paths.ts';
import { syncerProgram } from './syncer.ts';
import { tool } from './tools.ts';

const name = 'shoal-syncer';
const daemonOf = ({ run }: VolumePaths): string => join(run, 'syncer');
/** Where to mount a tmpfs for the syncer executable, because /run and the peer's directory may both be `noexec`. */
const programFolderOf = ({ run }: VolumePaths): string => join(run, 'programs');

export const isWritingBack = (paths: VolumePaths): boolean => isRunning(daemonOf(paths));

/** Starts the daemon unless it is running. Never accesses the mount, so a stalled volume can't block the call. */
export async function startWriteBack(paths: VolumePaths, devicePath: string, mount: string): Promise<void> {
  if (isWritingBack(paths)) return;
  const base64 = syncerProgram[hostArchitecture()];
  if (base64 === undefined) throw new Error(`replicated volumes can't be mounted on ${hostArchitecture()} processors`);
  const daemon = daemonOf(paths);
  const folder = programFolderOf(paths);
  const program = join(folder, name);
  await tool('mount', '-t', 'tmpfs', '-o', 'size=1m,mode=0700,X-mount.mkdir', 'tmpfs', folder);
  try {
    writeFileSync(program, Buffer.from(base64, 'base64'), { mode: 0o700 });
    const counters = `/sys/block/${basename(devicePath)}/stat`;
    startDaemon(daemon, [program, mount, devicePath, counters, String(volumeEngineLimits.writeBackMs)]);
    await awaitStart(daemon, () => readText(`/proc/${readRecord(daemon)?.pid}/comm`) === `${name}\n`);
  } finally {
    await unmountWithin(folder);
  }
}

/**
 * Stops the write-back daemon. It can't exit while blocked on I/O, so if the volume may be stalled, first kill the
 * daemon of its block device (front.ts).
 */
export async function stopWriteBack(paths: VolumePaths): Promise<void> {
  await removeDaemon(daemonOf(paths));
  // Unmount the program's tmpfs, in case a peer died in `startWriteBack` and left it behind.
  await unmountWithin(programFolderOf(paths));
}
