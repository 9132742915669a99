// Decides whether a node that becomes a member gets the control-plane label. Pods may be configured to avoid that
// label, so an upgrade never adds it. A new cluster's first node gets it, and later members get it if existing members
// have it.

import { owningPeer } from '../../../cluster/objects/network/node-network.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import { controlPlaneLabel, isWorkerNode } from '../../../cluster/objects/records/nodes/workers.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import { levelIndexOf } from '../../../cluster/state/level.ts';
import { get, list } from '../../../cluster/state/query.ts';
import { awaitedNodes, restoreMarkKey } from '../../../cluster/state/backups/restore.ts';
import type { AwaitedNode } from '../../../cluster/state/backups/restore.ts';
import type { State } from '../../../cluster/state/state.ts';

export function membersAreControlPlane(state: State): boolean {
  const members = list<Node>(state, resources.nodes).filter((node) => owningPeer(node) && !isWorkerNode(node));
  if (members.length > 0) return members.every(({ metadata }) => metadata.labels?.[controlPlaneLabel] !== undefined);
  if (get(state, restoreMarkKey) !== null) {
    return list<AwaitedNode>(state, awaitedNodes).some(({ labels }) => controlPlaneLabel in labels);
  }
  // Add the label only if the cluster was never upgraded, which means that the first log entry set its feature level.
  return levelIndexOf(state) === 1;
}
