// Checks that this host can hold the cluster's floating addresses, and that a new cluster's virtual IP is free.

import {
  addressesIn,
  formatRanges,
  parseFloatingIpSettings,
} from '../../../cluster/objects/network/floating-ip-settings.ts';
import { networkConfigPath, parseNetworkConfig } from '../../../cluster/objects/network/network-config.ts';
import type { NetworkConfig } from '../../../cluster/objects/network/network-config.ts';
import type { ConfigMap } from '../../../cluster/objects/types.ts';
import { interfaceAddresses, lanDeviceOf } from '../../network/floating-ip/addresses.ts';
import { probeAddress } from '../../network/floating-ip/arp.ts';
import { hostProblem, listenProblem } from '../../network/floating-ip/lan.ts';
import { relayNotice } from '../../network/traffic.ts';
import { listensEverywhere } from '../../peer/network-settings.ts';
import type { Settings } from '../../peer/settings.ts';
import { findingsOf } from './finding.ts';
import type { Finding } from './finding.ts';
import { askPeer } from './pod-network.ts';

/** Checks the cluster's addresses while the peer in `dir` runs, and otherwise those of its flags. */
export async function examineFloatingIps(dir: string, settings: Settings, joins: boolean): Promise<Finding[]> {
  const config =
    parseNetworkConfig(await askPeer<ConfigMap>(dir, `${networkConfigPath}?resourceVersion=0`)) ??
    settings.network ??
    {};
  if ((config.virtualIP ?? config.loadBalancerRange) === undefined) return [];
  return checkFloatingIps(settings, config, settings.membership === 'none' && !joins);
}

/** Other nodes can hold what a member can't, so only a host that `founds` a cluster fails. */
export async function checkFloatingIps(
  settings: Settings,
  config: Partial<NetworkConfig>,
  founds: boolean,
): Promise<Finding[]> {
  const { virtualIP, ranges } = parseFloatingIpSettings(config),
    { hostIP } = settings;
  const { ok, warn, fail } = findingsOf('floating'),
    bad = founds ? fail : warn;
  const problem = await hostProblem({ hostIP, isLimited: relayNotice(null) !== null });
  if (problem !== null) {
    return [
      bad(
        `this node can't hold floating addresses: ${problem}`,
        'fix that, or do without --virtual-ip and --load-balancer-range',
      ),
    ];
  }
  const lans = interfaceAddresses()
    .filter(({ ip }) => lanDeviceOf(ip, hostIP) !== undefined)
    .map(({ cidr }) => cidr);
  const fix = !founds
    ? 'nothing to do if other nodes are on that LAN'
    : lans.length === 0
      ? 'use an Ethernet LAN; on a cloud, use its load balancer instead'
      : `choose from ${lans.join(' or ')}`;
  const findings: Finding[] = [];
  if (ranges.length > 0) {
    const range = `the load balancer range ${formatRanges(ranges)}`;
    findings.push(
      isOnLan(addressesIn(ranges), hostIP)
        ? ok(`${range} is on this host's LAN`)
        : bad(`${range} is not on a LAN of this host`, fix),
    );
  }
  if (virtualIP === null) return findings;
  const name = `the virtual IP ${virtualIP}`;
  if (!isOnLan([virtualIP], hostIP))
    return [bad(`${name} is not a host address on a LAN of this host`, fix), ...findings];
  if (!listensEverywhere(settings))
    findings.push(bad(`this node can't hold ${name}: ${listenProblem}`, 'leave out those flags'));
  const reply = founds ? await probeAddress(virtualIP, hostIP) : null;
  const found =
    reply?.type === 'in-use'
      ? fail(`${name} is already in use on the LAN, by ${reply.usedBy}`, 'choose a free address outside the DHCP pool')
      : ok(`${name} is on this host's LAN${reply?.type === 'free' ? ', and free' : ''}`);
  return [found, ...findings];
}

/** Whether this host is on the LAN of any of the addresses. */
export function isOnLan(addresses: readonly string[], hostIP: string): boolean {
  const present = interfaceAddresses();
  return addresses.some((ip) => lanDeviceOf(ip, hostIP, present) !== undefined);
}
