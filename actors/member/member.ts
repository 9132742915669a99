// The composition root: one peer out of its ports, its settings and what its disk gave back. The real world
// and the simulator make peers with this same function and differ only in the ports.

import type { PeerId, Term } from '../../cluster/ids.ts';
import type { LogDescription } from '../../cluster/log/log.ts';
import type { DiskRecovery, PeerEvent, Ports } from '../../cluster/ports.ts';
import type { State } from '../../cluster/state/state.ts';
import { createAgents } from '../agents/agents.ts';
import { stoppingReason } from '../agents/floating-ip/election.ts';
import { createHostCalls } from '../agents/host.ts';
import { createRuntimeCalls } from '../agents/runtime.ts';
import type { ShutdownGrace } from '../agents/shutdown.ts';
import { createCallouts } from '../core/callouts.ts';
import { createCore, releaseOf } from '../core/core.ts';
import type { PeerConfig } from '../core/core.ts';
import { incarnationAfter, recoveredState, storedLevelMismatch } from '../core/restart.ts';
import { createDispatcher, routeStream } from './dispatch.ts';
import { createHealth } from '../peer/health/health.ts';
import { createLeadership } from '../leader/leadership.ts';
import { toldReason } from '../peer/departures.ts';
import { createFounding } from './membership/founding.ts';
import { createMembership } from './membership/membership.ts';
import type { Membership } from './membership/membership.ts';
import { createServices } from './services.ts';
import { asKubelet } from '../core/writer.ts';
import { phases } from '../peer/phases.ts';
import { createCatchUp } from './replication/catch-up.ts';
import { createReplication } from './replication/replication.ts';
import type { Replication } from './replication/replication.ts';
import type { PeerStatus } from './status/status.ts';
import { startRoot } from '../core/root.ts';
import { createApiServer } from './serving/api-server.ts';
import { createWorkerServer } from './worker-serving/server.ts';
import type { WorkerServer } from './worker-serving/server.ts';

export { toldReason };

export type Lifecycle =
  | { readonly type: 'joining'; readonly address: string }
  | { readonly type: 'member' }
  /** No leader answers, so it runs its pods from the stored state. */
  | { readonly type: 'isolated' }
  | { readonly type: 'caught-up' }
  /** Its disk knows that it is a member: from now on it starts as one. */
  | { readonly type: 'durable' }
  | { readonly type: 'leader'; readonly leads: boolean; readonly term: Term }
  | { readonly type: 'stopped'; readonly reason: string };

export interface Peer {
  readonly id: PeerId;
  start(): void;
  /** One event of a port; carried through before it returns. */
  deliver(event: PeerEvent): void;
  /** Read only, and only until the next event. */
  state(): State;
  log(): LogDescription;
  status(): PeerStatus;
  /** `recovering`, `joining`, `following`, `running` or `stopped`: what `status` says of it, for less. */
  phase(): string;
  /** A planned stop: has another peer lead first, if this one does. `stopped` tells when it is over. */
  retire(): void;
  /** Like `retire`, for a host that is going down: it stops the pods first. */
  shutDown(grace: ShutdownGrace): void;
  /** Stops the actors and answers nobody any more; containers go on. */
  stop(reason?: string): void;
}

export function createPeer(
  ports: Ports, config: PeerConfig, recovery: DiskRecovery, lifecycle: (event: Lifecycle) => void,
): Peer {
  const { core, timers, deferrals } = createCore(ports, config, recoveredState(recovery, ports.once),
    incarnationAfter(recovery, ports.clock.wallMs()));
  const phase = startRoot(phases, { id: 'peer', clock: timers.actorClock });
  const phaseNow = (): string => String(phase.snapshot().value);
  let stopped = false;

  // Each subsystem calls those created before it directly, and reports to the later ones through hooks.
  const replication: Replication = createReplication(core, recovery, {
    membership: () => membership.listener,
    applied(applied) {
      workers.applied(applied);
      api.applied(applied);
      agents.applied(applied);
      leadership.applied(applied);
      agents.reviewReadiness();
    },
    replaced(changes) {
      api.replaced();
      // Only a peer that no longer leads installs a snapshot.
      leadership.lead(null);
      workers.replaced(changes);
      agents.replaced(changes);
    },
    leading: (term) => leadership.lead(term),
    liveness,
    heartbeat(peer) {
      health.heartbeat(peer);
      workers.memberChanged(peer);
      agents.floatingIps.heartbeat(peer);
      leadership.liveness(peer);
    },
    progress() {
      health.review();
      if (replication.progress.isLost()) api.logLost();
    },
    node() {
      const reason = config.hostProblem?.() ?? null;
      const readiness = reason === null ? health.readiness() : { ready: false, reason };
      return { ...readiness, ...agents.floatingIps.isStopping() && { reason: stoppingReason }, ...agents.kubelet.free() };
    },
    failed: stop,
  });
  const membership: Membership = createMembership(core, replication, recovery.log.snapshot.members, {
    isMember: () => phaseNow() === 'following' || phaseNow() === 'running',
    clusterId: () => founding.clusterId(),
    admitted() {
      advance('member');
      catchUp.start();
    },
    gone: liveness,
    stop,
  });
  const workers: WorkerServer = createWorkerServer(core, {
    members: membership.reachable, isMember: membership.has, liveness: replication.gossip.liveness,
    isCurrent: () => phaseNow() === 'running' && !replication.progress.isLost(),
    knowsLeader: () => replication.log.describe().leader !== null,
    leads: () => replication.log.describe().ready,
    fresh: (done) => replication.reads.read((result) => done(result === 'fresh')),
    submit: (ops, done) => replication.commands.submit(ops, null, done),
  }, {
    liveness: (peer) => core.defer(() => liveness(peer)),
    disconnected: (peer) => api.disconnected(peer),
    message: (from, message) => routeStream(api, from, message),
  });
  core.relay = workers.relay;
  const calls = { runtime: createRuntimeCalls(core), host: createHostCalls(core), callouts: createCallouts(core) };
  const services = createServices(core, timers.actorClock, {
    replication, membership, workers, ...calls, isStale: () => phaseNow() !== 'running',
    usage: (wanted, done): void => api.usages.find(wanted, done),
  });
  const founding = createFounding(core, services);
  const agents = createAgents(asKubelet(services), replication.gossip.beatNow);
  const health = createHealth(core, { replication, agents, runtime: calls.runtime });
  const leadership = createLeadership(services, (term) => {
    lifecycle({ type: 'leader', leads: term !== null, term: term ?? replication.term() });
    founding.leads(term);
  });
  const api = createApiServer(core, {
    replication, membership, kubelet: agents.kubelet, callouts: calls.callouts, phase: phaseNow,
    runtimeMetrics: calls.runtime.families, paths: agents.paths, leaderFigures: leadership.figures,
    findings: health.findings, worker: workers.get, liveness: services.liveness,
  });
  const catchUp = createCatchUp(core, replication, {
    isolated() {
      lifecycle({ type: 'isolated' });
      agents.start();
    },
    caughtUp() {
      advance('caught-up');
      replication.timeline.caughtUp();
      membership.joining.stop();
      agents.caughtUp();
    },
    durable: () => lifecycle({ type: 'durable' }),
  });
  const dispatch = createDispatcher(core, { timers, replication, catchUp, membership, api, agents, health, workers, ...calls });

  function liveness(peer: PeerId): void {
    workers.memberChanged(peer);
    agents.liveness(peer);
    leadership.liveness(peer);
  }

  function advance(type: 'member' | 'caught-up'): void {
    phase.send({ type });
    lifecycle({ type });
  }

  function begin(): void {
    const mismatch = storedLevelMismatch(releaseOf(core), recovery, core.state);
    if (mismatch !== null) return stop(mismatch);
    phase.send({ type: 'durable' });
    const isMember = membership.isOnRecord();
    if (isMember) advance('member');
    else if (config.join !== null) lifecycle({ type: 'joining', address: config.join.address });
    else return stop('this peer is not a member of a cluster; use `shoal join`');
    workers.start();
    replication.start();
    health.start();
    if (isMember) catchUp.start();
    // A log that is not caught up may list only members that are gone by now. Joining again gets a current list.
    if (!isMember || !replication.log.isCaughtUp()) membership.joining.start();
  }

  function stop(reason: string): void {
    if (stopped) return;
    stopped = true;
    deferrals.clear();
    phase.send({ type: 'stop' });
    membership.joining.stop();
    leadership.lead(null);
    agents.stop();
    core.trace('peer', 'workers-stopped', {});
    lifecycle({ type: 'stopped', reason });
  }

  return {
    id: core.self,
    start: () => core.runs.keep(core.incarnation, begin),
    deliver(event) {
      if (stopped) return;
      dispatch(event);
      deferrals.drain();
    },
    state: () => core.state,
    log: replication.log.describe,
    status: api.status,
    phase: phaseNow,
    retire() {
      if (stopped) return;
      agents.floatingIps.handOver(() => agents.announceStop(() => replication.retire(() => stop(toldReason))));
      deferrals.drain();
    },
    shutDown(grace) {
      if (stopped) return;
      agents.floatingIps.handOver(() => agents.shutDown(grace, () => replication.retire(() => stop(toldReason))));
      deferrals.drain();
    },
    stop: (reason = toldReason) => stop(reason),
  };
}
