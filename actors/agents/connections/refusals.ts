// Keeps the list of former pod addresses to which this node refuses new connections.
//
// A client whose connection was closed reconnects at once, often to the same cached address. If the pod's node is
// alive, that attempt fails within seconds. If the node is unreachable or deleted, the client would wait for minutes.

import { podNetworkLimits } from '../../../cluster/limits/pod-network.ts';
import type { Subnet } from '../../../cluster/objects/values/ipv4.ts';
import type { NodeAddresses } from '../../../cluster/state/network/pod-addresses.ts';
import type { PeerServices } from '../../core/services.ts';
import { presentHolders } from './lost-addresses.ts';

export interface Refusals {
  add(subnet: Subnet, ips: readonly string[]): void;
  /** Stops refusing connections to any of the given node's addresses that may be in use by a pod again. */
  review(addresses: NodeAddresses, isOwn: boolean): void;
  /** Calls `refuse` with the list of addresses, if the list has changed. */
  publish(): void;
  stop(): void;
}

interface Refused {
  readonly ips: readonly string[];
  readonly untilMs: number;
}

/** After a mass failure the list has thousands of addresses, and each deleted pod would have all of them written again. */
const longListMin = 512;
const longListRestMs = 500;

export function createRefusals(
  { clock, nowMs }: Pick<PeerServices, 'clock' | 'nowMs'>,
  refuse: (ips: readonly string[]) => void,
): Refusals {
  /** Keyed by the subnet's first address, and ordered by expiry. */
  const bySubnet = new Map<number, Refused>();
  /** Starts as true, so that the first `publish` overwrites any list that this agent published before a crash. */
  let hasChanged = true;
  let isResting = false;
  let timer: unknown;

  function stop(): void {
    if (timer !== undefined) clock.clearTimeout(timer);
    timer = undefined;
  }

  function expire(): void {
    const { size } = bySubnet;
    for (const [base, { untilMs }] of bySubnet) if (untilMs <= nowMs()) bySubnet.delete(base);
    hasChanged ||= bySubnet.size < size;
    isResting = false;
    if (hasChanged) publish();
    else awaitExpiry();
  }

  function publish(): void {
    if (!hasChanged || isResting) return;
    hasChanged = false;
    const all = [...bySubnet.values()].flatMap(({ ips }) => ips).sort();
    refuse(all);
    stop();
    isResting = all.length > longListMin;
    if (isResting) {
      timer = clock.setTimeout(expire, longListRestMs);
      return;
    }
    awaitExpiry();
  }

  function awaitExpiry(): void {
    const [next] = bySubnet.values();
    if (next !== undefined) timer = clock.setTimeout(expire, Math.max(1, next.untilMs - nowMs()));
  }

  return {
    publish,
    stop,
    add({ base }, added) {
      if (added.length === 0) return;
      const ips = [...new Set([...(bySubnet.get(base)?.ips ?? []), ...added])];
      bySubnet.delete(base);
      if (bySubnet.size >= podNetworkLimits.refusedSubnetsMax) return;
      bySubnet.set(base, { ips, untilMs: nowMs() + podNetworkLimits.refuseLostMs });
      hasChanged = true;
    },
    review(addresses, isOwn) {
      const { base } = addresses.subnet;
      const refused = bySubnet.get(base);
      if (refused === undefined) return;
      const held = new Set(presentHolders(addresses, isOwn).map(([ip]) => ip));
      const ips = addresses.isSilent && !isOwn ? refused.ips.filter((ip) => !held.has(ip)) : [];
      hasChanged ||= ips.length < refused.ips.length;
      if (ips.length === 0) bySubnet.delete(base);
      else bySubnet.set(base, { ...refused, ips });
    },
  };
}
