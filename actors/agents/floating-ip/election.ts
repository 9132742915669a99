// Which node answers for a floating address, in one peer's view. It needs no quorum, so two peers may briefly disagree.

import { objectKey, peerId } from '../../../cluster/ids.ts';
import type { PeerId } from '../../../cluster/ids.ts';
import type { FloatingIp } from '../../../cluster/objects/network/floating-ip.ts';
import { checksIn, isStopping } from '../../../cluster/objects/records/nodes/node-checks.ts';
import { owningPeer } from '../../../cluster/objects/network/node-network.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import { get } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { PeerServices } from '../../core/services.ts';

/** Lower is better. Without a quorum no node is `ready`, and the best of the rest answers. */
export const fitness = { ready: 0, withoutLog: 1, notReady: 2, absent: 3 } as const;
export type Fitness = (typeof fitness)[keyof typeof fitness];

export type Observer = Pick<PeerServices, 'state' | 'liveness' | 'isStale'>;

/** A suspected member counts as absent: waiting for its death to be confirmed would double the outage. */
export function fitnessOf(observer: Observer, peer: PeerId): Fitness {
  const { status, beat, stranger } = observer.liveness(peer);
  // A peer that has just started may suspect the others only because it has not connected to them yet.
  const isGone = observer.isStale?.() === true ? status === 'dead' : status !== 'alive';
  if (isGone || stranger === true) return fitness.absent;
  if (beat === null) return fitness.ready;
  if (isStopping(beat)) return fitness.absent;
  if (beat.ready) return fitness.ready;
  return checksIn(beat.reason).join() === 'log' ? fitness.withoutLog : fitness.notReady;
}

/** The first of the fittest among the address's holders. */
export function electedHolder(observer: Observer, { holders }: FloatingIp): string | null {
  let best: { readonly name: string | null; readonly fit: Fitness } = { name: null, fit: fitness.absent };
  for (const name of holders) {
    const peer = peerOfNode(observer.state(), name),
      fit = peer === null ? fitness.absent : fitnessOf(observer, peer);
    if (fit < best.fit) best = { name, fit };
    if (fit === fitness.ready) break;
  }
  return best.name;
}

/** For when every holder is stopping or keeps failing: the first that still runs is better than none. */
export function lastResort(observer: Observer, { holders }: FloatingIp): string | undefined {
  return holders.find((name) => {
    const peer = peerOfNode(observer.state(), name);
    const { status, stranger } = peer === null ? { status: 'dead', stranger: true } : observer.liveness(peer);
    return status === 'alive' && stranger !== true;
  });
}

export function peerOfNode(state: State, name: string): PeerId | null {
  const node = get<Node>(state, objectKey(resources.nodes, '', name)),
    peer = node && owningPeer(node);
  return peer === null ? null : peerId(peer);
}
