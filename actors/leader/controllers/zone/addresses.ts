// Chooses the addresses of one domain. An address leaves as soon as its node fails, and returns only after the node
// has passed for a while, so that a flapping node stays out.

import { zoneLimits } from '../../../../cluster/limits/zone.ts';
import { memoizeLong } from '../../../../cluster/memoize.ts';
import type { NodeResult } from '../../../../cluster/objects/network/domain.ts';
import type { Entrance, Ipv6Entrance } from '../../../../cluster/state/ingress/zone.ts';
import { backoffMs } from '../../../core/backoff.ts';

/** By address. A new leader starts without it. */
export type Track = Map<string, { isPassing: boolean; sinceMs: number; removals: number }>;

export interface Evidence {
  /** The domain's addresses so far. */
  readonly listed: readonly string[];
  readonly entrances: readonly Entrance[];
  readonly results: readonly NodeResult[];
}

const { addressesMax, forgiveMs, returnMsMax, returnMsMin } = zoneLimits;

const byNode = memoizeLong((results: readonly NodeResult[]) => new Map(results.map((each) => [each.node, each])));

/** Updates `track`. Returns no address only for a domain that has none yet. */
export function chooseAddresses(
  { listed, entrances, results }: Evidence,
  track: Track,
  nowMs: number,
  countMax: number = addressesMax,
): string[] {
  if (listed.length === 0 && results.length === 0) return [];
  const published = new Set(listed);
  const resultOf = byNode(results);
  const isListed = ({ address }: Entrance): boolean => published.has(address);
  const isOpen = ({ isCordoned }: Entrance): boolean => !isCordoned;
  const passing = entrances.filter((entrance) => {
    const result = resultOf.get(entrance.node);
    return result === undefined ? isListed(entrance) : result.fault === undefined;
  });
  observe(track, new Set(passing.map(({ address }) => address)), listed, nowMs);
  const isSteady = ({ address }: Entrance): boolean => {
    const { sinceMs = nowMs, removals = 0 } = track.get(address) ?? {};
    return nowMs - sinceMs >= backoffMs(Math.max(1, removals), returnMsMin, returnMsMax);
  };
  const best = [
    passing.filter((each) => isOpen(each) && (isListed(each) || isSteady(each))),
    passing.filter(isOpen),
    passing.filter(isListed),
    passing,
    // A check that fails everywhere says nothing about the nodes.
    entrances.filter((each) => isOpen(each) && isListed(each)),
    entrances.filter(isOpen),
  ].find(({ length }) => length > 0);
  const chosen = best?.toSorted((a, b) => Number(isListed(b)) - Number(isListed(a))).map(({ address }) => address);
  return [...new Set(chosen ?? listed)].slice(0, countMax).sort();
}

/**
 * The addresses for the AAAA records. Unlike the last A record, the last AAAA record may go: visitors then use IPv4.
 * `ipv4` are that family's entrances.
 */
export function chooseIpv6Addresses(
  { listed, entrances: ipv4, results }: Evidence,
  all: readonly Ipv6Entrance[],
  track: Track,
  nowMs: number,
): string[] {
  const failing = results.flatMap(({ node, fault }) => (fault === undefined ? [] : node));
  const isAnyReached = all.some(({ isReached }) => isReached);
  const isAnyOpen = ipv4.some(({ isCordoned }) => !isCordoned);
  const entrances = all
    .filter(({ address, isReached }) => (isAnyReached ? isReached : listed.includes(address)))
    .filter(({ node }) => failing.length === results.length || !failing.includes(node))
    .filter(({ isCordoned }) => !isCordoned || !isAnyOpen);
  return entrances.length === 0
    ? []
    : chooseAddresses({ listed, entrances, results }, track, nowMs, zoneLimits.ipv6AddressesMax);
}

function observe(track: Track, passing: ReadonlySet<string>, listed: readonly string[], nowMs: number): void {
  for (const address of new Set([...passing, ...track.keys()])) {
    const isPassing = passing.has(address);
    const known = track.get(address);
    if (known?.isPassing !== isPassing) {
      const isRemoval = !isPassing && passing.size > 0 && listed.includes(address);
      track.set(address, { isPassing, sinceMs: nowMs, removals: (known?.removals ?? 0) + Number(isRemoval) });
    } else if (nowMs - known.sinceMs >= forgiveMs) {
      if (isPassing) known.removals = 0;
      else track.delete(address);
    }
  }
}
