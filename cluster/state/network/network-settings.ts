// Reads the cluster's network settings from the state.

import { formatAddress, overlaps, parseSubnet } from '../../objects/values/ipv4.ts';
import type { Subnet } from '../../objects/values/ipv4.ts';
import { parseNetworkAccess } from '../../objects/network/network-access.ts';
import type { NetworkAccess } from '../../objects/network/network-access.ts';
import {
  networkConfigKey,
  parseClusterCidrs,
  parseIpv6Prefix,
  parseNetworkConfig,
  podRanges,
} from '../../objects/network/network-config.ts';
import type { NetworkBackend } from '../../objects/network/network-config.ts';
import { networkSettingErrors } from '../../objects/network/network-setting-errors.ts';
import { podSubnet } from '../../objects/network/node-network.ts';
import { wireguardOf } from '../../objects/network/node-wireguard.ts';
import { resources } from '../../objects/objects.ts';
import type { ConfigMap, Node } from '../../objects/types.ts';
import { get, list } from '../query.ts';
import { contentsOf } from '../state.ts';
import type { State } from '../state.ts';

export const networkSettingsName = 'the ConfigMap kube-system/shoal-network';

export function networkAccessOf(state: State): NetworkAccess {
  return parseNetworkAccess(get<ConfigMap>(state, networkConfigKey));
}

/** The pods' IPv6 prefix. Null while IPv6 is off. */
export const ipv6PrefixOf = (state: State): string | null =>
  parseIpv6Prefix(get<ConfigMap>(state, networkConfigKey)?.data?.['ipv6Prefix']);

export function settingErrorsIn(state: State, settings: ConfigMap): ReadonlyMap<string, string> {
  const errors = new Map(networkSettingErrors(settings, contentsOf(state).serviceCidr, internalRanges(state)));
  return errors;
}

const clusterCidrOf = (state: State): string => get<ConfigMap>(state, networkConfigKey)?.data?.['clusterCIDR'] ?? '';

/** Why a node gets no subnet, and what to do about it. */
export function subnetShortage(state: State): string {
  const text = clusterCidrOf(state),
    ranges = parseClusterCidrs(text, contentsOf(state).serviceCidr);
  return typeof ranges === 'string'
    ? `clusterCIDR in ${networkSettingsName} ${ranges}.`
    : `Every subnet of ${text} is taken. Append a further range, after a comma, to clusterCIDR in ${networkSettingsName}.`;
}

/** The backend in force. Deleting the settings must not turn encryption off, so the nodes' own record stands in for them. */
export function backendOf(state: State): NetworkBackend {
  const stored = parseNetworkConfig(get<ConfigMap>(state, networkConfigKey))?.backend;
  if (stored !== undefined) return stored;
  const followed = list<Node>(state, resources.nodes).map((node) => wireguardOf(node)?.backend);
  return (['wireguard', 'adaptive'] as const).find((backend) => followed.includes(backend)) ?? 'auto';
}

/** The ranges of cluster IPs and pods, including the subnets that nodes kept when the pod range was changed. */
export function internalRanges(state: State): readonly Subnet[] {
  const services = parseSubnet(contentsOf(state).serviceCidr);
  const ranges = [...(services === null ? [] : [services]), ...podRanges(clusterCidrOf(state))];
  const subnets = list<Node>(state, resources.nodes).flatMap((node) => podSubnet(node) ?? []);
  return [...ranges, ...subnets.filter((subnet) => !ranges.some((range) => overlaps(range, subnet)))];
}

/** In CIDR notation, every range that has pods: the configured ones, and the subnets that nodes still have from earlier ones. */
export function podRangeTextsOf(state: State): string[] {
  const services = parseSubnet(contentsOf(state).serviceCidr);
  return internalRanges(state)
    .filter((range) => services === null || !overlaps(range, services))
    .map(({ base, size }) => `${formatAddress(base)}/${32 - Math.log2(size)}`);
}
