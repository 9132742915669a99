// Floating addresses when a cluster begins, from nothing or from a backup.

import { addressesIn, parseFloatingIpSettings } from '../../../cluster/objects/network/floating-ip-settings.ts';
import type { NetworkConfig } from '../../../cluster/objects/network/network-config.ts';
import { networkSettingsName } from '../../../cluster/state/network/network-settings.ts';
import type { Settings } from '../../peer/settings.ts';
import { checkFloatingIps, isOnLan } from '../doctor/floating-ips.ts';

/** Throws if the first peer of a cluster couldn't hold the addresses that it was given. */
export async function refuseUnusableAddresses(settings: Settings): Promise<void> {
  const failure = (await checkFloatingIps(settings, settings.network ?? {}, true)).find(
    ({ status }) => status === 'fail',
  );
  if (failure !== undefined) throw new Error(`${failure.message}; ${failure.fix}`);
}

/** Adds the backup's floating addresses where no flag names others, unless they belong to another LAN. */
export function withSavedAddresses(settings: Settings, saved: NetworkConfig, tell: (line: string) => void): Settings {
  const { virtualIP, ranges } = parseFloatingIpSettings(saved),
    network = { ...settings.network };
  const addresses = { virtualIP: virtualIP === null ? [] : [virtualIP], loadBalancerRange: addressesIn(ranges) };
  for (const key of ['virtualIP', 'loadBalancerRange'] as const) {
    const value = saved[key];
    if (value === undefined || addresses[key].length === 0 || network[key] !== undefined) continue;
    if (isOnLan(addresses[key], settings.hostIP)) network[key] = value;
    else
      tell(
        `The backup's ${key}, ${value}, is not on this host's LAN and is left out. Set another in ${networkSettingsName}.`,
      );
  }
  return { ...settings, network };
}
