// The network settings that say who may reach and claim what. They share the ConfigMap kube-system/shoal-network
// with those in network-config.ts. An entry that doesn't parse allows nothing.

import { parseSubnet } from '../values/ipv4.ts';
import type { Subnet } from '../values/ipv4.ts';
import type { ConfigMap } from '../types.ts';
import { isIpv6Range, parseIpv6Range } from '../values/ipv6.ts';

export interface NetworkAccess {
  /** Non-members that may use node ports, load balancers, external IPs and host ports. Null for all. */
  readonly externalSourceRanges: readonly Subnet[] | null;
  /** Non-members that may reach pod IPs, cluster IPs and cluster DNS by routing through a node. */
  readonly routedSourceRanges: readonly Subnet[];
  /** Addresses that any user may put into a Service's `externalIPs` or `loadBalancerIP`. */
  readonly serviceAddressRanges: readonly Subnet[];
  /** Ports such as `80/TCP` that Services and host ports may take from a program on the host. */
  readonly takeoverPorts: readonly string[];
  /** Whether nodes drop packets that carry a pod's address but don't come from that pod. */
  readonly sourceChecks: boolean;
  /** Whether a pod's egress policy decides if it may resolve names outside the cluster. */
  readonly dnsEgressChecks: boolean;
}

export function parseNetworkAccess(stored: ConfigMap | null): NetworkAccess {
  const data = stored?.data ?? {};
  const ranges = (key: string): readonly Subnet[] => entriesOf(data[key]).flatMap((entry) => parseRange(entry) ?? []);
  return {
    externalSourceRanges: data['externalSourceRanges']?.trim() ? ranges('externalSourceRanges') : null,
    routedSourceRanges: ranges('routedSourceRanges'),
    serviceAddressRanges: ranges('serviceAddressRanges'),
    takeoverPorts: entriesOf(data['takeoverPorts']).flatMap((entry) => parsePort(entry) ?? []),
    sourceChecks: data['sourceChecks'] !== 'false',
    dnsEgressChecks: data['dnsEgressChecks'] !== 'false',
  };
}

export const defaultNetworkAccess: NetworkAccess = parseNetworkAccess(null);

/** The IPv6 entries of `externalSourceRanges`. Null for all. */
export function externalIpv6Ranges(stored: ConfigMap | null): readonly string[] | null {
  const text = stored?.data?.['externalSourceRanges'];
  return text?.trim() ? entriesOf(text).filter(isIpv6Range) : null;
}

/** What is wrong with the value of one key, or null. Other keys than the ones above pass. */
export function networkAccessError(key: string, value: string): string | null {
  const check = (parse: (entry: string) => unknown, example: string): string | null => {
    const wrong = entriesOf(value).find((entry) => parse(entry) === null);
    return wrong === undefined ? null : `${key} must be a list such as "${example}", but has ${JSON.stringify(wrong)}`;
  };
  switch (key) {
    case 'externalSourceRanges':
      return check((entry) => parseRange(entry) ?? parseIpv6Range(entry), '192.168.1.0/24, 203.0.113.7');
    case 'routedSourceRanges':
    case 'serviceAddressRanges':
      return check(parseRange, '192.168.1.0/24, 203.0.113.7');
    case 'takeoverPorts':
      return check(parsePort, '80/TCP, 53/UDP');
    case 'sourceChecks':
    case 'dnsEgressChecks':
      return value === 'true' || value === 'false' ? null : `${key} must be "true" or "false"`;
    default:
      return null;
  }
}

function entriesOf(text = ''): readonly string[] {
  return text.trim() === 'none' ? [] : text.split(/[\s,]+/).filter((entry) => entry !== '');
}

function parseRange(entry: string): Subnet | null {
  return parseSubnet(entry.includes('/') ? entry : `${entry}/32`);
}

function parsePort(entry: string): string | null {
  const [, port, protocol = 'TCP'] = /^([1-9]\d{0,4})(?:\/(TCP|UDP))?$/.exec(entry.toUpperCase()) ?? [];
  return Number(port) <= 65_535 ? `${port}/${protocol}` : null;
}
