// Times gossip's pings, and compares this peer's wall clock with the time in each ack.

import type { PeerId } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';
import { newDistribution, observe } from '../../../cluster/metrics.ts';
import type { Family } from '../../../cluster/metrics.ts';
import type { GossipMessage } from '../../../cluster/protocol/gossip.ts';
import type { LogMember } from '../../../cluster/protocol/log.ts';
import type { Core } from '../../core/core.ts';
import { createClockSkew } from './clock-skew.ts';
import type { ClockSkew } from './clock-skew.ts';
import { latencyBounds } from './write-times.ts';

export interface RoundTrips extends Pick<ClockSkew, 'problems'> {
  /** Returns the message to send in its place. */
  sending(to: PeerId, message: GossipMessage): GossipMessage;
  received(from: PeerId, message: GossipMessage): void;
  members(members: readonly LogMember[]): void;
  families(): readonly Family[];
}

export function createRoundTrips(core: Core): RoundTrips {
  /** The latest ping to each member. */
  const pings = new Map<PeerId, { readonly sequence: number; readonly sentMs: number }>();
  const seconds = newDistribution(latencyBounds);
  const skew = createClockSkew(core);
  const wallMs = (): number => Math.max(0, Math.floor(core.ports.clock.wallMs()));

  return {
    problems: skew.problems,
    sending(to, message) {
      const { type, sequence } = message;
      // A repeated ping keeps the first one's time, because the ack may answer either.
      if (type === 'ping' && pings.get(to)?.sequence !== sequence) pings.set(to, { sequence, sentMs: core.now() });
      return type === 'ack' ? { ...message, wallMs: wallMs() } : message;
    },
    received(from, message) {
      const ping = pings.get(from);
      if (message.type !== 'ack' || ping?.sequence !== message.sequence) return;
      pings.delete(from);
      const roundTripMs = core.now() - ping.sentMs;
      observe(seconds, roundTripMs / 1_000);
      if (message.wallMs === undefined || roundTripMs > limits.clockSampleRoundTripMsMax) return;
      skew.measured(from, message.wallMs + roundTripMs / 2 - wallMs());
    },
    members(members) {
      const ids = new Set(members.map(({ id }) => id));
      for (const peer of pings.keys()) if (!ids.has(peer)) pings.delete(peer);
      skew.members(members);
    },
    families: () => [
      {
        name: 'shoal_peer_round_trip_seconds',
        type: 'histogram',
        help: 'Round-trip time of pings to other members.',
        samples: [{ labels: {}, value: seconds }],
      },
      skew.family(),
    ],
  };
}
