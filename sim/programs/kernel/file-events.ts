// Tells those who care what a container does to its files: the observer, aimed faults, and the process, which has to wait.

import type { Random } from '../../../cluster/random.ts';
import type { CrashPointKind } from '../../world/pods.ts';
import { programLimits } from '../limits.ts';
import { durationMs } from '../protocol/outcomes.ts';
import type { ContainerPlan } from './container.ts';
import type { Mount } from './disks.ts';
import type { FileEvents } from './files.ts';
import type { Process } from './process.ts';
import type { KernelWorld } from './surroundings.ts';

export interface ContainerEvents extends FileEvents {
  /** It has printed a line, or all that it has sent on a connection has arrived. */
  answered(): void;
}

interface Source {
  readonly process: Process;
  readonly random: Random;
  /** Its volumes. Its own layer outlives no crash, and so has no crash points. */
  readonly mounts: readonly Mount[];
  readonly isSupervisor: boolean;
}

/** What a change usually takes in the page cache. */
const changeMs = 0.02;

export function createFileEvents(
  { nowMs, outcomes, crashPoints, diskObserver }: KernelWorld,
  { container, machine }: ContainerPlan,
  { process, random, mounts, isSupervisor }: Source,
): ContainerEvents {
  const { pod } = container.spec;
  const node = machine.name;
  let changes = 0;
  let hasChangedVolume = false;

  function pass(kind: CrashPointKind, path: string): boolean {
    const isStruck = crashPoints.pass(pod, node, kind, path);
    if (isStruck) process.delayAnswer(0);
    return isStruck;
  }

  return {
    describe(step) {
      changes += 1;
      return { id: `${node}/${container.id}/${changes}`, atMs: nowMs(), pod, ...step };
    },
    changed(mount, change, data) {
      diskObserver?.changed?.(change, data);
      // A large write comes in chunks, between which no other write may fall.
      const mayContinue = change.bytes === programLimits.chunkBytes;
      // A supervisor charges its own time, and its copy of a shared volume must not go stale within a turn.
      if (!isSupervisor && !mayContinue) process.delayAnswer(durationMs(random, outcomes, changeMs));
      if (!mounts.includes(mount)) return;
      hasChangedVolume = true;
      pass(`after ${change.kind}`, change.path);
    },
    passes: (mount, kind, path) => mounts.includes(mount) && pass(kind, path),
    failed: (kind, path, code) => diskObserver?.failed?.({ pod, kind, path, code }),
    beginSync(path) {
      const startMs = nowMs();
      return (error, dropped) => {
        diskObserver?.synced?.({ pod, path, startMs, error });
        if (dropped.length > 0) diskObserver?.lost?.({ cause: 'failed sync', node, changes: dropped });
      };
    },
    answered() {
      if (process.isOver || !hasChangedVolume) return;
      if (mounts.some(({ disk }) => disk.volume.hasUnsynced())) pass('after answer', '');
    },
  };
}
