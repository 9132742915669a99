// Whether the internet can reach a node.

import type { Node } from '../types.ts';
import { isPublic } from '../values/ipv4.ts';
import { visitedAddress } from './node-ipv6.ts';
import { lansOf } from './node-lans.ts';
import { internalAddress } from './node-network.ts';
import { publicAddressAnnotation } from './zone.ts';

export function publicAddressOf(node: Node): string | null {
  const addresses = [
    internalAddress(node),
    node.metadata.annotations?.[publicAddressAnnotation],
    ...(lansOf(node) ?? []).map(({ address }) => address),
  ];
  return addresses.find((address) => isPublic(address ?? '')) ?? visitedAddress(node) ?? null;
}
