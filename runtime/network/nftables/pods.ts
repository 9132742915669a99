// The nftables rules for this node's pods: host ports and network policies.

import { isLoopback } from '../../../cluster/objects/values/ipv4.ts';
import type { NetworkPod } from '../../../cluster/ports/pod-network.ts';
import { policyObjects } from './policies.ts';
import { chain } from './table.ts';
import type { TableObject } from './table.ts';

export interface AddressedPod extends NetworkPod {
  readonly ip: string;
}

/** The host ports must have passed `usablePods`. */
export function podObjects(pods: readonly AddressedPod[]): readonly TableObject[] {
  return [chain('host-ports', pods.flatMap(hostPortRules)), ...policyObjects(pods)];
}

function hostPortRules({ ip, hostPorts }: AddressedPod): readonly string[] {
  return hostPorts
    .filter(({ hostIP }) => !isLoopback(hostIP))
    .map(({ protocol, hostIP, hostPort, containerPort }) => {
      const address = hostIP === '' ? '' : `ip daddr ${hostIP} `;
      return `${address}${protocol.toLowerCase()} dport ${hostPort} dnat to ${ip}:${containerPort}`;
    });
}
