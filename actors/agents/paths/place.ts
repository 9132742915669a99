// Writes to this node's annotations what the others need to choose their paths to it.

import { peerId } from '../../../cluster/ids.ts';
import { wireguardLimits } from '../../../cluster/limits/wireguard.ts';
import { usesWireguard } from '../../../cluster/objects/network/network-config.ts';
import { withLans } from '../../../cluster/objects/network/node-lans.ts';
import {
  natAddress,
  owningPeer,
  withNatAddress,
  withNoHairpin,
} from '../../../cluster/objects/network/node-network.ts';
import { withWireguard } from '../../../cluster/objects/network/node-wireguard.ts';
import type { NodeWireguard } from '../../../cluster/objects/network/node-wireguard.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import type { Contacts } from '../../../cluster/ports/contacts.ts';
import { backendOf } from '../../../cluster/state/network/network-settings.ts';
import { list } from '../../../cluster/state/query.ts';
import type { PeerServices } from '../../core/services.ts';

/** What the host hasn't found out yet stays as it is. Returns the same object if nothing changes. */
export function withPlace(
  node: Node,
  services: PeerServices,
  { detours, publicPaths }: Pick<NodeWireguard, 'detours' | 'publicPaths'>,
  rounds: number,
): Node {
  const state = services.state(),
    { podNetwork, network } = services.host?.ports ?? {};
  const backend = backendOf(state),
    offered = podNetwork?.wireguard?.() ?? null,
    contacts = network?.contacts?.();
  let next = withLans(withNoHairpin(node, podNetwork?.lacksHairpin === true), podNetwork?.lans?.() ?? null);
  if (contacts !== undefined) {
    const hasSettled = rounds >= wireguardLimits.natWarmUpRounds;
    next = withNatAddress(next, natAddressFrom(node, list<Node>(state, resources.nodes), contacts, hasSettled));
  }
  if (!usesWireguard(backend)) return withWireguard(next, null);
  return offered === null ? next : withWireguard(next, { ...offered, backend, detours, publicPaths });
}

/**
 * The address of this node's NAT router, or null. Only nodes that are not behind NAT themselves can tell. One of them
 * is enough to show NAT, so its absence counts only once the peer `hasSettled` and has met them all.
 */
function natAddressFrom(own: Node, nodes: readonly Node[], contacts: Contacts, hasSettled: boolean): string | null {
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
