// Judges from heartbeats which members keep up with the log. Any peer can tell, not only the leader.

import type { PeerId } from '../../../cluster/ids.ts';

export interface LagTracker {
  /** A heartbeat arrived, or this peer made its own. */
  heartbeat(peer: PeerId, applied: number, nowMs: number): void;
  /** The member doesn't count until it is heard from again. Others may still be relaying its old heartbeats. */
  disconnected(peer: PeerId): void;
  heardFrom(peer: PeerId): void;
  /** Forgets everyone else. */
  retain(members: readonly { readonly id: PeerId }[]): void;
  keepsUp(peer: PeerId): boolean;
}

/** A member is behind if it lacks what another had applied this long ago, which allows for gossip's delay. */
const allowanceMs = 6_000;
const sampleEveryMs = 1_000;

export function createLagTracker(): LagTracker {
  const keepingUp = new Set<PeerId>();
  const silent = new Set<PeerId>();
  const samples: { readonly atMs: number; readonly furthest: number }[] = [];
  let furthest = 0;
  let due = 0;
  return {
    heartbeat(peer, applied, nowMs) {
      furthest = Math.max(furthest, applied);
      if (nowMs - (samples.at(-1)?.atMs ?? -Infinity) >= sampleEveryMs) samples.push({ atMs: nowMs, furthest });
      while (samples[0] !== undefined && nowMs - samples[0].atMs >= allowanceMs) {
        due = samples[0].furthest;
        samples.shift();
      }
      if (applied > 0 && applied >= due) keepingUp.add(peer);
      else keepingUp.delete(peer);
    },
    disconnected(peer) {
      if (keepingUp.has(peer)) silent.add(peer);
    },
    heardFrom(peer) {
      silent.delete(peer);
    },
    retain(members) {
      const ids = new Set(members.map(({ id }) => id));
      for (const set of [keepingUp, silent]) {
        for (const peer of set) if (!ids.has(peer)) set.delete(peer);
      }
    },
    keepsUp: (peer) => keepingUp.has(peer) && !silent.has(peer),
  };
}
