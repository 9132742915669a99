// A member: a peer whose link is the log and gossip. It serves the API and workers, and runs the leader's actors when
// it leads.

import type { PeerId } from '../../cluster/ids.ts';
import type { DiskRecovery, Ports } from '../../cluster/ports.ts';
import { createCallouts } from '../core/callouts.ts';
import { releaseOf } from '../core/core.ts';
import type { PeerConfig } from '../core/core.ts';
import { recoveredState, storedLevelMismatch } from '../core/restart.ts';
import { asKubelet } from '../core/writer.ts';
import { createLeadership } from '../leader/leadership.ts';
import { toldReason } from '../peer/departures.ts';
import { createPeerBase } from '../peer/peer.ts';
import type { ConnectedPeer, Lifecycle, Peer } from '../peer/peer.ts';
import { createMemberDispatcher, routeStream } from './dispatch.ts';
import { createFounding } from './membership/founding.ts';
import { createMembership } from './membership/membership.ts';
import type { Membership } from './membership/membership.ts';
import { createNotifier } from './notifier/notifier.ts';
import { createCatchUp } from './replication/catch-up.ts';
import { createReplication } from './replication/replication.ts';
import type { Replication } from './replication/replication.ts';
import { memberServices } from './services.ts';
import { createApiServer } from './serving/api-server.ts';
import { createWorkerServer } from './worker-serving/server.ts';
import type { WorkerServer } from './worker-serving/server.ts';
import { refreshGroupings } from '../../cluster/state/grouping.ts';

export { toldReason };

export type { Lifecycle, Peer };

export function createPeer(
  ports: Ports, config: PeerConfig, recovery: DiskRecovery, lifecycle: (event: Lifecycle) => void,
): Peer {
  const base = createPeerBase(ports, config, recovery, recoveredState(recovery, ports.once), lifecycle);
  const { core, phase: phaseNow, advance, stop } = base;

  // Each subsystem calls those created before it directly, and reports to the later ones through hooks.
  const replication: Replication = createReplication(core, recovery, {
    membership: () => membership.listener,
    applied(applied) {
      refreshGroupings(core.state);
      workers.applied(applied);
      api.applied(applied);
      agents.applied(applied);
      leadership.applied(applied);
      agents.reviewReadiness();
      notifier.stateChanged();
    },
    replaced(changes) {
      api.replaced();
      // Only a peer that no longer leads installs a snapshot.
      leadership.lead(null);
      workers.replaced(changes);
      agents.replaced(changes);
      notifier.stateChanged();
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
    node: () => ({ ...readiness(), ...agents.kubelet.free() }),
    failed(message) {
      // A last heartbeat names a failed disk, so that the others can say why this peer is gone.
      health.review();
      if (health.findings().length > 0) {
        for (const { id, voter } of replication.log.describe().members) if (voter) replication.gossip.ask(id);
      }
      stop(message);
    },
  });
  const membership: Membership = createMembership(core, replication, recovery.log.snapshot.members, {
    isMember: () => phaseNow() === 'following' || phaseNow() === 'running',
    clusterId: () => founding.clusterId(),
    admitted() {
      advance('member');
      catchUp.start();
    },
    gone: liveness,
    roleChanged: liveness,
    // It may have drawn clients to itself, and is about to stop.
    outsiderAsked: () => agents.floatingIps.announceAgain(),
    stop,
    stopRefused: base.stopRefused,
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
  const callouts = createCallouts(core);
  const { peer, services, agents, health, runtime, readiness }: ConnectedPeer = base.connect({
    services: memberServices(core, {
      replication, membership, workers, callouts, usage: (wanted, done): void => api.usages.find(wanted, done),
      askRoutes: (peers, question, done): void => api.routes.ask(peers, question, done),
    }),
    forAgents: asKubelet,
    progress: replication.progress,
    obstacle: () => storedLevelMismatch(releaseOf(core), recovery, core.state),
    start,
    event: (event) => dispatch(event),
    beatNow: replication.gossip.beatNow,
    retire: replication.retire,
    stop() {
      membership.joining.stop();
      leadership.lead(null);
    },
    describe: replication.log.describe,
    status: () => api.status(),
    standing: replication.standing,
  });
  const founding = createFounding(core, services);
  const leadership = createLeadership(services, (term) => {
    lifecycle({ type: 'leader', leads: term !== null, term: term ?? replication.term() });
    founding.leads(term);
  });
  const api = createApiServer(core, {
    replication, membership, kubelet: agents.kubelet, callouts, phase: phaseNow, whenDropped: agents.whenDropped,
    runtimeMetrics: runtime.families, paths: agents.paths, leaderFigures: leadership.figures,
    findings: health.findings, worker: workers.get, liveness: services.liveness, host: services.host,
  });
  const notifier = createNotifier(services, {
    status: api.fullStatus, hasLeader: replication.hasLeader, leadingTerm: leadership.term,
    prepareStatus: api.prepareStatus, disk: ports.disk, facts: recovery.facts,
  });
  const catchUp = createCatchUp(core, replication, {
    isolated() {
      lifecycle({ type: 'isolated' });
      if (!core.config.isApiOnly) agents.start();
    },
    caughtUp() {
      advance('caught-up');
      replication.timeline.caughtUp();
      membership.caughtUp();
      membership.joining.stop();
      if (!core.config.isApiOnly) agents.caughtUp();
    },
    durable: () => lifecycle({ type: 'durable' }),
  });
  const dispatch = createMemberDispatcher(core, { replication, catchUp, membership, api, workers, callouts });

  function liveness(peer: PeerId): void {
    workers.memberChanged(peer);
    agents.liveness(peer);
    leadership.liveness(peer);
  }

  function start(): void {
    const isMember = membership.isOnRecord();
    if (isMember) advance('member');
    else if (config.join !== null) lifecycle({ type: 'joining', address: config.join.address });
    else return stop('this peer is not a member of a cluster; use `shoal join`');
    workers.start();
    replication.start();
    notifier.stateChanged();
    if (isMember) catchUp.start();
    // A log that is not caught up may list only members that are gone by now. Joining again gets a current list.
    if (!isMember || !replication.log.isCaughtUp()) membership.joining.start();
  }

  return peer;
}
