// Turns the paths of a plan into WireGuard peers, routes and the address lists of the firewall rules.

import { firstAddress, formatSubnet } from '../../../cluster/objects/values/ipv4.ts';
import type { Subnet } from '../../../cluster/objects/values/ipv4.ts';
import { trialAddress } from '../../../cluster/objects/network/node-network.ts';
import type { KernelNames } from '../podnetwork/names.ts';
import type { OverlayRoute } from '../podnetwork/overlay-routes.ts';
import type { DetourRemote, Topology } from '../podnetwork/topology.ts';

export interface Layout {
  readonly peers: readonly WireguardPeer[];
  readonly routes: readonly OverlayRoute[];
  /** Pod subnets whose packets may enter and leave this host only through the tunnel. */
  readonly encrypted: readonly Subnet[];
  /** Addresses of nodes that pods reach only through the tunnel. */
  readonly nodeAddresses: readonly string[];
  /** Addresses within `encrypted` that trial probes reach over the LAN. */
  readonly lanTrials: readonly string[];
}

export interface WireguardPeer {
  readonly publicKey: string;
  readonly endpoint: string | null;
  /** Sorted. */
  readonly allowedIPs: readonly string[];
}

export interface LayoutInput {
  readonly names: KernelNames;
  readonly topology: Pick<Topology, 'subnet' | 'mtu' | 'detours'>;
  /** Whatever in these has no route is dropped, such as the subnet of a node that has just left. */
  readonly podRanges: readonly Subnet[];
  /** Addresses that the host itself must go on reaching outside the tunnel: its routers, and the tunnels' endpoints. */
  readonly outside: ReadonlySet<string>;
}

export function layoutOf({ names, topology, podRanges, outside }: LayoutInput): Layout {
  const { subnet: own, detours } = topology;
  const encrypted = detours.filter(({ path }) => path.way !== 'direct');
  const tunneled = own === null ? [] : encrypted.filter(({ path }) => path.way !== 'none');
  const hasNodeTraffic = ({ path }: DetourRemote): boolean => path.nodeTraffic !== 'none';
  const guarded = encrypted.filter(hasNodeTraffic),
    addressed = tunneled.filter(hasNodeTraffic);
  const onTrial = own === null ? [] : detours.filter(({ path }) => path.trial !== null);
  const lanTrials = onTrial.filter(
    ({ path }) => path.trial === 'direct' || (path.way === 'direct' && path.trial === 'mtu'),
  );
  const tried = onTrial.filter(({ path }) => path.way === 'direct' && path.trial === 'wireguard');

  const tunnel = { device: names.wireguard, source: own === null ? '' : firstAddress(own) };
  const lan = ({ device, address, nextHop = address }: DetourRemote): Partial<OverlayRoute>[] =>
    device === null ? [] : [{ device, via: nextHop }];
  const narrowed = ({ path: { mtu } }: DetourRemote): Partial<OverlayRoute> =>
    mtu !== null && mtu < topology.mtu ? { mtu } : {};
  const route = (to: string, ...parts: readonly Partial<OverlayRoute>[]): OverlayRoute =>
    Object.assign({ type: 'unicast', table: 'main', to }, ...parts) as OverlayRoute;
  const routes = [
    // Other routes go with their device. Without these, packets would then take the default route, in the clear.
    ...[...new Set([...podRanges, ...encrypted.map(({ subnet }) => subnet)].map(formatSubnet))].map((to) =>
      route(to, { type: 'blackhole' }),
    ),
    ...guarded.map(({ address }) => route(`${address}/32`, { type: 'blackhole', table: 'pods' })),
    ...tunneled.map((remote) => route(formatSubnet(remote.subnet), tunnel, narrowed(remote))),
    ...addressed.map((remote) => route(`${remote.address}/32`, tunnel, narrowed(remote), { table: 'pods' })),
    ...addressed
      .filter(({ address, path }) => path.nodeTraffic === 'all' && !outside.has(address))
      .map((remote) => route(`${remote.address}/32`, tunnel, narrowed(remote))),
    ...detours
      .filter(({ path }) => path.way === 'direct')
      .flatMap((remote) => lan(remote).map((hop) => route(formatSubnet(remote.subnet), hop, narrowed(remote)))),
    ...onTrial.flatMap((remote) =>
      (lanTrials.includes(remote) ? lan(remote) : [tunnel]).map((hop) => route(trialRange(remote.subnet), hop)),
    ),
    ...(own === null || onTrial.length === 0
      ? []
      : [route(trialRange(own), { type: 'local', table: 'local', device: 'lo' })]),
  ];
  return {
    peers: peersOf(tunneled, tried),
    routes,
    encrypted: encrypted.map(({ subnet }) => subnet),
    nodeAddresses: guarded.map(({ address }) => address),
    lanTrials: lanTrials.flatMap(({ subnet }) => trialAddress(subnet) ?? []),
  };
}

const trialRange = (subnet: Subnet): string => `${trialAddress(subnet)}/32`;

/** A relayed node's addresses belong to its relay's entry. It has an entry of its own only for a trial, like the `tried`. */
function peersOf(tunneled: readonly DetourRemote[], tried: readonly DetourRemote[]): readonly WireguardPeer[] {
  const carried = Map.groupBy(tunneled, ({ path }) => path.relay ?? path.node);
  const rangesOf = ({ subnet, address, path }: DetourRemote): readonly string[] => [
    formatSubnet(subnet),
    ...(path.nodeTraffic === 'none' ? [] : [`${address}/32`]),
  ];
  return [...tunneled, ...tried].flatMap(({ subnet, path: { node, publicKey, endpoint, trial } }) => {
    const allowedIPs = [
      ...(carried.get(node)?.flatMap(rangesOf) ?? []),
      ...(trial === 'wireguard' ? [trialRange(subnet)] : []),
    ].sort();
    return publicKey === null || allowedIPs.length === 0 ? [] : [{ publicKey, endpoint, allowedIPs }];
  });
}
