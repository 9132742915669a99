// Keeps the pod range apart from the networks that the host already uses.

import { formatSubnet, overlaps } from '../../../cluster/objects/values/ipv4.ts';
import { defaultNetworkConfig, podRanges } from '../../../cluster/objects/network/network-config.ts';
import { hashText } from '../../../cluster/random.ts';
import type { HostRoute } from './host.ts';

/** Describes a host network that overlaps one of the ranges, or returns null. */
export function overlappingNetwork(cidr: string, routes: readonly HostRoute[]): string | null {
  const ranges = podRanges(cidr);
  // Wider routes are default routes, which VPNs split in halves.
  const found = routes.find(({ to }) => to.prefix >= 8 && ranges.some((range) => overlaps(to, range)));
  return found === undefined ? null : `${formatSubnet(found.to)} on ${found.device}`;
}

/**
 * The default range, or the next one that is free on this host. Development clusters pass a `seed` and start
 * somewhere else, because several may be founded on one host before any of them has routes.
 */
export function chooseClusterCidr(routes: readonly HostRoute[], seed: string | null): string {
  const first = seed === null ? 244 : hashText(seed) >>> 0;
  const candidates = Array.from({ length: 128 }, (_, step) => `10.${128 + ((first + step) % 128)}.0.0/16`);
  return (
    [...candidates, '172.30.0.0/16', '100.96.0.0/16'].find((cidr) => overlappingNetwork(cidr, routes) === null) ??
    defaultNetworkConfig.clusterCIDR
  );
}
