// A Node's place in the network: its address and its pod subnet.

import { formatAddress, isIpv4, parseSubnet } from './ipv4.ts';
import type { Subnet } from './ipv4.ts';
import type { Node } from './types.ts';

export const zoneLabel = 'topology.kubernetes.io/zone';

/** Keeps pods off a node for which no subnet is left. */
export const lacksSubnetTaint = 'shoal.dev/no-pod-subnet';

export function internalAddress(node: Node): string | null {
  const found = node.status?.addresses?.find(({ type, address }) => type === 'InternalIP' && isIpv4(address));
  return found?.address ?? null;
}

/** Null if the node has no subnet, or one that is too large or too small to route. */
export function podSubnet(node: Node): Subnet | null {
  const subnet = parseSubnet(node.spec?.podCIDR ?? '');
  return subnet !== null && subnet.prefix >= 16 && subnet.prefix <= 30 ? subnet : null;
}

/** The UDP and TCP port on which a node answers path probes. */
export const pathProbePort = 8473;

/** The last usable address of a node's subnet answers its path probes. A very small subnet can't spare one. */
export function probeAddress(subnet: Subnet | null): string | null {
  return subnet === null || subnet.size < 16 ? null : formatAddress(subnet.base + subnet.size - 2);
}

/** Null for a Node that no peer registered. Such a node is not part of the pod network. */
export function owningPeer(node: Node): string | null {
  return node.metadata.annotations?.['shoal.dev/peer-id'] ?? null;
}
