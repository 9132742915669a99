// Decides which sockets to destroy on this host, given its connections to and from lost pods, and to lost API servers.

import { podNetworkLimits } from '../../../cluster/limits/pod-network.ts';
import { rangesContain } from '../../../cluster/objects/values/address-ranges.ts';
import type { AddressRange } from '../../../cluster/objects/values/address-ranges.ts';
import { contains, formatAddress } from '../../../cluster/objects/values/ipv4.ts';
import type { Subnet } from '../../../cluster/objects/values/ipv4.ts';
import { parseIpv6Range } from '../../../cluster/objects/values/ipv6.ts';
import type { NetworkNode } from '../../../cluster/ports/pod-network.ts';
import { isForeignRoute } from '../podnetwork/host.ts';
import type { HostRoute } from '../podnetwork/host.ts';
import type { Address, Flow, SocketPair } from './flows.ts';

export interface Surroundings {
  /** This node's pod subnet, or null if its pods don't use Shoal's bridge. */
  readonly podSubnet: Subnet | null;
  readonly ipv6Prefix: string | null;
  /** The host's IPv4 and IPv6 addresses, including the bridge's and any floating ones. */
  readonly hostAddresses: ReadonlySet<string>;
  readonly nodes: readonly NetworkNode[];
  readonly routes: readonly HostRoute[];
}

export interface Endings {
  readonly onHost: readonly SocketPair[];
  /** The sockets to destroy inside pods, keyed by the pod's IPv4 address. */
  readonly inPods: ReadonlyMap<string, readonly SocketPair[]>;
  /** The lost addresses that are the server side of a connection. */
  readonly servers: ReadonlySet<string>;
}

/** `lost` must come from `mergeRanges`. `apiServers` are those of unreachable members. */
export function endingsOf(
  flows: readonly Flow[],
  lost: readonly AddressRange[],
  around: Surroundings,
  apiServers: readonly Address[] = [],
): Endings {
  const { podSubnet, hostAddresses } = around;
  const isLost = lostTest(lost, around);
  const onHost: SocketPair[] = [];
  const inPods = new Map<string, SocketPair[]>();
  const servers = new Set<string>();

  function endInPod(socket: SocketPair): void {
    const ip = podAddressOf(socket.local.ip, around);
    if (podSubnet === null || !contains(podSubnet, ip) || hostAddresses.has(socket.local.ip)) return;
    const sockets = inPods.get(ip) ?? [];
    inPods.set(ip, sockets);
    sockets.push(socket);
  }

  for (const { client, server } of flows) {
    if (isLost(server.local.ip)) {
      if (hostAddresses.has(client.local.ip)) onHost.push(client);
      else endInPod(client);
      // A force-deleted pod may still run here. Destroying its socket sends an RST, which is the only way that an idle
      // client outside the cluster learns that the connection has ended.
      endInPod(server);
      servers.add(server.local.ip);
    } else if (isLost(client.local.ip)) {
      // Destroy the server's socket, or a database would keep the lost client's transaction and locks.
      endInPod(server);
    } else if (apiServers.some(({ ip, port }) => ip === server.local.ip && port === server.local.port)) {
      // A program on the host that dialled this member itself, such as kubectl, may know no other.
      const isThroughService = client.peer.ip !== server.local.ip;
      if (isThroughService && hostAddresses.has(client.local.ip)) onHost.push(client);
      else endInPod(client);
    }
  }
  return { onHost, inPods, servers };
}

/**
 * Returns a predicate for lost pod addresses. It excludes real hosts, since the pod range may overlap this host's
 * networks.
 */
function lostTest(lost: readonly AddressRange[], around: Surroundings): (address: string) => boolean {
  const { nodes, routes, hostAddresses } = around;
  const nodeAddresses = new Set(nodes.map(({ address }) => address));
  const otherNetworks = routes.filter(
    (route) => isForeignRoute(route) && route.to.prefix >= podNetworkLimits.networkPrefixMin,
  );
  return (address) => {
    const ip = podAddressOf(address, around);
    if (!rangesContain(lost, ip) || nodeAddresses.has(ip) || hostAddresses.has(address)) return false;
    const covering = otherNetworks.filter(({ to }) => contains(to, ip));
    if (covering.length === 0) return true;
    const subnet = nodes.find((node) => node.subnet !== null && contains(node.subnet, ip))?.subnet;
    return covering.every(({ to }) => subnet && to.prefix <= subnet.prefix);
  };
}

/**
 * Maps a pod's IPv6 address (the cluster's prefix plus its IPv4 address) to IPv4. Returns any other address unchanged.
 */
function podAddressOf(address: string, { ipv6Prefix }: Surroundings): string {
  if (ipv6Prefix === null || !address.includes(':')) return address;
  const prefix = parseIpv6Range(ipv6Prefix);
  const value = parseIpv6Range(`${address}/128`)?.first;
  if (prefix === null || value === undefined || value < prefix.first || value > prefix.last) return address;
  return formatAddress(Number(value - prefix.first));
}

/** String prefixes that together match every address in the ranges, as filters for `listFlows`. */
export function prefixesOf(ranges: readonly AddressRange[]): readonly string[] {
  return [...new Set(ranges.map(prefixOf))];
}

function prefixOf({ first, last }: AddressRange): string {
  if (first === last) return `${formatAddress(first)} `;
  const ofLast = formatAddress(last).split('.');
  const ofFirst = formatAddress(first).split('.');
  const shared = ofFirst.findIndex((byte, at) => byte !== ofLast[at]);
  return ofFirst
    .slice(0, shared)
    .map((byte) => `${byte}.`)
    .join('');
}
