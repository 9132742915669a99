// Works out from which neighbour on the LAN the packets of each node's pods may arrive.

import { readFileSync } from 'node:fs';
import { overlaps } from '../../../cluster/objects/values/ipv4.ts';
import type { Subnet } from '../../../cluster/objects/values/ipv4.ts';
import type { NetworkNode } from '../../../cluster/ports/pod-network.ts';
import { isForeignRoute } from './host.ts';
import type { HostRoute } from './host.ts';
import type { KernelNames } from './names.ts';

export interface Sender {
  readonly subnet: Subnet;
  /** Null unless this host routes to the subnet directly. Its MAC address is null until ARP has found it. */
  readonly nextHop: { readonly address: string; readonly mac: string | null } | null;
  /** The neighbours that may send for the subnet. With none, its packets come only through a bridge or a tunnel. */
  readonly macs: readonly string[];
}

/** Returns a function that finds the senders in the host's routes and its ARP table. */
export function trackSenders(
  names: KernelNames,
): (nodes: readonly NetworkNode[], routes: readonly HostRoute[]) => readonly Sender[] {
  let macs: ReadonlyMap<string, string> = new Map();
  return (nodes, routes) => {
    macs = readMacs(new Set([...nodes.map(({ address }) => address), ...routes.flatMap(({ via }) => via ?? [])]), macs);
    return sendersOf(names, nodes, routes, macs);
  };
}

/** Leaves out subnets that this peer doesn't route, or for which the host has a route of its own. */
export function sendersOf(
  names: KernelNames,
  nodes: readonly NetworkNode[],
  routes: readonly HostRoute[],
  macs: ReadonlyMap<string, string>,
): readonly Sender[] {
  const foreign = routes.filter(isForeignRoute);
  const own = new Map(
    routes
      .filter(({ device, metric }) => device === names.bridge || metric === names.metric)
      .map((route) => [route.to.base, route]),
  );
  return nodes.flatMap(({ address, subnet }) => {
    const route = own.get(subnet?.base ?? -1);
    if (subnet === null || route === undefined) return [];
    if (foreign.some(({ to }) => to.prefix >= subnet.prefix && overlaps(to, subnet))) return [];
    const via = route.device === names.tunnel ? null : route.via;
    // While the backend changes, a node may still route directly although this one tunnels.
    const known = [via ?? address, address].flatMap((ip) => macs.get(ip) ?? []);
    const nextHop = via === null ? null : { address: via, mac: macs.get(via) ?? null };
    return [{ subnet, nextHop, macs: [...new Set(known)] }];
  });
}

/** The MAC addresses of these hosts. One that has dropped out of the ARP table keeps the address that it had. */
function readMacs(hosts: ReadonlySet<string>, before: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
  const resolved = readFileSync('/proc/net/arp', 'utf8').matchAll(/^(\S+) +0x1 +0x[26] +([0-9a-f:]{17}) /gm);
  const entries = [...before, ...[...resolved].map(([, ip = '', mac = '']) => [ip, mac] as const)];
  return new Map(entries.filter(([ip]) => hosts.has(ip)));
}
