// The flags that set up a cluster's network.

import { InvalidArgumentError, Option } from 'commander';
import type { Command } from 'commander';
import { defaultNetworkConfig, parseClusterCidr, parseMtu } from '../../cluster/objects/network-config.ts';
import type { NetworkConfig } from '../../cluster/objects/network-config.ts';
import { defaultServiceCidr } from '../../cluster/state/state.ts';
import { hostNetworkIn } from '../admin/host-networks.ts';
import type { Settings } from '../peer/settings.ts';
import { WrongCall } from './arguments.ts';

export interface NetworkFlags {
  readonly clusterCidr?: string;
  readonly podNetwork?: NetworkConfig['backend'];
  readonly podMtu?: string;
  readonly loadBalancer?: NetworkConfig['loadBalancer'];
}

export function addNetworkFlags(command: Command): Command {
  return command
    .option('--cluster-cidr <range>',
      `pod addresses of a new cluster (default: ${defaultNetworkConfig.clusterCIDR} or the next free /16)`, clusterCidr)
    .addOption(new Option('--pod-network <backend>', 'vxlan tunnels pod traffic even within a LAN (default: auto)')
      .choices(['auto', 'vxlan']))
    .option('--pod-mtu <bytes>', 'lowers the pods\' MTU in a new cluster (default: the interface\'s minus 50)', podMtu)
    .addOption(new Option('--load-balancer <mode>', 'what serves LoadBalancer Services (default: nodes)')
      .choices(['nodes', 'none']));
}

function clusterCidr(text: string): string {
  const range = parseClusterCidr(text, defaultServiceCidr);
  if (typeof range === 'string') throw new InvalidArgumentError(`it ${range}`);
  return text;
}

function podMtu(text: string): string {
  const mtu = parseMtu(text);
  if (typeof mtu === 'string') throw new InvalidArgumentError(`it ${mtu}`);
  return String(mtu);
}

/** Flags win over stored settings. Refuses to found a cluster on a range that this host already uses. */
export function networkSettings(flags: NetworkFlags, known: Settings, joins: boolean): Partial<NetworkConfig> {
  const { clusterCidr: clusterCIDR, podNetwork: backend, podMtu: mtu, loadBalancer } = flags;
  const founds = known.membership === 'none' && !joins;
  const overlap = founds ? hostNetworkIn(clusterCIDR ?? '') : null;
  if (overlap !== null) {
    throw new WrongCall(`--cluster-cidr ${clusterCIDR} overlaps this host's network ${overlap}; choose another range`);
  }
  return {
    ...known.network,
    ...clusterCIDR === undefined ? {} : { clusterCIDR },
    ...backend === undefined ? {} : { backend },
    ...mtu === undefined ? {} : { mtu },
    ...loadBalancer === undefined ? {} : { loadBalancer },
  };
}
