// Decides which of the ingress's ports this node opens over IPv6: only those that its own address serves over IPv4.

import { ingressNames } from '../../../cluster/objects/network/ingress.ts';
import type { Ipv6Obstacle } from '../../../cluster/objects/network/node-ipv6.ts';
import { portName } from '../../../cluster/objects/network/node-ports.ts';
import type { NetworkPlan } from '../../../cluster/ports/pod-network.ts';
import type { Route } from '../../../cluster/ports/traffic.ts';
import type { Redirect } from '../nftables/ipv6.ts';

/** For each such port, its redirect or why it stays closed. `busyPorts` are those of the host's programs. */
export function ipv6Redirects(
  { self, access, ipv6 }: NetworkPlan,
  routes: readonly Route[],
  busyPorts: readonly number[],
): readonly (Redirect | Ipv6Obstacle)[] {
  const service = `${ingressNames.namespace}/${ingressNames.proxy}:`;
  return routes
    .filter(({ name, protocol, port }) => name.startsWith(service) && protocol === 'TCP' && [80, 443].includes(port))
    .flatMap(({ port, local, externalAddresses, clients }): Redirect | Ipv6Obstacle | [] => {
      const own = externalAddresses?.find(({ ip }) => ip === self?.address);
      const backend = local?.backends[0];
      if (own === undefined || backend === undefined) return [];
      if (busyPorts.includes(port) && access?.takeoverPorts.includes(portName(port, 'TCP')) !== true) return 'port';
      if (clients !== undefined) return 'ranges';
      const sourceLists = [ipv6?.sourceRanges ?? null, own.sourceRanges && (own.ipv6SourceRanges ?? [])].filter(
        (ranges) => ranges !== null,
      );
      return sourceLists.some(({ length }) => length === 0) ? 'ranges' : { port, backend, sourceLists };
    });
}
