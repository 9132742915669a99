// Whether a node can keep pods apart.

import { lansOf } from '../../objects/network/node-lans.ts';
import { lacksEngine } from '../../objects/network/node-network.ts';
import { isWitnessNode } from '../../objects/records/nodes/witness.ts';
import { resources } from '../../objects/objects.ts';
import type { Node } from '../../objects/types.ts';
import { list } from '../query.ts';
import type { State } from '../state.ts';

/** Whether the node runs containers, but has no pod network. Only a node that has one reports its LANs. */
export const cannotIsolate = (node: Node): boolean =>
  !isWitnessNode(node) && node.status?.nodeInfo !== undefined && !lacksEngine(node) && lansOf(node) === null;

export const canAnyIsolate = (state: State): boolean =>
  list<Node>(state, resources.nodes).some(
    (node) => !isWitnessNode(node) && !lacksEngine(node) && lansOf(node) !== null,
  );
