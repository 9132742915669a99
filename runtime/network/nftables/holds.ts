// Delays new TCP connections to a Service while its pod is being replaced. This delay is called a hold. SYNs are
// dropped before NAT, so the client retransmits them, and the first SYN after the hold reaches the new pod. Each
// nftables set element has a timeout, so the kernel ends a hold even if the peer has stopped.

import { handoverLimits } from '../../../cluster/limits/handover.ts';
import { isLoopback } from '../../../cluster/objects/values/ipv4.ts';
import type { Route } from '../../../cluster/ports/traffic.ts';
import { set } from './table.ts';
import type { TableObject } from './table.ts';

export interface Hold {
  readonly route: Route;
  readonly leftMs: number;
}

/**
 * Returns a function that lists the Service routes whose new connections must be delayed, and for how much longer. The
 * time counts from when this node first saw the pod's replacement, so it doesn't depend on the leader's clock.
 */
export function trackHolds(): (routes: readonly Route[], nowMs: number) => readonly Hold[] {
  let endsMs = new Map<string, number>();
  const idOf = ({ name, handover }: Route): string => `${name} ${handover}`;
  return (routes, nowMs) => {
    const held = routes.filter(({ handover }) => handover !== undefined);
    endsMs = new Map(held.map(idOf).map((id) => [id, endsMs.get(id) ?? nowMs + handoverLimits.holdMs]));
    return held
      .map((route) => ({ route, leftMs: (endsMs.get(idOf(route)) ?? 0) - nowMs }))
      .filter(({ leftMs }) => leftMs > 0);
  };
}

export function holdSets(holds: readonly Hold[]): readonly TableObject[] {
  if (holds.length === 0) return [];
  const clusterIPs = new Map<string, number>();
  const frontends = new Map<string, number>();
  for (const { route, leftMs } of holds) {
    clusterIPs.set(route.clusterIP, leftMs);
    if (route.protocol !== 'TCP') continue;
    // Don't delay connections to `externalIPs`: unlike a load balancer's addresses, they may belong to another Service.
    const granted = (route.externalAddresses ?? []).filter(({ ip, isExternalIP }) => !isExternalIP && !isLoopback(ip));
    for (const { ip } of granted) frontends.set(`${ip} . ${route.port}`, leftMs);
  }
  return [
    set('held-ips', 'ipv4_addr; flags timeout', withTimeouts(clusterIPs)),
    set('held-ports', 'ipv4_addr . inet_service; flags timeout', withTimeouts(frontends)),
  ];
}

/**
 * Formats set elements with timeouts rounded up to seconds. The kernel would round a few ms down to 0, which never
 * expires.
 */
const withTimeouts = (leftMsByKey: ReadonlyMap<string, number>): string[] =>
  [...leftMsByKey].map(([key, leftMs]) => `${key} timeout ${Math.ceil(leftMs / 1000)}s`);

export function holdRules(holds: readonly Hold[]): readonly string[] {
  const isSyn = 'tcp flags & (syn | ack) == syn';
  return holds.length === 0
    ? []
    : [`${isSyn} ip daddr @held-ips drop`, `${isSyn} ip daddr . tcp dport @held-ports drop`];
}
