// Chooses the nameservers for this node's pods: their own peer, and a standby for the time when that restarts.

import { isReadyNode } from '../../../cluster/objects/conditions.ts';
import { firstAddress } from '../../../cluster/objects/values/ipv4.ts';
import { podSubnet, lacksEngine } from '../../../cluster/objects/network/node-network.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import type { NodeDns } from '../../../cluster/ports/dns.ts';
import { lowerBound } from '../../../cluster/state/order.ts';
import { list } from '../../../cluster/state/query.ts';
import type { PeerServices } from '../../core/services.ts';
import { memoize } from '../../../cluster/memoize.ts';
import { isWorkerNode } from '../../../cluster/objects/records/nodes/workers.ts';
import { isWitnessNode } from '../../../cluster/objects/records/nodes/witness.ts';

/** This node's DNS server. Null if the peer has no DNS port. */
export function nodeDns(services: Pick<PeerServices, 'host' | 'self' | 'state'>): NodeDns | null {
  const port = services.host?.ports.dns;
  if (port === undefined) return null;
  const nodes = list<Node>(services.state(), resources.nodes);
  const { name } = services.self,
    at = lowerBound(nodes, ({ metadata }) => (metadata.name < name ? -1 : 1));
  const self = nodes[at]?.metadata.name === name ? nodes[at] : undefined,
    gateway = self && serverOf(self);
  // The port learns the bridge's address a moment after the peer starts. Running pods must keep it meanwhile.
  const own =
    gateway !== undefined && services.host?.ports.podNetwork?.usesBridge?.() === true ? gateway : port.address();
  return { ...port.hostFiles(), servers: own === null ? [] : withStandby(own, nodes, own === gateway ? at : -1) };
}

/**
 * The standby is the next ready member on the pod network by name, so without workers each node stands by for about one other.
 * `at` is the position of the node that serves at `own`.
 */
export function withStandby(
  own: string,
  nodes: readonly Node[],
  at: number = nodes.findIndex((node) => serverOf(node) === own),
): readonly string[] {
  if (at < 0) return [own];
  let unready: string | null = null;
  // A worker knows no other node's pods, so it can't apply their egress policies to their queries.
  const members = positionsOfMembers(nodes),
    first = lowerBound(members, (position) => (position <= at ? -1 : 1));
  for (let step = 0; step < members.length; step += 1) {
    const node = nodes[members[(first + step) % members.length] ?? at] as Node,
      standby = node === nodes[at] ? null : serverOf(node);
    if (standby !== null && isReadyNode(node)) return [own, standby];
    unready ??= standby;
  }
  return unready === null ? [own] : [own, unready];
}

const positionsOfMembers = memoize((nodes: readonly Node[]) =>
  nodes.flatMap((node, at) => (isWorkerNode(node) ? [] : at)),
);

/** The address of a node's DNS server on the pod network. */
export function serverOf(node: Node): string | null {
  const subnet = podSubnet(node);
  return subnet === null || lacksEngine(node) || isWitnessNode(node) ? null : firstAddress(subnet);
}
