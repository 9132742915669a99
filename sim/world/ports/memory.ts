// A simulated node's memory, as its kernel sees it: the programs' total usage, and which one the OOM killer would pick.

import { creditedOomScore } from '../../../cluster/objects/values/cgroup-values.ts';
import type { RunningContainer } from '../../../cluster/ports/pressure.ts';
import type { SimHost } from './containers.ts';
import { ownMemoryBytes } from './containers/usage.ts';
import type { MemoryUser } from './containers/usage.ts';

export interface SimMemory {
  readonly totalBytes: number;
  /** Page cache counts as available. Negative if the node is out of memory and `enforce` has yet to kill a container. */
  availableBytes(): number;
  /** Stores the containers' new OOM ranks, and returns their memory usage by container ID. */
  measure(running: readonly RunningContainer[]): Record<string, number>;
  /** The container with the largest recent memory growth. */
  hog(): MemoryUser | undefined;
  /**
   * Kills the containers that exceed their memory limits. If the node is still out of memory, kills one more container.
   */
  enforce(beforeKill: (victim: MemoryUser, exceeded: 'limit' | 'node') => void): void;
}

/** The kubelet's default for `memory.available`. */
export const memoryThresholdBytes = 100 * 2 ** 20;
/** How often `enforce` should be called. */
export const memoryTickMs = 250;
const killedCode = 137;

/** Creates a node's simulated memory. `roomBytes` is what the system and the peer leave for pods. */
export function createSimMemory(host: SimHost, roomBytes: number): SimMemory {
  const totalBytes = roomBytes + ownMemoryBytes;
  let ranks = new Map<string, RunningContainer['rank']>();
  const availableBytes = (): number => host.memoryUsers().reduce((left, { bytes }) => left - bytes, roomBytes);

  /**
   * The OOM score, as in the kernel: the share of the node's memory, plus the adjustment that the kubelet gave the
   * container.
   */
  function badness({ container, bytes, oomScoreAdj }: MemoryUser): number {
    const rank = ranks.get(container.id) ?? { oomScoreAdj, creditBytes: 0 };
    return (1000 * bytes) / totalBytes + creditedOomScore(rank.oomScoreAdj, rank.creditBytes, totalBytes);
  }

  return {
    totalBytes,
    availableBytes,
    measure(running) {
      ranks = new Map(running.map(({ id, rank }) => [id, rank]));
      const asked = host.memoryUsers().filter(({ container }) => ranks.has(container.id));
      return Object.fromEntries(asked.map(({ container, bytes }) => [container.id, bytes]));
    },
    hog() {
      const newBytes = ({ container, bytes }: MemoryUser): number =>
        bytes - (ranks.get(container.id)?.creditBytes ?? 0);
      return host.memoryUsers().sort((a, b) => newBytes(b) - newBytes(a))[0];
    },
    enforce(beforeKill) {
      for (const user of host.memoryUsers()) {
        if (user.bytes <= (user.container.resources?.memoryLimitBytes || Infinity)) continue;
        beforeKill(user, 'limit');
        host.exit(user.container.id, killedCode, true);
      }
      if (availableBytes() >= 0) return;
      const victim = host.memoryUsers().reduce((a, b) => (badness(b) > badness(a) ? b : a));
      beforeKill(victim, 'node');
      host.exit(victim.container.id, killedCode, true);
    },
  };
}
