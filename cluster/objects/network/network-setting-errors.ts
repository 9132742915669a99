// What is wrong with the network settings. A key or value that Shoal doesn't understand has no effect, so a typing
// error could leave the network open unnoticed.

import { floatingIpSettingsError } from './floating-ip-settings.ts';
import type { Subnet } from '../values/ipv4.ts';
import { defaultNetworkAccess, networkAccessError } from './network-access.ts';
import {
  networkBackends,
  parseClusterCidrs,
  parseIpv6Prefix,
  parseMtu,
  parseNetworkConfig,
  podRanges,
} from './network-config.ts';
import type { ConfigMap } from '../types.ts';

const knownKeys = [
  'clusterCIDR',
  'backend',
  'mtu',
  'loadBalancer',
  'virtualIP',
  'loadBalancerRange',
  'ipv6Prefix',
  ...Object.keys(defaultNetworkAccess),
];

/** By key. `internal` are the ranges of pods and cluster IPs that are in use. */
export function networkSettingErrors(
  settings: ConfigMap,
  serviceCidr: string,
  internal: readonly Subnet[],
): ReadonlyMap<string, string> {
  const { data = {}, binaryData = {} } = settings,
    config = parseNetworkConfig(settings);
  const { virtualIP = '', clusterCIDR = '' } = config ?? {},
    taken = [...internal, ...podRanges(clusterCIDR)];

  function errorOf(key: string, value: string): string | null {
    switch (key) {
      case 'clusterCIDR':
        return reasonIn(key, parseClusterCidrs(value, serviceCidr));
      case 'backend':
        return networkBackends.some((known) => known === value)
          ? null
          : `backend must be one of ${networkBackends.join(', ')}`;
      case 'mtu':
        return value === '' ? null : reasonIn(key, parseMtu(value));
      case 'loadBalancer':
        return ['', 'nodes', 'none'].includes(value) ? null : 'loadBalancer must be nodes or none';
      case 'ipv6Prefix':
        return value === '' || parseIpv6Prefix(value) !== null
          ? null
          : 'ipv6Prefix must be a unique local /96, such as fd12:3456:789a::/96';
      case 'virtualIP':
        return floatingIpSettingsError({ virtualIP }, taken);
      case 'loadBalancerRange':
        // A wrong virtual IP must not hide an error here.
        return floatingIpSettingsError(
          { ...config, ...(errorOf('virtualIP', '') !== null && { virtualIP: '' }) },
          taken,
        );
      default:
        return knownKeys.includes(key) ? networkAccessError(key, value) : unknownKeyError(key);
    }
  }

  const errors = new Map<string, string>();
  if (data['clusterCIDR'] === undefined)
    errors.set('clusterCIDR', 'clusterCIDR is missing, which leaves new nodes without pod addresses');
  for (const [key, value] of Object.entries(data)) {
    const error = errorOf(key, value);
    if (error !== null) errors.set(key, error);
  }
  for (const key of Object.keys(binaryData))
    errors.set(key, `${key} is in binaryData, which is not read; move it to data`);
  return errors;
}

const reasonIn = (key: string, parsed: unknown): string | null =>
  typeof parsed === 'string' ? `${key} ${parsed}` : null;

/** The flags whose keys have other names. */
const flagKeys = new Map([
  ['podnetwork', 'backend'],
  ['podmtu', 'mtu'],
]);

function unknownKeyError(key: string): string {
  const plain = (text: string): string => text.toLowerCase().replace(/[^a-z]|s$/g, '');
  const meant = flagKeys.get(plain(key)) ?? knownKeys.find((known) => plain(known) === plain(key));
  return `${key} is not a setting; ${meant === undefined ? `the settings are ${knownKeys.join(', ')}` : `did you mean ${meant}?`}`;
}
