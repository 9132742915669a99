// Decides what to do on this host about each connection that has an end at a lost address.

import { podNetworkLimits } from '../../../cluster/limits/pod-network.ts';
import { rangesContain } from '../../../cluster/objects/values/address-ranges.ts';
import type { AddressRange } from '../../../cluster/objects/values/address-ranges.ts';
import { contains, formatAddress } from '../../../cluster/objects/values/ipv4.ts';
import type { Subnet } from '../../../cluster/objects/values/ipv4.ts';
import { parseIpv6Range } from '../../../cluster/objects/values/ipv6.ts';
import type { NetworkNode } from '../../../cluster/ports/pod-network.ts';
import { isForeignRoute } from '../podnetwork/host.ts';
import type { HostRoute } from '../podnetwork/host.ts';
import type { Flow, SocketPair } from './flows.ts';

export interface Surroundings {
  /** Null unless this node's pods are on its bridge. */
  readonly podSubnet: Subnet | null;
  readonly ipv6Prefix: string | null;
  /** Of both families, with the bridge's and the floating ones. */
  readonly hostAddresses: ReadonlySet<string>;
  readonly nodes: readonly NetworkNode[];
  readonly routes: readonly HostRoute[];
}

export interface Endings {
  readonly onHost: readonly SocketPair[];
  /** By the pod's IPv4 address. */
  readonly inPods: ReadonlyMap<string, readonly SocketPair[]>;
  /** The lost addresses that have clients. */
  readonly servers: ReadonlySet<string>;
}

/** `lost` must come from `mergeRanges`. */
export function endingsOf(flows: readonly Flow[], lost: readonly AddressRange[], around: Surroundings): Endings {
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
      // A pod that was deleted by force may still run here. Its reset also reaches an outside client that only waits.
      endInPod(server);
      servers.add(server.local.ip);
    } else if (isLost(client.local.ip)) {
      // A database would keep the lost client's transaction open, and its locks.
      endInPod(server);
    }
  }
  return { onHost, inPods, servers };
}

/** A pod range may overlap a network that this host is on, and the hosts there are not pods. */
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

/** A pod's IPv6 address is the cluster's prefix, followed by its IPv4 address. Returns any other address as it is. */
function podAddressOf(address: string, { ipv6Prefix }: Surroundings): string {
  if (ipv6Prefix === null || !address.includes(':')) return address;
  const prefix = parseIpv6Range(ipv6Prefix);
  const value = parseIpv6Range(`${address}/128`)?.first;
  if (prefix === null || value === undefined || value < prefix.first || value > prefix.last) return address;
  return formatAddress(Number(value - prefix.first));
}

/** Texts with which all addresses in the ranges start, for `listFlows`. */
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
