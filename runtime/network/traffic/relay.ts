// Decides which ports the user-space proxy serves: those on loopback addresses, which the kernel doesn't forward
// from, or all of them where the peer can't program the kernel.

import { isLoopback, overlaps, parseSubnet } from '../../../cluster/objects/values/ipv4.ts';
import type { Subnet } from '../../../cluster/objects/values/ipv4.ts';
import type { NetworkPlan } from '../../../cluster/ports/pod-network.ts';
import type { Route } from '../../../cluster/ports/traffic.ts';
import type { AddressedPod } from '../nftables/pods.ts';
import type { ProxyRoute } from './proxy.ts';
import { numbersIn } from '../../../cluster/objects/values/port-ranges.ts';
import { memoize } from '../../../cluster/memoize.ts';

interface RelayedRoute extends ProxyRoute {
  /** The route's list of clients for the port that is relayed. */
  readonly admitted?: readonly Subnet[] | undefined;
}

/** `address` is where the proxy listens. `nodePort` in the result is the port to listen on. */
export function relayedRoutes(
  address: string,
  routes: readonly Route[],
  pods: readonly AddressedPod[],
): readonly RelayedRoute[] {
  const services = routes
    .flatMap((route) => singlePortsOf(route))
    .flatMap((route): readonly RelayedRoute[] => {
      // A client on a loopback address is on this node, where the external policy doesn't apply.
      const backends = route.local?.external === true && !isLoopback(address) ? route.local.backends : route.backends;
      const external = route.externalAddresses?.find(({ ip }) => ip === address);
      const relayed: RelayedRoute[] =
        route.nodePort > 0 ? [{ ...route, backends, admitted: route.nodePortClients }] : [];
      if (external)
        relayed.push({
          ...route,
          backends,
          nodePort: route.port,
          sourceRanges: external.sourceRanges,
          admitted: route.clients,
        });
      return relayed;
    });
  const hostPorts = pods.flatMap(({ ip, hostPorts: all }) =>
    all
      .filter(({ hostIP }) => hostIP === '' || isLoopback(hostIP))
      .map(({ protocol, hostIP, hostPort, containerPort: port }): ProxyRoute => ({
        name: `the pod at ${ip}`,
        protocol,
        clusterIP: '',
        port,
        nodePort: hostPort,
        backends: [{ ip, port }],
        address: hostIP || address,
      })),
  );
  return [...hostPorts, ...services];
}

/** A socket has only one port, so a range becomes a route for each. */
const singlePortsOf = memoize((route: Route): readonly Route[] => {
  const { lastPort, local, ...rest } = route;
  if (lastPort === undefined) return [route];
  return numbersIn(route).map((port) => {
    const onPort = (backends: Route['backends']): Route['backends'] => backends.map((each) => ({ ...each, port }));
    return {
      ...rest,
      port,
      backends: onPort(route.backends),
      ...(local && { local: { ...local, backends: onPort(local.backends) } }),
    };
  });
});

/** Applies the route's list of clients and the cluster's `externalSourceRanges`, on top of a Service's own ranges. */
export function forAllowedClients(
  routes: readonly RelayedRoute[],
  { access, nodes }: NetworkPlan,
): readonly ProxyRoute[] {
  const lists = (route: RelayedRoute): (readonly Subnet[])[] =>
    [route.admitted ?? null, access?.externalSourceRanges ?? null].filter((list) => list !== null);
  if (routes.every((route) => lists(route).length === 0)) return routes;
  const ofNodes = nodes.flatMap(({ address }) => parseSubnet(`${address}/32`) ?? []);
  return routes.map((route) => ({
    ...route,
    sourceRanges: lists(route)
      .map((list) => [...list, ...ofNodes])
      .reduce(intersection, route.sourceRanges ?? null),
  }));
}

function intersection(ranges: readonly Subnet[] | null, allowed: readonly Subnet[]): readonly Subnet[] {
  if (ranges === null) return allowed;
  return ranges.flatMap((own) =>
    allowed.filter((range) => overlaps(range, own)).map((range) => (range.size < own.size ? range : own)),
  );
}
