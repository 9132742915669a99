// Decides from the peer's connections whether this node is behind NAT.

import { peerId } from '../../../cluster/ids.ts';
import { natAddress, owningPeer } from '../../../cluster/objects/node-network.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import type { Contacts } from '../../../cluster/ports/contacts.ts';

/**
 * The address of this node's NAT router, or null. Only nodes that are not behind NAT themselves can tell. One of them
 * is enough to show NAT, so its absence counts only once the peer `hasSettled` and has met them all.
 */
export function natAddressFrom(
  own: Node,
  nodes: readonly Node[],
  contacts: Contacts,
  hasSettled: boolean,
): string | null {
  const stored = natAddress(own);
  if (stored === null && contacts.values().every(({ seenAs }) => seenAs === null)) return null;
  const outside = new Set(
    nodes
      .filter((node) => node.metadata.name !== own.metadata.name && natAddress(node) === null)
      .map((node) => peerId(owningPeer(node) ?? '')),
  );
  const views = [...contacts].filter(([peer]) => outside.has(peer)).map(([, { seenAs }]) => seenAs);
  const isDisproved = hasSettled && (views.length > 0 || outside.size === 0);
  return views.findLast((seenAs) => seenAs !== null) ?? (isDisproved ? null : stored);
}
