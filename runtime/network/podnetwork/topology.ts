// Decides how this host reaches the pods of each other node.

import { contains, formatSubnet, isLoopback } from '../../../cluster/objects/ipv4.ts';
import type { Subnet } from '../../../cluster/objects/ipv4.ts';
import type { NetworkPlan } from '../../../cluster/ports/pod-network.ts';
import { overlappingNetwork } from './cluster-cidr.ts';
import { isForeignRoute } from './host.ts';
import type { HostLink, HostRoute } from './host.ts';

export interface Topology {
  /** This node's subnet. Null if it has none that is safe to use. */
  readonly subnet: Subnet | null;
  readonly mtu: number;
  /** The tunnel's source address. Null if the node's address is not on this host, as behind NAT. */
  readonly source: string | null;
  readonly remotes: readonly Remote[];
  readonly warnings: readonly string[];
}

export interface Remote {
  readonly address: string;
  readonly subnet: Subnet;
  /** The interface on whose LAN the node is. Null if it is reached through the tunnel. */
  readonly device: string | null;
}

/** Pods leave room for the VXLAN header even on one LAN, because a distant node can join while they run. */
const vxlanOverhead = 50;

export function topologyOf(
  { config, self, nodes }: NetworkPlan, links: readonly HostLink[], all: readonly HostRoute[],
): Topology {
  const routes = all.filter(isForeignRoute);
  const linkWith = (ip: string): HostLink | undefined =>
    isLoopback(ip) ? undefined : links.find(({ addresses }) => addresses.includes(ip));
  const ownLink = linkWith(self?.address ?? '');
  const uplink = ownLink ?? links.find(({ name }) => name === routes.find(({ to }) => to.prefix === 0)?.device);
  const warnings: string[] = [];
  const overlap = overlappingNetwork(config?.clusterCIDR ?? '', routes);
  if (overlap !== null) {
    warnings.push(`the pod range ${config?.clusterCIDR} overlaps this host's network ${overlap}, so some addresses `
      + 'will be unreachable; move that network, or create the cluster with another --cluster-cidr');
  }

  const vital = [self?.address ?? '', ...new Set(routes.flatMap(({ via }) => via ?? []))];
  function isSafe(subnet: Subnet, address: string): boolean {
    const hidden = [...vital, address].find((ip) => contains(subnet, ip));
    if (hidden === undefined) return true;
    warnings.push(`the pod subnet ${formatSubnet(subnet)} is not routed, because it contains the host ${hidden}`);
    return false;
  }

  function lanDevice(address: string): string | null {
    const [best] = routes.filter(({ to }) => contains(to, address)).sort((a, b) => b.to.prefix - a.to.prefix);
    const link = links.find(({ name }) => name === best?.device);
    // WireGuard and similar links look directly connected, but don't deliver by next hop.
    return config?.backend !== 'vxlan' && best?.via === null && link?.ethernet === true ? link.name : null;
  }

  const remotes = nodes.flatMap(({ name, address, subnet }) => {
    const onThisHost = name === self?.name || isLoopback(address) || linkWith(address) !== undefined;
    if (onThisHost || subnet === null || !isSafe(subnet, address)) return [];
    return [{ address, subnet, device: lanDevice(address) }];
  });
  return {
    subnet: self?.subnet && isSafe(self.subnet, self.address) ? self.subnet : null,
    mtu: Math.min(uplink?.mtu ?? 1500, 9000) - vxlanOverhead,
    source: ownLink === undefined ? null : self?.address ?? null,
    remotes,
    warnings,
  };
}
