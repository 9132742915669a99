// The LANs that a node is attached to, as it publishes them on its Node. Both ends of a path choose its route from the
// same two lists, so they can't disagree.

import { contains, formatSubnet, isIpv4, parseSubnet } from '../values/ipv4.ts';
import type { Subnet } from '../values/ipv4.ts';
import type { Node } from '../types.ts';

const lansAnnotation = 'shoal.dev/lans';

export interface Lan {
  readonly range: Subnet;
  /** The node's address on it. Null for a part of a LAN that the node reaches in another way, such as by a router. */
  readonly address: string | null;
}

/**
 * Writes them as `10.0.0.7/32=,10.0.0.0/24=10.0.0.1`, where the first range that contains an address counts.
 * Returns the same object if nothing changes, or if the LANs are not known.
 */
export function withLans(node: Node, lans: readonly Lan[] | null): Node {
  const { metadata } = node,
    text = lans?.map(({ range, address }) => `${formatSubnet(range)}=${address ?? ''}`).join(',');
  if (text === undefined || text === metadata.annotations?.[lansAnnotation]) return node;
  return { ...node, metadata: { ...metadata, annotations: { ...metadata.annotations, [lansAnnotation]: text } } };
}

/** The LANs that the node is on. Null if the node has published nothing. */
export function lansOf({ metadata }: Node): readonly Lan[] | null {
  return (
    metadata.annotations?.[lansAnnotation]?.split(',').flatMap((entry) => {
      const [text = '', address = ''] = entry.split('='),
        range = parseSubnet(text);
      return range === null ? [] : [{ range, address: isIpv4(address) ? address : null }];
    }) ?? null
  );
}

export interface AttachedNode {
  readonly name: string;
  readonly address: string;
  readonly lans: readonly Lan[];
}

/** The addresses of the two nodes on a LAN that they share, or null. Swapping the arguments swaps the addresses. */
export function sharedLan(
  own: AttachedNode,
  other: AttachedNode,
): { readonly own: string; readonly other: string } | null {
  const towards = ({ lans }: AttachedNode, ip: string): string | null =>
    lans.find(({ range }) => contains(range, ip))?.address ?? null;
  // One of the two addresses must be a node's own. Equal private ranges at two sites would pass for one LAN otherwise.
  for (const [from, to] of own.name < other.name
    ? ([
        [own, other],
        [other, own],
      ] as const)
    : ([
        [other, own],
        [own, other],
      ] as const)) {
    const address = towards(from, to.address);
    if (address === null || address === to.address || towards(to, address) !== to.address) continue;
    return from === own ? { own: address, other: to.address } : { own: to.address, other: address };
  }
  return null;
}
