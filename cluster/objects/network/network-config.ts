// The cluster's network settings, which are stored in the ConfigMap kube-system/shoal-network.

import { objectKey } from '../../ids.ts';
import type { ResourceName } from '../../ids.ts';
import { podNetworkLimits } from '../../limits/pod-network.ts';
import { formatSubnet, overlaps, parseSubnet } from '../values/ipv4.ts';
import type { Subnet } from '../values/ipv4.ts';
import { resources } from '../objects.ts';
import type { ConfigMap } from '../types.ts';
import { formatIpv6, parseIpv6Range } from '../values/ipv6.ts';

/**
 * `adaptive` routes directly on a private LAN where that works, and uses WireGuard elsewhere. `wireguard` always does.
 * `auto` routes directly within a LAN and uses VXLAN elsewhere. `vxlan` always does.
 */
export const networkBackends = ['adaptive', 'wireguard', 'auto', 'vxlan'] as const;
export type NetworkBackend = (typeof networkBackends)[number];

export const usesWireguard = (backend: string | null | undefined): backend is 'adaptive' | 'wireguard' =>
  backend === 'adaptive' || backend === 'wireguard';

export interface NetworkConfig {
  /** One range, or several with commas, which are used in turn. See `podRanges`. */
  readonly clusterCIDR: string;
  readonly backend: NetworkBackend;
  /** `none` leaves LoadBalancer Services to another controller, such as MetalLB. */
  readonly loadBalancer: 'nodes' | 'none';
  /** An upper bound on the pods' MTU, as it was written. See `parseMtu`. */
  readonly mtu?: string;
  /** These two are also kept as they were written. See floating-ip-settings.ts. */
  readonly virtualIP?: string;
  readonly loadBalancerRange?: string;
}

export const defaultNetworkConfig: NetworkConfig = {
  clusterCIDR: '10.244.0.0/16',
  backend: 'auto',
  loadBalancer: 'nodes',
};

const metadata = { namespace: 'kube-system', name: 'shoal-network' };
export const networkConfigKey = objectKey(resources.configMaps, metadata.namespace, metadata.name);
export const networkConfigPath = `/api/v1/namespaces/${metadata.namespace}/configmaps/${metadata.name}`;

export function parseNetworkConfig(stored: ConfigMap | null): NetworkConfig | null {
  if (stored === null) return null;
  const { clusterCIDR = '', backend, mtu, loadBalancer, virtualIP = '', loadBalancerRange = '' } = stored.data ?? {};
  return {
    clusterCIDR,
    ...(mtu === undefined || mtu === '' ? {} : { mtu }),
    ...(virtualIP.trim() === '' ? {} : { virtualIP: virtualIP.trim() }),
    ...(loadBalancerRange.trim() === '' ? {} : { loadBalancerRange: loadBalancerRange.trim() }),
    backend: networkBackends.find((known) => known === backend) ?? 'auto',
    loadBalancer: loadBalancer === 'none' ? 'none' : 'nodes',
  };
}

export interface NewConfigMap {
  readonly resource: ResourceName;
  readonly object: Omit<ConfigMap, 'metadata'> & { readonly metadata: typeof metadata };
}

/** The ConfigMap that a leader creates if the cluster has none. */
export function networkConfigObject(config: NetworkConfig): NewConfigMap {
  const object = { apiVersion: 'v1', kind: 'ConfigMap', metadata, data: { ...config } };
  return { resource: resources.configMaps, object };
}

/** Returns the MTU in bytes, or the reason why `text` can't be one. */
export function parseMtu(text: string): number | string {
  const { mtuMin, mtuMax } = podNetworkLimits,
    mtu = /^\d+$/.test(text) ? Number(text) : 0;
  return mtu >= mtuMin && mtu <= mtuMax ? mtu : `must be a number of bytes from ${mtuMin} to ${mtuMax}`;
}

/** A pod's IPv6 address is this /96 followed by its IPv4 address. Null unless the text is a unique local /96. */
export function parseIpv6Prefix(text = ''): string | null {
  const range = /^fd[\da-f]{2}:.*\/96$/i.test(text) ? parseIpv6Range(text) : null;
  return range && `${formatIpv6(range.first)}/96`;
}

export const reservedRanges = ['0.0.0.0/8', '127.0.0.0/8', '169.254.0.0/16', '224.0.0.0/4'];

const rangeTexts = (clusterCIDR: string): readonly string[] => clusterCIDR.split(',').map((text) => text.trim());

/** Leaves out what is not a range. */
export function podRanges(clusterCIDR: string): readonly Subnet[] {
  return rangeTexts(clusterCIDR).flatMap((text) => parseSubnet(text) ?? []);
}

/** Returns the ranges for pod addresses, or the reason why `text` can't be a list of them. */
export function parseClusterCidrs(text: string, serviceCidr: string): readonly Subnet[] | string {
  const texts = rangeTexts(text),
    ranges: Subnet[] = [];
  if (texts.length > podNetworkLimits.podRangesMax)
    return `must not have more than ${podNetworkLimits.podRangesMax} ranges`;
  for (const each of texts) {
    const range = parseClusterCidr(each, serviceCidr);
    if (typeof range === 'string')
      return texts.length === 1 ? range : `has the entry ${JSON.stringify(each)}, which ${range}`;
    const earlier = ranges.find((other) => overlaps(other, range));
    if (earlier !== undefined) return `has the entry "${each}", which overlaps ${formatSubnet(earlier)}`;
    ranges.push(range);
  }
  return ranges;
}

/** Returns the range for pod addresses, or the reason why `text` can't be one. */
export function parseClusterCidr(text: string, serviceCidr: string): Subnet | string {
  const range = parseSubnet(text);
  if (range === null) return `must be an IPv4 range such as ${defaultNetworkConfig.clusterCIDR}`;
  if (formatSubnet(range) !== text) return `has host bits set; did you mean ${formatSubnet(range)}?`;
  const { nodeSubnetPrefix } = podNetworkLimits;
  if (range.prefix < 8 || range.prefix > nodeSubnetPrefix) {
    return `must be between /8 and /${nodeSubnetPrefix}, because each node gets a /${nodeSubnetPrefix} of it`;
  }
  for (const taken of [serviceCidr, ...reservedRanges]) {
    const other = parseSubnet(taken);
    if (other === null || !overlaps(range, other)) continue;
    return `overlaps the ${taken === serviceCidr ? 'Service' : 'reserved'} range ${taken}`;
  }
  return range;
}
