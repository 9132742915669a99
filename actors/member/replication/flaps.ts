// Remembers which members were away briefly a moment ago. When such a member goes silent again, it will probably
// be back before its pods could be replaced.

import type { PeerId } from '../../../cluster/ids.ts';
import { failoverLimits } from '../../../cluster/limits/failover.ts';
import type { Liveness } from '../../../cluster/protocol/gossip.ts';

export interface FlapTracker {
  liveness(peer: PeerId, status: Liveness, nowMs: number): void;
  /** Forgets everyone else. */
  retain(members: readonly { readonly id: PeerId }[]): void;
  /** Whether the member's latest absence followed closely on a brief one. */
  isFlapping(peer: PeerId): boolean;
}

interface Absence {
  readonly sinceMs: number;
  readonly isRepeat: boolean;
  isOver: boolean;
  /** When the member last came back from an outage, if that was brief. */
  briefUntilMs: number;
}

export function createFlapTracker(): FlapTracker {
  const latest = new Map<PeerId, Absence>();
  return {
    liveness(peer, status, nowMs) {
      const last = latest.get(peer);
      const isAway = last !== undefined && !last.isOver;
      if (status !== 'alive') {
        if (isAway) return;
        const briefUntilMs = last?.briefUntilMs ?? -Infinity,
          isRepeat = nowMs - briefUntilMs <= failoverLimits.flapMemoryMs;
        latest.set(peer, { sinceMs: nowMs, isRepeat, isOver: false, briefUntilMs });
        return;
      }
      if (!isAway) return;
      last.isOver = true;
      const awayMs = nowMs - last.sinceMs;
      if (awayMs < failoverLimits.outageMsMin) return;
      last.briefUntilMs = awayMs <= failoverLimits.briefOutageSeconds * 1000 ? nowMs : -Infinity;
    },
    retain(members) {
      const ids = new Set(members.map(({ id }) => id));
      for (const peer of latest.keys()) if (!ids.has(peer)) latest.delete(peer);
    },
    isFlapping: (peer) => latest.get(peer)?.isRepeat === true,
  };
}
