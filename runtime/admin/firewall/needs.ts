// What a host's firewall must let in. `shoal install` opens this, and `shoal doctor` checks it.

import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import { pathProbePort, wireguardPort } from '../../../cluster/objects/network/node-network.ts';
import { vxlanPort } from '../../network/podnetwork/names.ts';
import type { Settings } from '../../peer/settings.ts';
import { engineProblem } from '../../storage/replicated/tools.ts';

export interface Port {
  readonly protocol: 'tcp' | 'udp';
  readonly first: number;
  readonly last: number;
  readonly purpose: string;
}

export interface FirewallNeeds {
  readonly ports: readonly Port[];
  readonly podRange: string;
}

/** A running cluster can switch its pod network, so the ports of all tunnels are included. */
export function neededPorts(
  { listen, apiPort, runtime, role }: Pick<Settings, 'listen' | 'apiPort' | 'runtime' | 'role'>,
  storesCopies: boolean = engineProblem() === null,
): Port[] {
  const port = (protocol: Port['protocol'], purpose: string, first: number, last = first): Port => ({
    protocol,
    first,
    last,
    purpose,
  });
  return [
    ...(role === 'worker'
      ? []
      : [port('tcp', 'peers', Number(listen.split(':').at(-1))), port('tcp', 'Kubernetes API', apiPort)]),
    port('udp', 'VXLAN', vxlanPort),
    port('udp', 'WireGuard', wireguardPort),
    ...(runtime === 'process' || runtime === 'none'
      ? [port('tcp', 'probes', pathProbePort), port('udp', 'probes', pathProbePort)]
      : []),
    ...(storesCopies && runtime !== 'none'
      ? [port('tcp', 'replicated volumes', volumeEngineLimits.portFirst, volumeEngineLimits.portLast)]
      : []),
  ];
}

/** A port or a range as text, such as `7443` or `10810-10909`. */
export const numbersOf = ({ first, last }: Port, separator = '-'): string =>
  first === last ? `${first}` : `${first}${separator}${last}`;

export const describePort = (port: Port): string => `${numbersOf(port)}/${port.protocol} (${port.purpose})`;

export const describePods = (podRange: string): string => `traffic from ${podRange} (pods)`;
