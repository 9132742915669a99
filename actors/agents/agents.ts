// Creates a peer's agents and passes each event to all of them.

import type { PeerId } from '../../cluster/ids.ts';
import type { Finding } from '../../cluster/objects/node-checks.ts';
import type { HostEvent } from '../../cluster/ports/host.ts';
import { concernsOf, nobody } from '../../cluster/state/concerns.ts';
import type { Applied, Change } from '../../cluster/state/types.ts';
import { createRecorder } from '../core/recorder.ts';
import type { PeerServices } from '../core/services.ts';
import type { Agent } from './agent.ts';
import { createFloatingIpAgent } from './floating-ip/agent.ts';
import type { FloatingIpAgent } from './floating-ip/agent.ts';
import { createKubelet } from './kubelet/kubelet.ts';
import type { Kubelet } from './kubelet/kubelet.ts';
import { agentFactories } from './list.ts';
import { createPathAgent } from './paths/agent.ts';
import type { PathAgent } from './paths/agent.ts';
import { createRestartNotice } from './restart-notice.ts';
import { shutDownPods } from './shutdown.ts';
import type { ShutdownGrace } from './shutdown.ts';
import { createFencingAgent } from './fencing/agent.ts';

export interface Agents {
  /** The rest of the peer queries it for readiness, logs, exec and usage. */
  readonly kubelet: Kubelet;
  readonly paths: Pick<PathAgent, 'report' | 'families'>;
  readonly floatingIps: Pick<FloatingIpAgent, 'heartbeat' | 'isStopping' | 'handOver'>;
  start(): void;
  /** Starts the agents, or tells them that the state they started on is now current. */
  caughtUp(): void;
  applied(applied: readonly Pick<Applied, 'changes' | 'concerns'>[]): void;
  /** A snapshot replaced the state; `changes` lead from the old state to the new one. */
  replaced(changes: readonly Change[]): void;
  liveness(peer: PeerId): void;
  event(event: HostEvent): void;
  /** Call after anything that may have changed whether this node can run pods. */
  reviewReadiness(): void;
  findings(): readonly Finding[];
  /** Tells the cluster that this node is about to stop and will be back. */
  announceStop(done: () => void): void;
  /** Stops the pods. It announces no restart, so that replicas are replaced without delay. */
  shutDown(grace: ShutdownGrace, done: () => void): void;
  stop(): void;
}

/** `readinessChanged` lets the peer tell the leader without waiting for the next heartbeat. */
export function createAgents(services: PeerServices, readinessChanged: () => void): Agents {
  const recorder = createRecorder(services, 'kubelet', services.self.name);
  const fencing = createFencingAgent(services, recorder);
  const kubelet = createKubelet(services, recorder, fencing);
  const notice = createRestartNotice(services);
  const paths = createPathAgent(services, () => agents.forEach((agent) => agent.reachability?.()));
  const floatingIps = createFloatingIpAgent(services, recorder, readinessChanged);
  const others = agentFactories.flatMap((create) => create(services, paths) ?? []);
  const agents: readonly Agent[] = [kubelet, notice, fencing, paths, ...others, floatingIps];
  let started = false;
  let wasReady: boolean | null = null;

  function reviewReadiness(): void {
    const { ready } = kubelet.ready();
    if (!started || ready === wasReady) return;
    wasReady = ready;
    if (ready) notice.ready();
    readinessChanged();
  }

  function start(): void {
    if (started) return;
    started = true;
    for (const agent of agents) agent.start?.();
    reviewReadiness();
  }

  return {
    kubelet,
    paths,
    floatingIps,
    reviewReadiness,
    start,
    findings: () => agents.flatMap((agent) => agent.finding?.() ?? []),
    announceStop: (done) => fencing.prepareRestart(() => notice.announce(done)),
    shutDown(grace, done) {
      const pods = kubelet.beginShutdown();
      reviewReadiness();
      shutDownPods(services, pods, grace, done);
    },
    caughtUp() {
      if (!started) return start();
      for (const agent of agents) agent.caughtUp?.();
      reviewReadiness();
    },
    applied(applied) {
      for (const { concerns, changes } of applied) {
        if (concerns === nobody) continue;
        for (const agent of agents) agent.changes?.(concerns, changes);
      }
    },
    replaced(changes) {
      const concerns = concernsOf(changes);
      for (const agent of agents) {
        if (agent.reset === undefined) agent.changes?.(concerns, changes);
        else agent.reset();
      }
    },
    liveness(peer) {
      for (const agent of agents) agent.liveness?.(peer);
    },
    event({ port, event }) {
      for (const agent of agents) {
        const handle = agent.on?.[port] as ((event: HostEvent['event']) => void) | undefined;
        handle?.(event);
      }
    },
    stop() {
      for (const agent of agents) agent.stop?.();
    },
  };
}
