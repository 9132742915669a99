// A Node's place in the network: its address and its pod subnet.

import { memoize } from '../../memoize.ts';
import { formatAddress, isIpv4, parseSubnet } from '../values/ipv4.ts';
import type { Subnet } from '../values/ipv4.ts';
import type { Node } from '../types.ts';

export const zoneLabel = 'topology.kubernetes.io/zone';

/** Keeps pods off a node for which no subnet is left. */
export const lacksSubnetTaint = 'shoal.dev/no-pod-subnet';

export function internalAddress(node: Node): string | null {
  const found = node.status?.addresses?.find(({ type, address }) => type === 'InternalIP' && isIpv4(address));
  return found?.address ?? null;
}

/**
 * The node's range of pod addresses. Null if the node has no subnet, or one that is too large or too small to route.
 */
export const podSubnet = memoize((node: Node): Subnet | null => {
  const subnet = parseSubnet(node.spec?.podCIDR ?? '');
  return subnet !== null && subnet.prefix >= 16 && subnet.prefix <= 30 ? subnet : null;
});

/** The UDP and TCP port on which a node answers path probes. */
export const pathProbePort = 8473;

/** The last usable address of a node's subnet answers its path probes. A very small subnet can't spare one. */
export function probeAddress(subnet: Subnet | null): string | null {
  return subnet === null || subnet.size < 16 ? null : formatAddress(subnet.base + subnet.size - 2);
}

/** The id of the node's peer. Null for a Node that no peer registered. Such a node is not part of the pod network. */
export function owningPeer(node: Node): string | null {
  return node.metadata.annotations?.['shoal.dev/peer-id'] ?? null;
}

export const wireguardPort = 51_871;

/** The UDP port of trial probes, which is one of those that the other probes use. */
export const trialPort = 61_000;

/** The lowest address of a node's subnet answers the probes of a path that its pods' traffic has left. */
export function trialAddress(subnet: Subnet | null): string | null {
  return subnet && formatAddress(subnet.base);
}

/** Without an engine it has no bridge. It is a witness, or its pods are processes on the host's network. */
export function lacksEngine(node: Node): boolean {
  return /^(process|none):/.test(node.status?.nodeInfo?.['containerRuntimeVersion'] ?? '');
}

const natAnnotation = 'shoal.dev/behind-nat';

/** The address that other nodes see in place of this node's. Null unless it is behind NAT. */
export function natAddress(node: Node): string | null {
  const address = node.metadata.annotations?.[natAnnotation];
  return address !== undefined && isIpv4(address) ? address : null;
}

export const isBehindNat = (node: Node): boolean => natAddress(node) !== null;

export const withNatAddress = (node: Node, address: string | null): Node =>
  withAnnotation(node, natAnnotation, address);

const noHairpinAnnotation = 'shoal.dev/no-hairpin';

/** Whether the node's address is that of a router which doesn't forward to it from its own LAN. */
export const hasNoHairpin = (node: Node): boolean => node.metadata.annotations?.[noHairpinAnnotation] === 'true';

export const withNoHairpin = (node: Node, isSo: boolean): Node =>
  withAnnotation(node, noHairpinAnnotation, isSo ? 'true' : null);

/** Sets an annotation, or with null removes it. Returns the same object if nothing changes. */
export function withAnnotation(node: Node, name: string, value: string | null): Node {
  const { [name]: before = null, ...others } = node.metadata.annotations ?? {};
  if (value === before) return node;
  return {
    ...node,
    metadata: { ...node.metadata, annotations: value === null ? others : { ...others, [name]: value } },
  };
}
