// Which members are connected well enough to vote. A quorum must not depend on a relay, so any two voters need a direct
// connection: all members that others can call qualify, and those behind one NAT, who call them and each other.

import type { PeerId } from '../ids.ts';
import type { LogMember } from '../protocol/log.ts';

/** By member that is behind NAT: the address of its router. */
export type NatSites = ReadonlyMap<PeerId, string>;

/** Lower is better. */
export const connectivity = { reachable: 0, callsOut: 1, relayed: 2 } as const;

export type ConnectivityOf = (member: Pick<LogMember, 'id'>) => number;

/** The site with the most members may vote. Of equal ones it is the one that votes already, so that nothing moves. */
export function connectivityAmong(
  members: readonly Pick<LogMember, 'id' | 'voter'>[],
  sites: NatSites,
): ConnectivityOf {
  const bySite = Map.groupBy(
    members.filter(({ id }) => sites.has(id)),
    ({ id }) => sites.get(id) ?? '',
  );
  const [main] = [...bySite]
    .map(([site, all]) => ({ site, size: all.length, voters: all.filter(({ voter }) => voter).length }))
    .sort((a, b) => b.size - a.size || b.voters - a.voters || (a.site < b.site ? -1 : 1));
  return ({ id }) =>
    !sites.has(id)
      ? connectivity.reachable
      : sites.get(id) === main?.site
        ? connectivity.callsOut
        : connectivity.relayed;
}

export function wellConnected<Member extends Pick<LogMember, 'id' | 'voter'>>(
  members: readonly Member[],
  sites: NatSites,
): readonly Member[] {
  if (sites.size === 0) return members;
  const of = connectivityAmong(members, sites);
  return members.filter((member) => of(member) < connectivity.relayed);
}
