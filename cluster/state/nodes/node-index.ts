// Finds a Node by its peer or by the address of one of its pods, without scanning the Nodes.

import { memoize } from '../../memoize.ts';
import { parseAddress, subnetAround } from '../../objects/values/ipv4.ts';
import { owningPeer, podSubnet } from '../../objects/network/node-network.ts';
import { resources } from '../../objects/objects.ts';
import type { Node } from '../../objects/types.ts';
import { list } from '../query.ts';
import type { State } from '../state.ts';
import { createGrouping } from '../grouping.ts';

/** Built by the first lookup after a Node changes. Simulated peers share the list, and so the index. */
const bySubnet = memoize(indexSubnets);

const byPeer = createGrouping<Node>(resources.nodes, (node) => [owningPeer(node) ?? []].flat());

/** Usually one. */
export function nodesOfPeer(state: State, peer: string): readonly Node[] {
  return byPeer(state, peer).values();
}

/** The node whose pod subnet contains the address. */
export function nodeOfPodAddress(state: State, ip: string): Node | null {
  const address = parseAddress(ip);
  if (address === null) return null;
  for (const [prefix, byBase] of bySubnet(list<Node>(state, resources.nodes))) {
    const node = byBase.get(subnetAround(address, prefix).base);
    if (node !== undefined) return node;
  }
  return null;
}

/** By prefix length, then by first address. */
function indexSubnets(nodes: readonly Node[]): ReadonlyMap<number, ReadonlyMap<number, Node>> {
  const index = new Map<number, Map<number, Node>>();
  for (const node of nodes) {
    const subnet = podSubnet(node);
    if (subnet === null) continue;
    const byBase = index.get(subnet.prefix) ?? new Map<number, Node>();
    if (!byBase.has(subnet.base)) index.set(subnet.prefix, byBase.set(subnet.base, node));
  }
  return index;
}
