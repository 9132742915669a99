// Names of what a peer creates in the kernel. They derive from its PeerId, so several peers can share a host.

import { createHash } from 'node:crypto';
import { formatIpv6, parseIpv6Range } from '../../../cluster/objects/values/ipv6.ts';

export { wireguardPort } from '../../../cluster/objects/network/node-network.ts';

export interface KernelNames {
  readonly table: string;
  readonly bridge: string;
  /** The VXLAN device. */
  readonly tunnel: string;
  readonly wireguard: string;
  /** The metric that marks this peer's routes. It is high, so that a route of the host's own wins. */
  readonly metric: number;
  /** Of the routes through WireGuard or with a lower MTU, which win over those, and of the blackholes, which lose. */
  readonly overlayMetric: number;
  readonly blackholeMetric: number;
}

export const bridgePrefix = 'shoalb';
export const tablePattern = /\bshoal-[0-9a-f]{12}$/gm;
export const routeMetrics = { first: 830_000, count: 10_000 } as const;
export const vxlanPort = 8472;
/** A bit of the conntrack mark: the connection goes to a Service and needs source NAT. */
export const masqueradeMark = '0x4000';
/** Another bit: the connection was redirected from a bridge's port 53 to `dnsServerPort`. */
export const dnsMark = '0x2000';
/** A third: the connection comes from outside the cluster, and was redirected to a Service or a host port. */
export const outsideMark = '0x800';
/** What a pod sees of an outsider who came through another node. It is of a range for benchmarks, so no LAN's. */
export const outsiderAddress = '198.18.0.1';
/**
 * The conntrack mark of a connection to a lost pod. Rules compare all 32 bits, because any single bit may be in use by
 * another program.
 */
export const lostMark = '0x53680001';
/** A bit of the packet mark: a pod sends this to a node's address, through WireGuard. */
export const tunnelMark = '0x1000';
export const dnsServerPort = 7053;

export function shortHash(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 12);
}

export function tableName(owner: string): string {
  return `shoal-${shortHash(owner)}`;
}

export function kernelNames(table: string): KernelNames {
  const id = table.slice(-12, -4);
  const metric = routeMetrics.first + (Number.parseInt(id, 16) % routeMetrics.count);
  return {
    table,
    bridge: `${bridgePrefix}${id}`,
    tunnel: `shoalv${id}`,
    wireguard: `shoalw${id}`,
    metric,
    overlayMetric: metric - routeMetrics.count,
    blackholeMetric: metric + routeMetrics.count,
  };
}

/** Derived from the IP address, so nodes need not exchange MAC addresses and ARP entries never go stale. */
export function macOf(ip: string): string {
  return ['02', '53', ...ip.split('.').map((part) => Number(part).toString(16).padStart(2, '0'))].join(':');
}

/** The IPv6 address of a pod or a gateway: the cluster's /96, followed by its IPv4 address. */
export function ipv6Twin(prefix: string, ip: string): string {
  const low = ip.split('.').reduce((value, part) => (value << 8n) + BigInt(part), 0n);
  return formatIpv6((parseIpv6Range(prefix)?.first ?? 0n) + low);
}
