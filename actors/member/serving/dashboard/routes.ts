// Serves /shoal/v1/dashboard/. Each answer holds only what the user's roles let them read, and comes from local
// state, so that it needs no quorum.

import { parseQuery } from '../../../../cluster/api/model/query.ts';
import { objectKey, resourceName } from '../../../../cluster/ids.ts';
import type { ResourceName } from '../../../../cluster/ids.ts';
import { dashboardLimits } from '../../../../cluster/limits/dashboard.ts';
import { ingresses } from '../../../../cluster/objects/network/ingress.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import type { Overview, ProblemView, TimelineEntry, UsageView } from '../../../../cluster/protocol/dashboard.ts';
import type { ApiRequest, ApiResponse, UserInfo } from '../../../../cluster/protocol/request.ts';
import {
  failure,
  isProblem,
  methodNotAllowed,
  noSuchPath,
  problemResponse,
} from '../../../../cluster/protocol/status.ts';
import type { Problem } from '../../../../cluster/protocol/status.ts';
import { gpuNodesIn } from '../../../../cluster/state/nodes/gpu-nodes.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import type { Core } from '../../../core/core.ts';
import { attempt } from '../../../core/supervisor.ts';
import { abridged } from '../../status/abridged.ts';
import { nodeOf } from '../../status/nodes/member-nodes.ts';
import type { MemberStatus, PeerStatus, WorkerStatus } from '../../status/status.ts';
import type { ActorQueries } from '../../../node-api/actor-queries.ts';
import type { Usages } from '../../../node-api/usage.ts';
import { serveMemory } from '../routes/projects/memory.ts';
import { listGpus } from '../routes/cluster/gpu-routes.ts';
import { homeOf, statusFor } from '../routes/cluster/observers.ts';
import { findRoute } from '../routes/route.ts';
import { nodesOf, serversOf } from './nodes.ts';
import { projectsOf, releaseEntries } from './projects.ts';
import { dashboardPrefix, dashboardRoutes, refusalByRoles } from './route-table.ts';
import type { DashboardViews } from './route-table.ts';
import type { UsageCache } from './usage.ts';
import { workloadsOf } from './workloads.ts';
import type { MayList } from './workloads.ts';
import { storage } from '../../../../cluster/objects/kinds/storage.ts';
import { isPeriod, nodeScope } from '../../../../cluster/protocol/usage-history.ts';
import { namespaceUidOf, projectRunsOf } from '../../../../cluster/state/projects/project-runs.ts';
import type { KubeletPages } from '../../../node-api/kubelet-pages.ts';
import { gatherHistory, isOutage } from './history.ts';
import type { HistoryQuery } from './history.ts';

export interface DashboardSources {
  /** With every problem. */
  status(): PeerStatus;
  timeline(): readonly TimelineEntry[];
  readonly actors: Pick<ActorQueries, 'ask'>;
  readonly usage?: UsageCache;
  readonly pages?: Pick<KubeletPages, 'get'>;
  readonly measure?: Usages['find'];
  staleness?(): Pick<Overview, 'staleMs'>;
}

type Respond = (response: ApiResponse) => void;

/** The ids of a pod's actors start with KIND/NAMESPACE/NAME/. */
const podActorKinds = ['pod', 'container', 'volumes', 'resize', 'lease'];

/** Returns a handler that says whether the request was for the dashboard. */
export function createDashboardRoutes(
  core: Core,
  sources: DashboardSources,
): (request: ApiRequest, respond: Respond) => boolean {
  function route(request: ApiRequest, respond: Respond): void {
    const { method, query: text, user } = request;
    if (method !== 'GET') return respond(problemResponse(methodNotAllowed()));
    const query = parseQuery(text);
    if (isProblem(query)) return respond(problemResponse(query));
    const { namespace = '', name = '', kind = '', revision = '', period = 'day' } = Object.fromEntries(query);
    if (namespace.includes('/') || name.includes('/')) {
      return respond(failure(400, 'BadRequest', 'a namespace or name may not contain "/"'));
    }
    const found = findRoute(dashboardRoutes, request);
    if (found === null) return respond(problemResponse(noSuchPath()));
    const params = { namespace, name };
    const refusal = found.route.callers.refusalOf({ state: core.state, request, params, body: {} });
    if (refusal !== null) return respond(refusal);
    const send = (value: unknown): void => respond(json(JSON.stringify(value)));
    found.route.handle({
      ...params,
      kind,
      revision,
      period,
      user,
      state: core.state,
      nowMs: core.ports.clock.wallMs(),
      views,
      mayList: mayListFor(user),
      send,
      respond,
    });
  }

  const views: DashboardViews = {
    overview,
    usage,
    memory,
    gpus,
    projectHistory,
    nodeHistory,
    podActors,
    nodeLifecycle,
    leaderActors,
    actorsOn,
  };

  function refused(user: UserInfo, verb: string, of: ResourceName, namespace: string, name = ''): Problem | null {
    return refusalByRoles(core.state, user, verb, of, { namespace, name });
  }

  /** Returns a permission check that caches its decisions, so use it for one request only. */
  function mayListFor(user: UserInfo): MayList {
    const decisions = new Map<string, boolean>();
    return (resource, within) => {
      const key = `${resource} ${within}`;
      if (!decisions.has(key)) decisions.set(key, refused(user, 'list', resource, within) === null);
      return decisions.get(key) === true;
    };
  }

  function memory(namespace: string, respond: Respond): void {
    if (namespace === '') return respond(failure(400, 'BadRequest', 'name a namespace'));
    if (sources.measure === undefined) return respond(unavailable('this peer measures no use'));
    serveMemory(
      core,
      { measure: sources.measure, nodePages: sources.pages },
      { namespace, wantsShortages: false },
      (answer) => respond(json(JSON.stringify(answer))),
    );
  }

  function gpus(name: string, mayList: MayList, send: (value: unknown) => void): void {
    const nodes = gpuNodesIn(core.state).filter(({ metadata }) => name === '' || metadata.name === name);
    const sees = (namespace: string): boolean => mayList(resources.pods, namespace);
    listGpus(core, sources.pages, nodes, sees, (found) => send(found));
  }

  function overview(user: UserInfo, namespace: string, knownRevision: string): Overview {
    const { state } = core;
    const status = statusFor(state, user, sources.status());
    const {
      name: peer,
      quorum,
      term,
      survives,
      members,
      workers,
      backups = [],
      transfers = [],
      floatingIPs = [],
      certificates = [],
      domains = [],
    } = status;
    const { problems } = abridged(status);
    const mayList = mayListFor(user);
    const mayListAt = (resource: ResourceName, qualified: string | null): boolean =>
      !qualified || mayList(resource, qualified.split('/')[0] ?? '');
    const cluster = !mayList(resources.nodes, '')
      ? null
      : {
          term,
          survives,
          survival: status.survival,
          nodes: nodesOf(state, members, workers, core.failures),
          problems: problems.map(({ message }) => message),
          problemIds: problems.map(({ reason, subject, causedBy }) => ({ reason, subject, causedBy })),
          backups,
          transfers,
          addresses: floatingIPs.filter(({ service }) => mayListAt(resources.services, service)),
          certificates: certificates.filter(({ secret }) => mayListAt(ingresses, secret)),
          domains,
          timeline: timelineFor(mayList),
        };
    return {
      peer,
      quorum,
      cluster,
      ...sources.staleness?.(),
      user: user.name,
      nowMs: core.ports.clock.wallMs(),
      servers: attempt(core, { name: 'dashboard', key: 'servers' }, () => serversOf(state, members)) ?? [],
      projects: projectsOf(state, namespace, domains, mayList),
      problems: namespacedProblems(status, namespace, mayList),
      revision: state.revision,
      workloads:
        knownRevision === String(state.revision) ? null : workloadsOf(state, namespace, mayList, core.failures),
    };
  }

  /** The peer's own entries keep their order, even if its clock has stepped back between them. */
  function timelineFor(mayList: MayList): TimelineEntry[] {
    const namespaces = list(core.state, resources.namespaces).map(({ metadata }) => metadata.name);
    const releases = releaseEntries(core.state, namespaces, mayList);
    const own = sources.timeline().flatMap((entry) => {
      const later = releases.findIndex(({ atMs }) => atMs > entry.atMs);
      return [...releases.splice(0, later < 0 ? releases.length : later), entry];
    });
    return [...own, ...releases];
  }

  /** Of the pod `namespace/name`; of the node `name` and its pods; or of all nodes. It takes the rights of `kubectl top`. */
  function usage(user: UserInfo, namespace: string, name: string): UsageView {
    const read = sources.usage ?? ((): [] => []);
    const may = (verb: string, of: string, within: string, named = ''): boolean =>
      refused(user, verb, resourceName(`metrics.k8s.io/${of}`), within, named) === null;
    if (namespace !== '') {
      const node = get<Pod>(core.state, objectKey(resources.pods, namespace, name))?.spec.nodeName;
      const readings = node && may('get', 'pods', namespace, name) ? read([node]) : [];
      return {
        nodes: [],
        pods: readings.flatMap(({ pods }) => pods).filter((pod) => pod.namespace === namespace && pod.name === name),
      };
    }
    if (!may('list', 'nodes', '')) return { nodes: [], pods: [] };
    const readings = read(
      peers()
        .map((peer) => peer.name)
        .filter((each) => name === '' || each === name),
    );
    return {
      nodes: readings.map(({ node }) => node),
      pods: name === '' ? [] : readings.flatMap(({ pods }) => pods).filter((pod) => may('list', 'pods', pod.namespace)),
    };
  }

  function projectHistory(namespace: string, period: string, mayList: MayList, respond: Respond): void {
    const { state } = core;
    const scope = namespaceUidOf(state, namespace);
    if (scope === undefined) return respond(failure(404, 'NotFound', `namespaces "${namespace}" not found`));
    const servers = peers().flatMap((peer) => ('witness' in peer && peer.witness ? [] : peer.name));
    const hosts = projectRunsOf(state, namespace)?.nodes.map(({ name }) => name) ?? [];
    const nodes = [...new Set([...hosts, ...servers])];
    const outages = mayList(resources.nodes, '') ? sources.timeline().filter(isOutage) : [];
    const marks = [...releaseEntries(state, [namespace], mayList), ...outages];
    const maySee = (series: string): boolean => !series.startsWith('volume/') || mayList(storage.claims, namespace);
    history({ scope, nodes, marks, maySee }, period, respond);
  }

  function nodeHistory(name: string, period: string, respond: Respond): void {
    if (nodeOf(core.state, name) === null) return respond(failure(404, 'NotFound', `nodes "${name}" not found`));
    const marks = sources.timeline().filter((entry) => isOutage(entry) && [name, ''].includes(entry.node));
    history({ scope: nodeScope, nodes: [name], marks, maySee: () => true }, period, respond);
  }

  function history(query: Omit<HistoryQuery, 'period' | 'nowWallMs'>, period: string, respond: Respond): void {
    if (!isPeriod(period)) return respond(failure(400, 'BadRequest', 'the period must be hours, day or week'));
    if (sources.pages === undefined) return respond(unavailable('this peer measures no use'));
    gatherHistory(sources.pages, { ...query, period, nowWallMs: core.ports.clock.wallMs() }, (answer) =>
      respond(json(JSON.stringify(answer))),
    );
  }

  function peers(): readonly (MemberStatus | WorkerStatus)[] {
    const { members, workers = [] } = sources.status();
    return [...members, ...workers];
  }

  function podActors(namespace: string, name: string, respond: Respond): void {
    const pod = get<Pod>(core.state, objectKey(resources.pods, namespace, name));
    if (pod === null) return respond(failure(404, 'NotFound', `pods "${name}" not found`));
    if (!pod.spec.nodeName) return respond(failure(404, 'NotFound', 'the pod has no actor until it is scheduled'));
    actorsOn(
      pod.spec.nodeName,
      podActorKinds.map((kind) => `${kind}/${namespace}/${name}/`),
      respond,
    );
  }

  function nodeLifecycle(name: string, respond: Respond): void {
    if (nodeOf(core.state, name) === null) respond(failure(404, 'NotFound', `nodes "${name}" not found`));
    else leaderActors([`nodes/${name}`], respond);
  }

  function leaderActors(selectors: readonly string[], respond: Respond): void {
    const leader = sources.status().members.find((member) => member.leader);
    if (leader === undefined)
      respond(unavailable('there is no leader, so the scheduler and controllers are not running'));
    else actorsOn(leader.name, selectors, respond);
  }

  function actorsOn(node: string, selectors: readonly string[], respond: Respond): void {
    const member = peers().find(({ name }) => name === node);
    if (member === undefined) return respond(failure(404, 'NotFound', `node "${node}" has no peer`));
    if (member.liveness === 'dead') return respond(unavailable(`node "${node}" is unreachable`));
    sources.actors.ask(member.id, selectors, (report) =>
      respond(report !== null ? json(report) : unavailable(`node "${node}" did not answer; it may be down or busy`)),
    );
  }

  return (request, respond) => {
    if (!request.path.startsWith(dashboardPrefix)) return false;
    route(request, respond);
    return true;
  };
}

/** `status` has only what the user may see. `within` is a namespace, or empty for all. */
function namespacedProblems({ problems }: PeerStatus, within: string, mayList: MayList): ProblemView[] {
  return problems
    .map((problem) => {
      const { reason, subject, message, causedBy, culprit } = problem;
      return { reason, subject, message, causedBy, culprit, namespace: homeOf(problem) };
    })
    .filter(({ namespace }) => namespace !== '' && (within === '' || namespace === within))
    .filter(({ subject, namespace }) => !subject.startsWith('claim/') || mayList(storage.claims, namespace))
    .slice(0, dashboardLimits.objectsMax);
}

const unavailable = (message: string): ApiResponse => failure(503, 'ServiceUnavailable', message);

const json = (body: string): ApiResponse => ({
  status: 200,
  headers: { 'content-type': 'application/json', 'cache-control': 'no-store' },
  body,
});
