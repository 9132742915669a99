// Tells whether the leader has more to write than it gets through. Work that can wait then makes way for the rest.

import { limits } from '../../cluster/limits.ts';
import type { PeerServices } from '../core/services.ts';

/** The same services, which also time the writes that go through them. */
export function withBacklogMeter(services: PeerServices): PeerServices {
  let opsUnderWay = 0;
  /** What distance and disks cost without any load. */
  let fastestMs = Infinity;
  let untilMs = -Infinity;
  return {
    ...services,
    isBacklogged: (withinMs = limits.backlogMemoryMs) => services.nowMs() < untilMs + withinMs,
    reportBacklog() {
      untilMs = Math.max(untilMs, services.nowMs());
    },
    submit(ops, fence, done) {
      const sinceMs = services.nowMs();
      opsUnderWay += ops.length;
      services.submit(ops, fence, (outcome) => {
        const tookMs = services.nowMs() - sinceMs;
        if (outcome.ok) fastestMs = Math.min(fastestMs, tookMs);
        // A slow disk under a few writes is no backlog, and holding work back would gain nothing.
        const isLoaded = opsUnderWay >= limits.backlogOpsMin && tookMs > fastestMs + limits.backlogDelayMs;
        if (isLoaded) untilMs = services.nowMs() + tookMs;
        opsUnderWay -= ops.length;
        done(outcome);
      });
    },
  };
}
