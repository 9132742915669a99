// What makes one node's routes differ from another's: its Node object, its zone, and the nodes that it can't reach.

import { objectKey } from '../../../cluster/ids.ts';
import type { PeerId } from '../../../cluster/ids.ts';
import { memoize } from '../../../cluster/memoize.ts';
import { checksIn } from '../../../cluster/objects/records/nodes/node-checks.ts';
import { internalAddress, zoneLabel } from '../../../cluster/objects/network/node-network.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import type { Liveness } from '../../../cluster/protocol/gossip.ts';
import { nodesOfPeer } from '../../../cluster/state/nodes/node-index.ts';
import { strandedAddresses } from '../../../cluster/state/network/pod-addresses.ts';
import { get } from '../../../cluster/state/query.ts';
import type { PeerServices } from '../../core/services.ts';
import type { Reachability } from '../agent.ts';
import { ownNode } from '../own-node.ts';
import { balancerTraits } from './own-address.ts';

export interface Viewpoint {
  readonly node: string;
  readonly object?: Node | null;
  readonly zone: string | undefined;
  /**
   * Nodes that gossip suspects or considers dead: by name, and by address for endpoints that name no node. A node
   * whose pods this one can't reach counts as dead.
   */
  readonly down: ReadonlyMap<string, Liveness>;
  /** The addresses of an unreachable node's fenced pods, as `namespace/ip`. See `strandedAddresses`. */
  stranded?(node: string): readonly string[];
}

export interface ViewpointTracker {
  current(): Viewpoint;
  /** Returns whether the member's status has changed. */
  updateLiveness(peer: PeerId): boolean;
  /** Whether this node has another zone, address or set of ports than at the last call of `current`. */
  nodeChanged(): boolean;
}

export function trackViewpoint(services: PeerServices, paths?: Reachability): ViewpointTracker {
  const { name, id } = services.self;
  const downPeers = new Map<PeerId, Liveness>();
  /** Peers that have lost the log, perhaps this one. Their pods work, but their API server refuses requests. */
  const lostPeers = new Set<PeerId>();
  const ownZone = (): string | undefined => ownNode(services)?.metadata.labels?.[zoneLabel];
  const ownTraits = (): string => balancerTraits(services.state(), ownNode(services));
  let zone: string | undefined;
  let traits = '';

  function downNodes(): ReadonlyMap<string, Liveness> {
    const down = new Map<string, Liveness>();
    const state = services.state();
    const mark = (node: Node, status: Liveness): unknown =>
      down.set(node.metadata.name, status).set(internalAddress(node) ?? '', status);
    for (const peer of lostPeers)
      for (const node of nodesOfPeer(state, peer)) down.set(internalAddress(node) ?? '', 'suspect');
    for (const [peer, status] of downPeers) for (const node of nodesOfPeer(state, peer)) mark(node, status);
    for (const unreachable of paths?.unreachable() ?? []) {
      const node = get<Node>(state, objectKey(resources.nodes, '', unreachable));
      if (node !== null) mark(node, 'dead');
    }
    return down;
  }

  return {
    current() {
      zone = ownZone();
      traits = ownTraits();
      const stranded = memoize((node: string) => strandedAddresses(services.state(), node, services.self.isWorker));
      return { node: name, object: ownNode(services), zone, down: downNodes(), stranded };
    },
    updateLiveness(peer) {
      const { status, stranger, beat } = services.liveness(peer);
      const wasLost = lostPeers.delete(peer);
      if (stranger !== true && checksIn(beat?.reason ?? '').includes('log')) lostPeers.add(peer);
      if (status === 'alive' || stranger === true || peer === id)
        return downPeers.delete(peer) || wasLost !== lostPeers.has(peer);
      const changed = downPeers.get(peer) !== status;
      downPeers.set(peer, status);
      return changed;
    },
    nodeChanged: () => zone !== ownZone() || traits !== ownTraits(),
  };
}
