// Tells servers from witnesses. A server is any node that is not a witness, so a worker is one too.
// Only the role counts: a server that is down or cordoned is still a server.

import { objectKey } from '../../ids.ts';
import { votersAmong } from '../../log/voters.ts';
import { memoize } from '../../memoize.ts';
import { refusesCopies } from '../../objects/kinds/replicated-class.ts';
import { owningPeer } from '../../objects/network/node-network.ts';
import { resources } from '../../objects/objects.ts';
import { isWitnessedPair, isWitnessNode } from '../../objects/records/nodes/witness.ts';
import { isWorkerNode } from '../../objects/records/nodes/workers.ts';
import type { Node } from '../../objects/types.ts';
import { isReadyNode } from '../../objects/conditions.ts';
import { get, list } from '../query.ts';
import type { State } from '../state.ts';

/** The same array until a Node changes. */
export const serversIn = (state: State): readonly Node[] => serversAmong(list<Node>(state, resources.nodes));

/** The servers that may get copies of replicated volumes. */
export const storageServersIn = (state: State): readonly Node[] => storageServersAmong(serversIn(state));

export const witnessesIn = (state: State): readonly Node[] => witnessesAmong(list<Node>(state, resources.nodes));

export function isWitness(state: State, nodeName: string): boolean {
  const node = get<Node>(state, objectKey(resources.nodes, '', nodeName));
  return node !== null && isWitnessNode(node);
}

/** Whether the node is a Ready server without a cordon. Its taints and its free room may still keep a pod off it. */
export const takesPods = (node: Node): boolean =>
  isReadyNode(node) && node.spec?.unschedulable !== true && !isWitnessNode(node);

/** Whether a volume has no third server for a copy, so that its writes wait for a lost one unless its minimum is 1. */
export const isLimitedToTwoCopies = (servers: number): boolean => servers === 2;

/** Whether a witness would have no second server to decide for. */
export const isTooFewForWitness = (servers: number): boolean => servers < 2;

/** Whether the cluster has the members for three voters, and so keeps its quorum when it loses one. */
export const hasThreeVoters = (state: State): boolean => votersOf(list<Node>(state, resources.nodes)) >= 3;

const votersOf = memoize((nodes: readonly Node[]): number => {
  const members = nodes.filter((node) => owningPeer(node) !== null && !isWorkerNode(node));
  return votersAmong(members.map((node) => (isWitnessNode(node) ? { witness: true } : {})));
});

export const hasWitnessedPair = (state: State): boolean =>
  isWitnessedPair(storageServersIn(state).length, witnessesIn(state).length);

const witnessesAmong = memoize((nodes: readonly Node[]): readonly Node[] => nodes.filter(isWitnessNode));

const storageServersAmong = memoize((servers: readonly Node[]): readonly Node[] =>
  servers.filter((node) => !refusesCopies(node)),
);

const serversAmong = memoize((nodes: readonly Node[]): readonly Node[] =>
  witnessesAmong(nodes).length === 0 ? nodes : nodes.filter((node) => !isWitnessNode(node)),
);
