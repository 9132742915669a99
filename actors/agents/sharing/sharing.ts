// Runs the guards that keep one namespace from taking the whole node: that of the disk's space, and that of the cgroups
// which share out the processor and the process IDs.

import { sharingLimits } from '../../../cluster/limits/sharing.ts';
import type { PeerServices } from '../../core/services.ts';
import type { Trouble } from '../pod/context.ts';
import { createCgroupGuard } from './cgroup-guard.ts';
import { createDiskGuard } from './disk-guard.ts';
import type { SharingParts } from './parts.ts';
import { createLimitReports } from './reports.ts';

export interface Sharing {
  /** Call it before any pod is adopted, so that a stopped writer stays stopped. */
  start(): void;
  holdOf(uid: string): Trouble | undefined;
  /** The pod is about to get a container. Its namespace's cgroup may be new, and then has no limits yet. */
  starting(uid: string): void;
  stop(): void;
}

export function createSharing(services: PeerServices, parts: SharingParts): Sharing {
  const { host, clock } = services;
  const { diskSpace, namespaceCgroups } = host?.ports ?? {};
  const reports = createLimitReports(services);
  const disk = host && diskSpace && createDiskGuard(services, host, diskSpace, parts, reports);
  const cgroups = host && namespaceCgroups && createCgroupGuard(services, host, namespaceCgroups, parts, reports);
  let isStopped = false;

  function repeat(step: (done: (pauseMs: number) => void) => void): void {
    if (!isStopped) step((pauseMs) => clock.setTimeout(() => repeat(step), pauseMs));
  }

  return {
    start() {
      if (disk === undefined && cgroups === undefined) return;
      reports.restore();
      if (disk !== undefined) repeat(disk.check);
      repeat((done) => {
        cgroups?.review();
        reports.publish();
        done(sharingLimits.cgroupIntervalMs);
      });
    },
    holdOf: (uid) => disk?.holdOf(uid),
    starting: (uid) => cgroups?.starting(uid),
    stop() {
      isStopped = true;
    },
  };
}
