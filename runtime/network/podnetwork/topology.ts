// Decides how this host reaches the pods of each other node.

import { podNetworkLimits } from '../../../cluster/limits/pod-network.ts';
import { wireguardLimits } from '../../../cluster/limits/wireguard.ts';
import { contains, formatSubnet, isLoopback } from '../../../cluster/objects/values/ipv4.ts';
import type { Subnet } from '../../../cluster/objects/values/ipv4.ts';
import { parseMtu, podRanges } from '../../../cluster/objects/network/network-config.ts';
import { sharedLan } from '../../../cluster/objects/network/node-lans.ts';
import type { Lan } from '../../../cluster/objects/network/node-lans.ts';
import type { NetworkNode, NetworkPlan, PodPath } from '../../../cluster/ports/pod-network.ts';
import { overlappingNetwork } from './cluster-cidr.ts';
import { isForeignRoute } from './host.ts';
import type { HostLink, HostRoute } from './host.ts';
import { lansIn } from './lans.ts';

export interface Topology {
  /** This node's subnet. Null if it has none that is safe to use. */
  readonly subnet: Subnet | null;
  readonly mtu: number;
  /** The tunnel's source address. Null if the node's address is not on this host, as behind NAT. */
  readonly source: string | null;
  /** The nodes that get a direct route, or one through VXLAN. */
  readonly remotes: readonly Remote[];
  /** The nodes whose path needs more than that. One that is routed directly with a lower MTU is in both lists. */
  readonly detours: readonly DetourRemote[];
  /** The cluster's pod ranges, unless they overlap the host's networks. */
  readonly podRanges: readonly Subnet[];
  /** What this node should publish. */
  readonly lans: readonly Lan[];
  readonly warnings: readonly string[];
}

export interface Remote {
  readonly address: string;
  readonly subnet: Subnet;
  /** The interface on whose LAN the node is. Null if it is reached through the tunnel. */
  readonly device: string | null;
  /** The node's address on that LAN, if it may differ from `address`. */
  readonly nextHop?: string;
}

export interface DetourRemote extends Remote {
  readonly path: PodPath;
}

/** Pods leave room for a tunnel's header even on one LAN, because a distant node can join while they run. */
export const vxlanOverhead = 50;

export function topologyOf(
  { config, self, nodes, routing }: NetworkPlan,
  links: readonly HostLink[],
  all: readonly HostRoute[],
): Topology {
  const routes = all.filter(isForeignRoute);
  const linkWith = (ip: string): HostLink | undefined =>
    isLoopback(ip) ? undefined : links.find(({ addresses }) => addresses.includes(ip));
  const ownLink = linkWith(self?.address ?? '');
  const uplink = ownLink ?? links.find(({ name }) => name === routes.find(({ to }) => to.prefix === 0)?.device);
  const warnings: string[] = [];
  const overlap = overlappingNetwork(config?.clusterCIDR ?? '', routes);
  if (overlap !== null) {
    warnings.push(
      `the pod range ${config?.clusterCIDR} overlaps this host's network ${overlap}, so some addresses ` +
        'will be unreachable; move that network, or create the cluster with another --cluster-cidr',
    );
  }

  const vital = [self?.address ?? '', ...new Set(routes.flatMap(({ via }) => via ?? []))];
  function isSafe(subnet: Subnet, address: string): boolean {
    const hidden = [...vital, address].find((ip) => contains(subnet, ip));
    if (hidden === undefined) return true;
    warnings.push(`the pod subnet ${formatSubnet(subnet)} is not routed, because it contains the host ${hidden}`);
    return false;
  }

  /** From what both ends have published, even if this host's routes have changed since. */
  function wayTo({ name, address, lans }: NetworkNode): Pick<Remote, 'device' | 'nextHop'> {
    if (config?.backend === 'vxlan') return { device: null };
    if (self?.lans === undefined || lans === undefined) return { device: lanDevice(address) };
    const shared = sharedLan({ ...self, lans: self.lans }, { name, address, lans }),
      link = linkWith(shared?.own ?? '');
    return shared === null || link === undefined ? { device: null } : { device: link.name, nextHop: shared.other };
  }

  function lanDevice(address: string): string | null {
    const [best] = routes.filter(({ to }) => contains(to, address)).sort((a, b) => b.to.prefix - a.to.prefix);
    const link = links.find(({ name }) => name === best?.device);
    // WireGuard and similar links look directly connected, but don't deliver by next hop.
    return best?.via === null && link?.ethernet === true ? link.name : null;
  }

  const paths = new Map(routing?.paths.map((path) => [path.node, path]));
  const remotes: Remote[] = [],
    detours: DetourRemote[] = [];
  for (const node of nodes) {
    const { name, address, subnet } = node,
      path = paths.get(name);
    // Behind another NAT, a node may have the same address as this host.
    const sharesHost = linkWith(address) !== undefined && routing?.behindNat !== true;
    if (name === self?.name || isLoopback(address) || sharesHost || subnet === null || !isSafe(subnet, address))
      continue;
    const remote = { address, subnet, ...wayTo(node) },
      mayBeDirect = remote.device !== null && (path?.way ?? 'direct') === 'direct';
    if (routing === undefined || mayBeDirect) remotes.push(remote);
    if (path !== undefined) detours.push({ ...remote, path });
  }
  const bound = config?.mtu === undefined ? Infinity : parseMtu(config.mtu);
  if (typeof bound === 'string') {
    warnings.push(
      `the mtu ${JSON.stringify(config?.mtu)} in the ConfigMap kube-system/shoal-network is ignored: it ${bound}`,
    );
  }
  const fitting =
    Math.min(uplink?.mtu ?? 1500, podNetworkLimits.mtuMax) - (routing ? wireguardLimits.overheadBytes : vxlanOverhead);
  return {
    subnet: self?.subnet && isSafe(self.subnet, self.address) ? self.subnet : null,
    mtu: typeof bound === 'string' ? fitting : Math.min(fitting, bound),
    source: ownLink === undefined ? null : (self?.address ?? null),
    remotes,
    detours,
    podRanges: overlap === null ? podRanges(config?.clusterCIDR ?? '') : [],
    lans: lansIn(self?.address ?? '', links, routes),
    warnings,
  };
}
