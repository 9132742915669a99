// The serving subsystem: API requests, watches, and the log, exec and proxy streams that clients open.

import type { PeerId } from '../../../cluster/ids.ts';
import type { Finding } from '../../../cluster/objects/records/nodes/node-checks.ts';
import type { ClientsEvent } from '../../../cluster/ports.ts';
import type { Applied } from '../../../cluster/state/types.ts';
import type { PathAgent } from '../../agents/paths/agent.ts';
import { abridged } from '../status/abridged.ts';
import { createApplicationHistory } from '../status/applications/application-history.ts';
import { withFloatingIps } from '../status/network/floating-ip-status.ts';
import { withPathProblems } from '../status/path-problems.ts';
import { withCauses } from '../status/nodes/consequences.ts';
import { withRelayProblems } from '../status/nodes/relay-problems.ts';
import type { Kubelet } from '../../agents/kubelet/kubelet.ts';
import type { Callouts } from '../../core/callouts.ts';
import type { Core } from '../../core/core.ts';
import { senderOf } from '../../core/send.ts';
import type { LeaderFigures } from '../../leader/leader.ts';
import type { Membership } from '../membership/membership.ts';
import type { Replication } from '../replication/replication.ts';
import { createStatusBuilder } from '../status/status-builder.ts';
import type { Additions } from '../status/status-builder.ts';
import type { PeerStatus } from '../status/status.ts';
import { createAdmin } from './admin.ts';
import { createActorQueries } from '../../node-api/actor-queries.ts';
import type { ActorQueries } from '../../node-api/actor-queries.ts';
import { dropStaleAnswers } from './cut-short.ts';
import { createDashboardRoutes } from './dashboard/routes.ts';
import { createUsageCache } from './dashboard/usage.ts';
import { createFlows } from './flows.ts';
import type { Flows } from './flows.ts';
import { kubeletMetricsPage, metricsPage } from './metrics.ts';
import type { MetricsSources } from './metrics.ts';
import { createProxies } from './proxies.ts';
import type { Proxies } from './proxies.ts';
import { createRequestFigures } from './requests.ts';
import { createServing } from './serving.ts';
import type { Serving } from './serving.ts';
import { createLogStreams } from '../../node-api/streams.ts';
import type { LogStreams } from '../../node-api/streams.ts';
import { createUsages } from '../../node-api/usage.ts';
import type { Usages } from '../../node-api/usage.ts';
import { createWatches } from './watches.ts';
import { createKubeletPages } from '../../node-api/kubelet-pages.ts';
import type { KubeletPages } from '../../node-api/kubelet-pages.ts';
import { createRouteQueries } from '../../node-api/route-queries.ts';
import type { RouteQueries } from '../../node-api/route-queries.ts';
import type { ServiceAgent } from '../../agents/service/agent.ts';
import { withWorkers } from './routes/cluster/workers.ts';
import type { WorkerLookup } from './routes/cluster/workers.ts';
import type { PeerServices } from '../../core/services.ts';
import { attempt } from '../../core/supervisor.ts';
import { withGpus } from '../status/nodes/gpu-problems.ts';
import { withHolds } from '../status/nodes/maintenance.ts';
import { withSiteOutages } from '../status/ingress/site-outages.ts';
import { createShortageHold } from '../status/memory/shortage-hold.ts';
import { withSurvival } from '../status/survival.ts';
import { createApplicationReview } from '../status/applications/application-review.ts';

export interface ApiServer {
  readonly logs: Pick<LogStreams, 'message' | 'chunk' | 'ended'>;
  readonly flows: Pick<Flows, 'message' | 'container'>;
  readonly actors: Pick<ActorQueries, 'message'>;
  readonly pages: Pick<KubeletPages, 'message'>;
  readonly usages: Pick<Usages, 'message' | 'find'>;
  readonly routes: RouteQueries;
  readonly proxies: Pick<Proxies, 'event'>;
  client(event: ClientsEvent): void;
  applied(applied: readonly Applied[]): void;
  /** A snapshot replaced the state. */
  replaced(): void;
  /** The state no longer follows the log. */
  logLost(): void;
  disconnected(peer: PeerId): void;
  status(): PeerStatus;
  /** With every problem, however many. */
  fullStatus(): PeerStatus;
  /** See `StatusBuilder`. */
  prepareStatus(read: () => void): void;
}

export interface ApiServerDependencies {
  readonly replication: Replication;
  readonly membership: Pick<Membership, 'list' | 'has' | 'heartbeatAtMs' | 'remove' | 'setRole' | 'obstacle'>;
  readonly kubelet: Pick<Kubelet, 'container' | 'target' | 'usage' | 'figures' | 'page'>;
  readonly callouts: Callouts;
  readonly whenDropped: ServiceAgent['whenDropped'];
  readonly worker?: WorkerLookup;
  readonly paths?: Pick<PathAgent, 'report' | 'families'>;
  readonly runtimeMetrics: MetricsSources['runtime'];
  leaderFigures(): LeaderFigures | null;
  readonly host?: PeerServices['host'];
  readonly liveness?: PeerServices['liveness'];
  phase(): string;
  findings?(): readonly Finding[];
}

export function createApiServer(core: Core, dependencies: ApiServerDependencies): ApiServer {
  const { replication, membership, kubelet, callouts, phase } = dependencies;
  const { commands, reads } = replication;
  const send = senderOf(core);
  const worker: WorkerLookup = (peer) => (membership.has(peer) ? undefined : dependencies.worker?.(peer));
  const lives = (peer: PeerId): boolean =>
    membership.has(peer)
      ? replication.gossip.liveness(peer).status !== 'dead'
      : (worker(peer)?.servedBy ?? null) !== null;
  const ended: Serving['ended'] = (id, code) => serving.ended(id, code);
  const observer = {
    state: () => core.state,
    liveness: dependencies.liveness ?? replication.gossip.liveness,
    isStale: () => phase() !== 'running',
  };
  const history = createApplicationHistory();
  const applications = createApplicationReview(core, history);
  const shortageHold = createShortageHold();
  const additions: Additions = {
    applications: (before) => ({ ...before, problems: [...before.problems, ...applications.problems()] }),
    workers: (before) => withWorkers(before, core, worker, observer.liveness),
    paths: (before) => withPathProblems(before, core.state, dependencies.paths?.report()),
    relays: (before) =>
      withRelayProblems(before, [...(core.ports.network.relayed?.() ?? []), ...replication.witnessLinks.missing()]),
    'floating addresses': (before) => withFloatingIps(before, observer),
    survival: (before) =>
      withSurvival(before, core.state, core.ports.clock.wallMs(), core.config.schedulingPolicy, shortageHold),
    gpus: (before) => withGpus(before, core.state, core.ports.clock.wallMs()),
    sites: (before) => withSiteOutages(before, core.state),
    consequences: (before) => withCauses(before, core.state),
    maintenance: (before) => withHolds(before, core.state, core.ports.clock.wallMs()),
  };
  const { status: fullStatus, prepare: prepareStatus } = createStatusBuilder(
    core,
    () => replication.status(phase()),
    additions,
  );
  const status = (): PeerStatus => abridged(fullStatus());

  const streams = createLogStreams(core, {
    send,
    lives,
    ended,
    container: (logs) => kubelet.container(logs.podUid, logs.container, logs.previous),
  });
  const flows = createFlows(core, { send, lives, ended, target: kubelet.target });
  const usages = createUsages(core, { send, lives, measure: kubelet.usage.measure });
  const pages = createKubeletPages(
    core,
    (path, done) => {
      if (path === '/metrics') done(200, kubeletMetricsPage(core, kubelet.figures(), dependencies.runtimeMetrics()));
      else kubelet.page(path, done);
    },
    lives,
  );
  const proxies = createProxies(core, { ended, began: (id) => serving.began(id) });
  const watches = createWatches(core, { ended, callouts, think: (id) => serving.think(id) });
  const figures = createRequestFigures(core);
  const actors = createActorQueries(core);
  const dashboard = createDashboardRoutes(core, {
    status: fullStatus,
    actors,
    timeline: replication.timeline.entries,
    usage: createUsageCache(core, pages),
    pages,
    measure: usages.find,
    staleness: () => (reads.alone() || replication.progress.isLost() ? { staleMs: replication.ageMs() } : {}),
  });
  const admin = createAdmin(core, {
    host: dependencies.host,
    status: fullStatus,
    callouts,
    measure: usages.find,
    nodePages: pages,
    members: membership.list,
    remove: membership.remove,
    setRole: membership.setRole,
    obstacle: membership.obstacle,
    ageMs: replication.ageMs,
    recover: (members) => replication.log.feed({ type: 'recover', members }),
    unreachable: replication.unreachableVoters,
    fresh: (done) => reads.read((result) => done(result === 'fresh')),
    submit: (ops, done, projectFence) => commands.submit(ops, null, done, undefined, projectFence),
  });
  const serving: Serving = createServing(core, {
    figures,
    callouts,
    proxies,
    commands,
    reads,
    watches,
    streams,
    flows,
    usages,
    pages,
    readiness,
    prepareStatus,
    own: (request, respond) => dashboard(request, respond) || admin(request, respond),
    metrics: () =>
      metricsPage(core, {
        status: fullStatus,
        requests: () => [...figures.families(), ...replication.families()],
        runtime: () => [...dependencies.runtimeMetrics(), ...(dependencies.paths?.families() ?? [])],
        workers: () => ({ kubelet: kubelet.figures(), leader: dependencies.leaderFigures() }),
      }),
    hasLostLog: replication.progress.isLost,
    findings: () => dependencies.findings?.() ?? [],
    beatAtMs: (peer) => (worker(peer)?.servedBy ? core.now() : membership.heartbeatAtMs(peer)),
    isCurrent: () => phase() === 'running' && replication.isCurrent(),
    isolation: () => ({
      // Hearing the leader says nothing about the age of a state that has never caught up.
      sinceMs: phase() === 'running' ? replication.ageMs() : null,
      unreachable: replication.unreachableVoters(),
      hasLeader: replication.hasLeader(),
    }),
  });

  /** A peer that has just lost its leader stays ready for as long as an election may take. */
  function readiness(): { readonly ready: boolean; readonly reason: string } {
    if (phase() !== 'running') return { ready: false, reason: 'the state is not caught up with the cluster' };
    if (!reads.alone()) return { ready: true, reason: '' };
    const voters = replication.unreachableVoters().join(', ');
    return { ready: false, reason: voters === '' ? 'no leader' : `no leader: cannot reach voters ${voters}` };
  }

  return {
    logs: streams,
    actors,
    flows,
    usages,
    routes: createRouteQueries(core, dependencies.whenDropped),
    pages,
    proxies,
    status,
    fullStatus,
    prepareStatus,
    client: serving.event,
    applied(applied) {
      dropStaleAnswers(core);
      const changes = applied.flatMap((each) => each.changes);
      serving.reviewStreams(changes);
      attempt(core, { name: 'status', key: 'history' }, () =>
        history.record(changes, core.state, core.ports.clock.wallMs()),
      );
      applications.stateChanged();
      if (watches.count() > 0) watches.applied(changes);
    },
    replaced() {
      watches.expireAll();
      serving.reviewStreams();
      history.prune(core.state);
    },
    logLost: watches.dismissAll,
    disconnected(peer) {
      flows.disconnected(peer);
      usages.disconnected(peer);
      streams.disconnected(peer);
    },
  };
}
