// The node's side of fenced failover: holds a lease for each pod with the annotation or a replicated volume, and for
// each scheduled run and lone worker, and starts its containers only under that lease. docs/internals/fencing.md has the
// safety argument.
//
// Each lease has a supervisor of its own. A holder that fails is replaced within a second, and its pod keeps running.

import { fencingLimits } from '../../../cluster/limits/fencing.ts';
import type { LeaseTerms } from '../../../cluster/objects/records/nodes/fencing.ts';
import { isEnded } from '../../../cluster/objects/kinds/pod-state.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { leaseTermsOf } from '../../../cluster/state/nodes/fencing.ts';
import { mobilityOf } from '../../../cluster/state/mobility.ts';
import { podsOnNode } from '../../../cluster/state/query.ts';
import { timingsOf } from '../../../cluster/state/nodes/timings.ts';
import type { Unit } from '../../core/failures.ts';
import type { Recorder } from '../../core/recorder.ts';
import type { PeerServices } from '../../core/services.ts';
import { contain, supervise } from '../../core/supervisor.ts';
import type { Supervised } from '../../core/supervisor.ts';
import type { Agent } from '../agent.ts';
import { createLeaseHolder, refusal } from './holder.ts';
import type { ContainerStart, Guarding, LeaseHolder } from './holder.ts';
import { stoppedPeerCause } from './lapse.ts';

export interface KubeletFencing {
  /** The kubelet starts every container through this. It only delays those of fenced pods. */
  startContainer(pod: Pod, start: ContainerStart): void;
  /** Why the watchdog killed this container, for its status. Null if it didn't. */
  fenceCause(pod: Pod, container: string): string | null;
}

export interface FencingAgent extends Agent, Pick<KubeletFencing, 'startContainer'> {
  /** Lengthens the leases of lone workers and replicated volumes. Calls `done` when they commit, or take too long. */
  prepareRestart(done: () => void): void;
}

type Holder = LeaseHolder & { stop(): void };

/** The terms stay the same for a run of the peer, because the watchdog's deadline rests on them. */
type Lease = Guarding & { readonly terms: LeaseTerms };

/** By peer, and then by pod uid. It mirrors the watchdog, and so outlasts an agent that fails. */
const leasesOfPeers = new WeakMap<PeerServices['self'], Map<string, Lease>>();

/**
 * Why the watchdog killed a container, or null if it didn't. Works even while the fencing agent is down, so that the
 * kill is never mistaken for a crash.
 */
export function fenceCause(services: PeerServices, pod: Pod, container: string): string | null {
  if (services.host?.ports.watchdog?.hasKilled?.(container) !== true) return null;
  const cause = leasesOfPeers.get(services.self)?.get(pod.metadata.uid)?.lapseCause?.();
  return `its lease expired because ${cause ?? stoppedPeerCause(services.self.name)}`;
}

export function createFencingAgent(services: PeerServices, recorder: Recorder): FencingAgent {
  /** By pod uid. */
  const holders = new Map<string, Supervised<Holder>>();
  const leases = leasesOfPeers.get(services.self) ?? new Map<string, Lease>();
  leasesOfPeers.set(services.self, leases);
  let started = false;
  /** Set once the peer prepares a restart. `pending` has the pods whose leases are still short. */
  let restart: { readonly seconds: number; readonly pending: Set<string>; readonly done: () => void } | null = null;

  /** Undefined if the pod's objects make it throw. The pod's next start looks at them again. */
  function fencingOf(pod: Pod): LeaseTerms | 'none' | 'local' | 'unbound' | undefined {
    try {
      const terms = leaseTermsOf(services.state(), pod, services.electionTimeoutMs);
      if (terms === null) return 'none';
      const mobility = mobilityOf(services.state(), pod);
      if (mobility === 'movable') return terms;
      return mobility === 'local' ? 'local' : 'unbound';
    } catch (error) {
      contain(services, unitOf(pod), error);
      return undefined;
    }
  }

  function sync(): void {
    if (!started) return;
    const pods = podsOnNode(services.state(), services.self.name).filter((pod) => !isEnded(pod));
    for (const uid of leases.keys()) {
      if (pods.some(({ metadata }) => metadata.uid === uid)) continue;
      const holder = holders.get(uid);
      leases.delete(uid);
      holders.delete(uid);
      holder?.stop();
      prolonged(uid);
    }
    for (const pod of pods) {
      const { uid } = pod.metadata;
      const terms = holders.has(uid) ? undefined : (leases.get(uid)?.terms ?? fencingOf(pod));
      if (typeof terms !== 'object') continue;
      const lease = leases.get(uid) ?? { terms, isAdopted: false, restartSeconds: null };
      leases.set(uid, lease);
      holders.set(uid, hold(pod, lease));
    }
  }

  function hold(pod: Pod, lease: Lease): Supervised<Holder> {
    return supervise<Holder>(services, unitOf(pod), {
      isUrgent: true,
      create(own) {
        // The kubelet must hear how a start has ended, even if the holder is gone by then.
        const runtime: PeerServices['runtime'] = (call, done) =>
          (call.call === 'start-container' ? services : own).runtime(call, done);
        const holder = createLeaseHolder({ ...own, runtime }, recorder, pod, lease.terms, lease);
        holder.renew();
        return { ...holder, stop: holder.release };
      },
      restarted: () => prolong(pod.metadata.uid),
    });
  }

  function prolong(uid: string): void {
    const holder = holders.get(uid);
    if (restart === null || holder === undefined) return;
    const { seconds } = restart;
    // A holder that has failed also calls back, and its successor tries again.
    holder.call((it) => it.prolong(seconds, () => holder.isDown() || prolonged(uid)));
  }

  function prolonged(uid: string): void {
    if (restart?.pending.delete(uid) === true && restart.pending.size === 0 && started) restart.done();
  }

  return {
    startContainer(pod, start) {
      const startNow = (): void => services.runtime({ call: 'start-container', id: start.id }, start.done);
      const fencing = fencingOf(pod);
      if (fencing === 'none') return startNow();
      sync();
      const holder = holders.get(pod.metadata.uid);
      if (holder !== undefined) {
        const restarting = refusal("its lease's holder is restarting");
        return holder.ask((it, done) => it.start({ ...start, done }), start.done, restarting);
      }
      if (fencing === undefined) return start.done(refusal("an internal error occurred; see the peer's log"));
      if (fencing !== 'local') return start.done(refusal('the pod has ended, or one of its claims is not bound'));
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
      if (restart !== null) return;
      if (holders.size === 0 || services.isStale?.() === true) return done();
      const seconds = Math.min(fencingLimits.restartLeaseSeconds, timingsOf(services.state()).restartGraceSeconds);
      const pending = new Set(holders.keys());
      restart = { seconds, pending, done };
      services.clock.setTimeout(() => pending.forEach(prolonged), fencingLimits.restartLeaseWaitMs);
      for (const uid of holders.keys()) prolong(uid);
    },
    start() {
      started = true;
      sync();
    },
    caughtUp() {
      for (const holder of holders.values()) holder.call((it) => it.renew());
      sync();
    },
    changes({ pods }) {
      const changes = pods.get(services.self.name);
      if (changes?.some(({ object }) => holders.size > 0 || fencingOf(object as Pod) !== 'none')) sync();
    },
    stop() {
      started = false;
      for (const holder of holders.values()) holder.stop();
      holders.clear();
    },
  };
}

function unitOf(pod: Pod): Unit {
  return { name: 'agents/fencing', key: `${pod.metadata.namespace}/${pod.metadata.name}`, object: () => pod };
}
