// The node's side of fenced failover: holds a lease for each pod with the annotation or a replicated volume, and
// starts its containers only under that lease. docs/fencing.md has the safety argument.

import { fencingLimits } from '../../../cluster/limits/fencing.ts';
import type { LeaseTerms } from '../../../cluster/objects/fencing.ts';
import { isEnded } from '../../../cluster/objects/pod-state.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { leaseTermsOf } from '../../../cluster/state/fencing.ts';
import { mobilityOf } from '../../../cluster/state/mobility.ts';
import { podsOnNode } from '../../../cluster/state/query.ts';
import { timingsOf } from '../../../cluster/state/timings.ts';
import type { Recorder } from '../../core/recorder.ts';
import type { PeerServices } from '../../core/services.ts';
import type { Agent } from '../agent.ts';
import { createLeaseHolder, refusal } from './holder.ts';
import type { ContainerStart, LeaseHolder } from './holder.ts';

export interface FencingAgent extends Agent {
  /** The kubelet starts every container through this. It only delays those of fenced pods. */
  startContainer(pod: Pod, start: ContainerStart): void;
  /** Lengthens the leases of pods with replicated volumes. Calls `done` when they are committed, or take too long. */
  prepareRestart(done: () => void): void;
}

export function createFencingAgent(services: PeerServices, recorder: Recorder): FencingAgent {
  /** By pod uid. */
  const holders = new Map<string, LeaseHolder>();
  let started = false;
  let restartTimer: unknown = null;

  const termsOf = (pod: Pod): LeaseTerms | null => leaseTermsOf(services.state(), pod, services.electionTimeoutMs);

  function sync(): void {
    if (!started) return;
    const state = services.state();
    const pods = podsOnNode(state, services.self.name).filter((pod) => !isEnded(pod));
    for (const [uid, holder] of holders) {
      if (pods.some(({ metadata }) => metadata.uid === uid)) continue;
      holders.delete(uid);
      holder.release();
    }
    for (const pod of pods) {
      const terms = holders.has(pod.metadata.uid) ? null : termsOf(pod);
      if (terms === null || mobilityOf(state, pod) !== 'movable') continue;
      const holder = createLeaseHolder(services, recorder, pod, terms);
      holders.set(pod.metadata.uid, holder);
      holder.renew();
    }
  }

  return {
    startContainer(pod, start) {
      const startNow = (): void => services.runtime({ call: 'start-container', id: start.id }, start.done);
      if (termsOf(pod) === null) return startNow();
      sync();
      const holder = holders.get(pod.metadata.uid);
      if (holder !== undefined) return holder.start(start);
      if (mobilityOf(services.state(), pod) !== 'local') {
        return start.done(refusal('the pod has ended, or one of its claims is not bound'));
      }
      recorder.event(
        pod,
        'Normal',
        'NotFenced',
        'A local volume ties the pod to this node, so it will not fail over; ' +
          '`shoal volume move` moves a claim to the class replicated',
      );
      startNow();
    },
    prepareRestart(done) {
      if (restartTimer !== null) return;
      const seconds = Math.min(fencingLimits.restartLeaseSeconds, timingsOf(services.state()).restartGraceSeconds);
      let pending = holders.size;
      if (pending === 0 || services.isStale?.() === true) return done();
      restartTimer = services.clock.setTimeout(() => {
        if (pending <= 0) return;
        pending = 0;
        done();
      }, fencingLimits.restartLeaseWaitMs);
      for (const holder of holders.values()) {
        holder.prolong(seconds, () => {
          pending -= 1;
          if (pending === 0 && started) done();
        });
      }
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
      if (changes?.some(({ object }) => holders.size > 0 || termsOf(object as Pod) !== null)) sync();
    },
    stop() {
      started = false;
      if (restartTimer !== null) services.clock.clearTimeout(restartTimer);
      for (const holder of holders.values()) holder.release();
      holders.clear();
    },
  };
}
