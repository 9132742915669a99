// The flags that set up a cluster's network.

import { InvalidArgumentError, Option } from 'commander';
import type { Command } from 'commander';
import {
  floatingIpSettingsError,
  parseRanges,
  virtualIpError,
} from '../../../cluster/objects/network/floating-ip-settings.ts';
import {
  defaultNetworkConfig,
  networkBackends,
  parseClusterCidrs,
  parseMtu,
  podRanges,
} from '../../../cluster/objects/network/network-config.ts';
import type { NetworkConfig } from '../../../cluster/objects/network/network-config.ts';
import { defaultServiceCidr } from '../../../cluster/state/state.ts';
import { hostNetworkIn } from '../../admin/machine/host-networks.ts';
import type { Settings } from '../../peer/settings.ts';
import { WrongCall } from '../terminal/arguments.ts';

export interface NetworkFlags {
  readonly clusterCidr?: string;
  readonly podNetwork?: NetworkConfig['backend'];
  readonly podMtu?: string;
  readonly loadBalancer?: NetworkConfig['loadBalancer'];
  readonly virtualIp?: string;
  readonly loadBalancerRange?: string;
}

export function addNetworkFlags(command: Command): Command {
  return command
    .option(
      '--cluster-cidr <range>',
      `pod addresses of a new cluster (default: ${defaultNetworkConfig.clusterCIDR} or the next free /16)`,
      clusterCidr,
    )
    .addOption(
      new Option(
        '--pod-network <backend>',
        'wireguard encrypts pod traffic even on a private LAN (default: adaptive)',
      ).choices(networkBackends),
    )
    .option('--pod-mtu <bytes>', "lowers the pods' MTU in a new cluster (default: the interface's minus 60)", podMtu)
    .addOption(
      new Option('--load-balancer <mode>', 'what serves LoadBalancer Services (default: nodes)').choices([
        'nodes',
        'none',
      ]),
    )
    .option(
      '--virtual-ip <address>',
      'a free address on the LAN for the API and joins; it moves to a healthy node',
      virtualIp,
    )
    .option(
      '--load-balancer-range <from-to>',
      'free addresses on the LAN, one for each LoadBalancer Service',
      loadBalancerRange,
    );
}

/** An empty value withdraws a stored one. */
function virtualIp(text: string): string {
  const error = text === '' ? null : virtualIpError(text);
  if (error !== null) throw new InvalidArgumentError(`it ${error}`);
  return text;
}

function loadBalancerRange(text: string): string {
  const ranges = text === '' ? [] : parseRanges(text);
  if (typeof ranges === 'string') throw new InvalidArgumentError(`it ${ranges}`);
  return text.trim();
}

function clusterCidr(text: string): string {
  const range = parseClusterCidrs(text, defaultServiceCidr);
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
  const { virtualIP: storedIP = '', loadBalancerRange: storedRange = '', ...stored } = known.network ?? {};
  const { virtualIp: virtualIP = storedIP, loadBalancerRange: range = storedRange } = flags;
  const settings = {
    ...stored,
    ...(clusterCIDR === undefined ? {} : { clusterCIDR }),
    ...(backend === undefined ? {} : { backend }),
    ...(mtu === undefined ? {} : { mtu }),
    ...(loadBalancer === undefined ? {} : { loadBalancer }),
    ...(virtualIP === '' ? {} : { virtualIP }),
    ...(range === '' ? {} : { loadBalancerRange: range }),
  };
  const internal = [defaultServiceCidr, settings.clusterCIDR ?? ''].flatMap(podRanges);
  const error = floatingIpSettingsError(settings, internal, {
    virtualIP: '--virtual-ip',
    range: '--load-balancer-range',
    none: '--load-balancer none',
  });
  if (error !== null) throw new WrongCall(error);
  return settings;
}
