// The node's side of fenced failover: holds a lease for each pod that opted in, and starts its containers only
// under that lease. docs/fencing.md has the safety argument.

import { leaseSecondsOf } from '../../../cluster/objects/fencing.ts';
import { isEnded } from '../../../cluster/objects/pod-state.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { mobilityOf } from '../../../cluster/state/mobility.ts';
import { podsOnNode } from '../../../cluster/state/query.ts';
import type { Recorder } from '../../recorder.ts';
import type { PeerServices } from '../../services.ts';
import type { Agent } from '../agent.ts';
import { createLeaseHolder, refusal } from './holder.ts';
import type { ContainerStart, LeaseHolder } from './holder.ts';

export interface FencingAgent extends Agent {
  /** The kubelet starts every container through this. It only delays those of fenced pods. */
  startContainer(pod: Pod, start: ContainerStart): void;
}

export function createFencingAgent(services: PeerServices, recorder: Recorder): FencingAgent {
  /** By pod uid. */
  const holders = new Map<string, LeaseHolder>();
  let started = false;

  function sync(): void {
    if (!started) return;
    const state = services.state();
    const pods = podsOnNode(state, services.self.name).filter((pod) => leaseSecondsOf(pod) !== null && !isEnded(pod));
    for (const [uid, holder] of holders) {
      if (pods.some(({ metadata }) => metadata.uid === uid)) continue;
      holders.delete(uid);
      holder.release();
    }
    for (const pod of pods) {
      if (holders.has(pod.metadata.uid) || mobilityOf(state, pod) !== 'movable') continue;
      const holder = createLeaseHolder(services, recorder, pod);
      holders.set(pod.metadata.uid, holder);
      holder.renew();
    }
  }

  return {
    startContainer(pod, start) {
      const startNow = (): void => services.runtime({ call: 'start-container', id: start.id }, start.done);
      if (leaseSecondsOf(pod) === null) return startNow();
      sync();
      const holder = holders.get(pod.metadata.uid);
      if (holder !== undefined) return holder.start(start);
      if (mobilityOf(services.state(), pod) !== 'local') {
        return start.done(refusal('the pod has ended, or one of its claims is not bound'));
      }
      recorder.event(pod, 'Normal', 'NotFenced', 'A local volume ties the pod to this node, so it will not fail over');
      startNow();
    },
    start() {
      started = true;
      sync();
    },
    caughtUp() {
      for (const holder of holders.values()) holder.renew();
      sync();
    },
    changes({ pods }) {
      const changes = pods.get(services.self.name);
      if (changes?.some(({ object }) => holders.size > 0 || leaseSecondsOf(object as Pod) !== null)) sync();
    },
    stop() {
      started = false;
      for (const holder of holders.values()) holder.release();
      holders.clear();
    },
  };
}
