// Who the members are, where to reach them, and when each last sent a heartbeat.

import type { PeerId } from '../../../cluster/ids.ts';
import type { LogMember } from '../../../cluster/protocol/log.ts';

export interface Directory {
  list(): readonly LogMember[];
  has(peer: PeerId): boolean;
  isWitness(peer: PeerId): boolean;
  /** Replaces the members and returns those that are gone. */
  replace(members: readonly LogMember[]): readonly PeerId[];
  /** Records where a member says it is. Returns whether that is news. */
  advertised(peer: PeerId, addresses: readonly string[]): boolean;
  /** The advertised addresses first, then those in the log. */
  addressesOf(member: LogMember): readonly string[];
  heartbeat(peer: PeerId, nowMs: number): void;
  heartbeatAtMs(peer: PeerId): number | null;
}

export function createDirectory(initial: readonly LogMember[]): Directory {
  let members = initial;
  let byId = indexById(initial);
  const advertised = new Map<PeerId, readonly string[]>();
  const heartbeats = new Map<PeerId, number>();
  return {
    list: () => members,
    has: (peer) => byId.has(peer),
    isWitness: (peer) => byId.get(peer)?.witness === true,
    replace(next) {
      byId = indexById(next);
      const gone = members.filter(({ id }) => !byId.has(id)).map(({ id }) => id);
      members = next;
      for (const id of gone) {
        advertised.delete(id);
        heartbeats.delete(id);
      }
      return gone;
    },
    advertised(peer, addresses) {
      const before = advertised.get(peer) ?? byId.get(peer)?.addresses;
      advertised.set(peer, addresses);
      return before?.join() !== addresses.join();
    },
    addressesOf: ({ id, addresses }) => [...new Set([...(advertised.get(id) ?? []), ...addresses])],
    heartbeat(peer, nowMs) {
      heartbeats.set(peer, nowMs);
    },
    heartbeatAtMs: (peer) => heartbeats.get(peer) ?? null,
  };
}

function indexById(members: readonly LogMember[]): ReadonlyMap<PeerId, LogMember> {
  return new Map(members.map((member) => [member.id, member]));
}
