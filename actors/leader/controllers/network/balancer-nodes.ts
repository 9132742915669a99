// The nodes on whose addresses load balancers are served, found through an index. Each query reads only what it returns.

import { objectKey } from '../../../../cluster/ids.ts';
import { isReadyNode } from '../../../../cluster/objects/conditions.ts';
import type { NetworkAccess } from '../../../../cluster/objects/network/network-access.ts';
import { internalAddress } from '../../../../cluster/objects/network/node-network.ts';
import { portsOfNode, reservedPorts } from '../../../../cluster/objects/network/node-ports.ts';
import { mayServeBalancers } from '../../../../cluster/objects/network/service-claims.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { Node } from '../../../../cluster/objects/types.ts';
import { createGrouping } from '../../../../cluster/state/grouping.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';

export type Nodes = IteratorObject<Node, void, void>;

export const isEligible = (node: Node): boolean => mayServeBalancers(node) && isReadyNode(node);

/** By name, as are the others. */
export const allNodes = (state: State): Nodes => state.objects.tree(resources.nodes).around('') as Nodes;

export const eligibleNodes = (state: State): Nodes => index(state, 'eligible').around('');

export const eligibleAmong = (state: State, names: Iterable<string>): Nodes =>
  [...names]
    .sort()
    .values()
    .flatMap((name) => [get<Node>(state, objectKey(resources.nodes, '', name)) ?? []].flat())
    .filter(isEligible);

export const nodesAt = (state: State, ip: string): readonly Node[] => index(state, `address ${ip}`).values();

/** Includes those on which `takeoverPorts` frees the port. */
export const nodesUsing = (state: State, port: string): Nodes => index(state, `port ${port}`).around('');

/** Who the port is set aside for on some node. Only SSH's port can be reserved without being used, and then on all. */
export function reservedFor(state: State, port: string, access: NetworkAccess): string | undefined {
  const userOn = (node: Node): string | undefined => reservedPorts(node, access).get(port);
  const [first] = allNodes(state);
  return (first && userOn(first)) ?? nodesUsing(state, port).map(userOn).find(Boolean);
}

const nothingTakenOver = { takeoverPorts: [] };

const index = createGrouping<Node>(resources.nodes, (node) => [
  ...(internalAddress(node) === null ? [] : [`address ${internalAddress(node)}`]),
  ...(isEligible(node) ? ['eligible'] : []),
  ...portsOfNode(node, nothingTakenOver)
    .keys()
    .map((port) => `port ${port}`),
]);
