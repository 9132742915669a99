// The port for the pod network: this node's subnet, routes to other nodes, host ports and network policies.

import type { NodeIpv6 } from '../objects/network/node-ipv6.ts';
import type { AddressRange } from '../objects/values/address-ranges.ts';
import type { Subnet } from '../objects/values/ipv4.ts';
import type { NetworkAccess } from '../objects/network/network-access.ts';
import type { NetworkConfig } from '../objects/network/network-config.ts';
import type { Lan } from '../objects/network/node-lans.ts';
import type { NodeWireguard, WireguardHost } from '../objects/network/node-wireguard.ts';
import type { IpBlock } from '../objects/values/ipv6.ts';

export interface PodNetworkPort {
  /** Replaces the previous plan. The adapter retries by itself, and what it sets up outlives the peer. */
  configure(plan: NetworkPlan): void;
  /** Whether this node's pods are attached to a bridge that has the first address of its subnet. */
  usesBridge?(): boolean;
  /** The LANs that this host is attached to. Null until they are known, and where the node routes no pod traffic. */
  lans?(): readonly Lan[] | null;
  /** The node's address is its router's, and this host can't reach itself there. */
  readonly lacksHairpin?: boolean;
  /** Null until a plan with `routing` is in force, and where the node routes no pod traffic. */
  wireguard?(): WireguardHost | null;
  /** The uid of the pod that has this address on the bridge. It is known before the pod reports its address. */
  podAt?(ip: string): string | undefined;
  /** The ports that the host's programs listen on at the node's address, such as `22/TCP`. Null if unknown. */
  listeningPorts?(): readonly string[] | null;
  /** Null until it is known, and while IPv6 is off. */
  ipv6?(): NodeIpv6 | null;
  /** Absent where the peer can't program the kernel. */
  readonly connections?: ConnectionsPort;
}

export interface ApiServerAddress {
  readonly ip: string;
  readonly port: number;
}

export interface ConnectionsPort {
  /**
   * Closes this node's TCP connections with these pod addresses, direct or through a Service. New connections are
   * unaffected.
   */
  end(lost: readonly AddressRange[]): void;
  /** Closes the connections that this node's pods have to a member's API. New connections are unaffected. */
  endToApi(server: ApiServerAddress): void;
  /** Answers packets to these pod addresses with a reset. Replaces the previous list. */
  refuse(ips: readonly string[]): void;
}

export interface NetworkPlan {
  /** Null until a leader that supports the pod network has stored the settings. */
  readonly config: NetworkConfig | null;
  /** Null until this node has registered. */
  readonly self: NetworkNode | null;
  /** All nodes, including this one, sorted by name. */
  readonly nodes: readonly NetworkNode[];
  /** This node's unfinished pods, except those on the host's network. */
  readonly pods: readonly NetworkPod[];
  /** Present under the backends `adaptive` and `wireguard`. It then overrides the backend in `config`. */
  readonly routing?: Routing;
  readonly access?: NetworkAccess;
  /** Absent while IPv6 is off. */
  readonly ipv6?: Ipv6Plan;
  /** The ranges of pods and cluster IPs. */
  readonly internalRanges?: readonly Subnet[];
  /** The floating addresses of load balancers. Absent unless the cluster has a range for them. */
  readonly balancerIPs?: readonly string[];
  /** To other nodes. Absent if there are none. */
  readonly shortcuts?: readonly Shortcut[];
  /** By a node's address and then by port, such as `22/TCP`: who uses it, so that no Service may. */
  readonly portsInUse?: Pick<ReadonlyMap<string, ReadonlyMap<string, string>>, 'get'>;
}

export interface Ipv6Plan {
  /** The /96 of the pods' addresses. */
  readonly prefix: string;
  /** The ready nodes' addresses for visitors. Sorted. */
  readonly addresses: readonly string[];
  /** The visitors that may connect. Null for all. */
  readonly sourceRanges: readonly string[] | null;
}

/** Connections to a node's address, which is its router's, go to its address on the LAN instead. */
export interface Shortcut {
  readonly from: string;
  readonly to: string;
}

export interface NetworkNode {
  readonly name: string;
  readonly address: string;
  readonly subnet: Subnet | null;
  /** Absent until the node has published them. */
  readonly lans?: readonly Lan[];
  /** This node's probes have found the path to it broken. */
  readonly unreachable?: true;
}

export interface Routing {
  readonly backend: NodeWireguard['backend'];
  readonly behindNat: boolean;
  /** Sorted by node. Those that take a direct route at the full MTU are left out. */
  readonly paths: readonly PodPath[];
}

export interface PodPath {
  readonly node: string;
  /** `relay`: by WireGuard to a third node, and on from there. `none`: the packets are dropped. */
  readonly way: 'direct' | 'wireguard' | 'relay' | 'none';
  readonly relay: string | null;
  /** The largest packet that the path carries. Null if nothing is known that limits it. */
  readonly mtu: number | null;
  /** What was given up after failed probes, and is kept for trial probes: another way, or this one at the full MTU. */
  readonly trial: 'direct' | 'wireguard' | 'mtu' | null;
  readonly publicKey: string | null;
  /** Where the node accepts WireGuard's packets. Null if it has to call first. */
  readonly endpoint: string | null;
  /** Whose packets to the node's own address take this path too: nobody's, the pods', or also the host's. */
  readonly nodeTraffic: 'none' | 'pods' | 'all';
}

/** A pod is identified by uid, so that its rules can be in force before it has reported an address. */
export interface NetworkPod {
  readonly uid: string;
  readonly hostPorts: readonly HostPort[];
  /** Null if no NetworkPolicy isolates the pod in this direction. Otherwise only these connections pass. */
  readonly ingress: readonly AllowRule[] | null;
  readonly egress: readonly AllowRule[] | null;
  /** What passes over IPv6 in a direction in which the pod is isolated. Without it, nothing does. */
  readonly ipv6?: Readonly<Record<'ingress' | 'egress', readonly AllowRule<IpBlock>[]>>;
}

export interface HostPort {
  readonly protocol: 'TCP' | 'UDP';
  /** Empty for all of the node's addresses. */
  readonly hostIP: string;
  readonly hostPort: number;
  readonly containerPort: number;
}

/** Rules that differ only in their ports share one `peers` array. An adapter should handle each array once. */
export interface AllowRule<Peer = Subnet> {
  /** The other end must be in one of these ranges and in none of `except`. Never empty. */
  readonly peers: readonly Peer[];
  readonly except: readonly Peer[];
  /** Null for all protocols and ports. */
  readonly ports: PortRange | null;
}

export interface PortRange {
  readonly protocol: 'TCP' | 'UDP' | 'SCTP';
  readonly first: number;
  readonly last: number;
}
