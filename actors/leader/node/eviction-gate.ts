// Lets evictions through as fast as the leader can replace the pods. Without it, a mass failure would start thousands
// of replacements at once, and their writes would keep each other from finishing.
//
// Only the leader's own backlog slows it down. It never looks at whether replacements fit or get ready.

import { failoverLimits } from '../../../cluster/limits/failover.ts';
import { Heap } from '../../../cluster/heap.ts';
import type { PeerServices } from '../../core/services.ts';

export interface EvictionGate {
  /** Whether the pod may go now. If not, `wake` is called when it may. The most urgent pods go first. */
  admits(key: string, urgency: () => number, wake: () => void): boolean;
}

const { evictionBurst, evictionTickMs, evictionsPerTickFirst, evictionsPerTickMin, evictionsPerTickStep } =
  failoverLimits;

export function createEvictionGate(
  services: Pick<PeerServices, 'clock' | 'nowMs' | 'isBacklogged' | 'reportBacklog'>,
): EvictionGate {
  // The pods of one workload have neighbouring keys. Evicted together, they share most of the writes that follow.
  const order = new Heap<{ readonly key: string; readonly urgency: number }>((a, b) =>
    a.urgency === b.urgency ? a.key < b.key : a.urgency > b.urgency,
  );
  const waiting = new Map<string, () => void>();
  /** Pods that were woken, and have yet to ask again. */
  const invited = new Set<string>();
  let allowance: number = evictionBurst;
  let perTick: number = evictionsPerTickFirst;
  let lastAskedMs = -Infinity;

  function tick(): void {
    const next = services.isBacklogged?.(0) === true ? Math.floor(perTick * 0.85) : perTick + evictionsPerTickStep;
    perTick = Math.max(evictionsPerTickMin, next);
    // The gate keeps writes from queueing up, so work that can wait would otherwise take the replacements' time.
    services.reportBacklog?.();
    for (let count = 0; count < perTick; count++) {
      const key = order.pop()?.key;
      if (key === undefined) return;
      const wake = waiting.get(key);
      waiting.delete(key);
      invited.add(key);
      wake?.();
    }
    if (waiting.size > 0) services.clock.setTimeout(tick, evictionTickMs);
  }

  return {
    admits(key, urgency, wake) {
      if (waiting.size === 0 && services.nowMs() - lastAskedMs > failoverLimits.evictionCalmMs) {
        allowance = evictionBurst;
        perTick = evictionsPerTickFirst;
        invited.clear();
      }
      lastAskedMs = services.nowMs();
      if (invited.delete(key)) return true;
      if (allowance > 0) {
        allowance -= 1;
        return true;
      }
      if (waiting.size === 0) services.clock.setTimeout(tick, evictionTickMs);
      if (!waiting.has(key)) order.push({ key, urgency: urgency() });
      waiting.set(key, wake);
      return false;
    },
  };
}
