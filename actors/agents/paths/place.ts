// Writes to this node's annotations what the others need to choose their paths to it.

import { wireguardLimits } from '../../../cluster/limits/wireguard.ts';
import { usesWireguard } from '../../../cluster/objects/network-config.ts';
import { withLans } from '../../../cluster/objects/node-lans.ts';
import { withNatAddress, withNoHairpin } from '../../../cluster/objects/node-network.ts';
import { withWireguard } from '../../../cluster/objects/node-wireguard.ts';
import type { Detour } from '../../../cluster/objects/node-wireguard.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import { backendOf } from '../../../cluster/state/network-settings.ts';
import { list } from '../../../cluster/state/query.ts';
import type { PeerServices } from '../../core/services.ts';
import { natAddressFrom } from './nat.ts';

/** What the host hasn't found out yet stays as it is. Returns the same object if nothing changes. */
export function withPlace(node: Node, services: PeerServices, detours: readonly Detour[], rounds: number): Node {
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
  return offered === null ? next : withWireguard(next, { ...offered, backend, detours });
}
