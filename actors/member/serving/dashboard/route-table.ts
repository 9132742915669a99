// The dashboard's rows in the table of routes. Their parameters come from the query, not from the path.

import { authorize } from '../../../../cluster/api/access/authorize.ts';
import { forbid } from '../../../../cluster/api/access/forbid.ts';
import { imageList } from '../../../../cluster/api/verbs/image-summaries.ts';
import { resourceName } from '../../../../cluster/ids.ts';
import type { ResourceName } from '../../../../cluster/ids.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { Overview, UsageView } from '../../../../cluster/protocol/dashboard.ts';
import type { ApiResponse, UserInfo } from '../../../../cluster/protocol/request.ts';
import { problemResponse } from '../../../../cluster/protocol/status.ts';
import type { Problem } from '../../../../cluster/protocol/status.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Callers, Route, RouteParams } from '../routes/route.ts';
import { eventsOf } from './events.ts';
import { projectDetails, projectSettings } from './projects.ts';
import type { MayList } from './workloads.ts';

export const dashboardPrefix = '/shoal/v1/dashboard/';

type Respond = (response: ApiResponse) => void;

/** The answers that need more than the state. */
export interface DashboardViews {
  overview(user: UserInfo, namespace: string, knownRevision: string): Overview;
  usage(user: UserInfo, namespace: string, name: string): UsageView;
  memory(namespace: string, respond: Respond): void;
  gpus(name: string, mayList: MayList, send: (value: unknown) => void): void;
  projectHistory(namespace: string, period: string, mayList: MayList, respond: Respond): void;
  nodeHistory(name: string, period: string, respond: Respond): void;
  podActors(namespace: string, name: string, respond: Respond): void;
  nodeLifecycle(name: string, respond: Respond): void;
  leaderActors(selectors: readonly string[], respond: Respond): void;
  actorsOn(node: string, selectors: readonly string[], respond: Respond): void;
}

interface DashboardCall extends RouteParams {
  readonly kind: string;
  readonly revision: string;
  readonly period: string;
  readonly user: UserInfo;
  readonly state: State;
  /** By the wall clock. */
  readonly nowMs: number;
  readonly views: DashboardViews;
  readonly mayList: MayList;
  /** Responds with this value as JSON. */
  send(value: unknown): void;
  readonly respond: Respond;
}

/** The actors of a node whose ids name no object. */
const nodeAgents = [
  'peer',
  'kubelet',
  'service-routes',
  'pod-network',
  'eviction/',
  'floating-ips',
  'floating-ips/',
  'link',
  'link/',
];

/** Their ids name volumes and tasks, which may be of any project. */
const storageAgents = ['volume-tasks/', 'replicated-volumes/'];

const everyUser: Callers = {
  description: 'Every user. The answer holds only what their roles cover',
  refusalOf: () => null,
};

export const dashboardRoutes: readonly Route<DashboardCall>[] = [
  {
    method: 'GET',
    path: `${dashboardPrefix}overview`,
    callers: everyUser,
    summary: 'Summarises the cluster, and the workloads of `?namespace`.',
    readsStatus: true,
    handle: ({ views, user, namespace, revision, send }) => send(views.overview(user, namespace, revision)),
  },
  {
    method: 'GET',
    path: `${dashboardPrefix}project`,
    callers: whoMay('list', resources.pods, 'namespaced'),
    summary: 'Describes the project in `?namespace`.',
    handle: ({ state, namespace, mayList, nowMs, send }) =>
      send({ ...projectDetails(state, namespace, mayList), ...projectSettings(state, namespace, mayList, nowMs) }),
  },
  {
    method: 'GET',
    path: `${dashboardPrefix}memory`,
    callers: whoMay('list', resources.pods, 'namespaced'),
    summary: 'Lists the memory use of the workloads in `?namespace`.',
    handle: ({ views, namespace, respond }) => views.memory(namespace, respond),
  },
  {
    method: 'GET',
    path: `${dashboardPrefix}gpus`,
    callers: whoMay('list', resources.nodes, 'cluster'),
    summary: 'Lists the GPUs of all nodes, or of the node `?name`, with their use.',
    handle: ({ views, name, mayList, send }) => views.gpus(name, mayList, send),
  },
  {
    method: 'GET',
    path: `${dashboardPrefix}events`,
    callers: whoMay('list', resources.events, 'namespaced'),
    summary: 'Lists the events of `?namespace`, or of its object `?kind` and `?name`.',
    handle: ({ state, namespace, kind, name, send }) => send(eventsOf(state, namespace, kind, name)),
  },
  {
    method: 'GET',
    path: `${dashboardPrefix}images`,
    callers: whoMay('list', resourceName('images.shoal.dev/images'), 'cluster'),
    summary: 'Lists the pushed images.',
    handle: ({ state, send }) => send(imageList(state)),
  },
  {
    method: 'GET',
    path: `${dashboardPrefix}usage`,
    callers: everyUser,
    summary: 'Returns the recent CPU and memory use of the nodes, or of one node or pod.',
    readsStatus: true,
    handle: ({ views, user, namespace, name, send }) => send(views.usage(user, namespace, name)),
  },
  {
    method: 'GET',
    path: `${dashboardPrefix}history`,
    callers: whoMay('list', resources.pods, 'namespaced'),
    summary: 'Returns the use of the project in `?namespace` over the `?period`: `hours`, `day` or `week`.',
    readsStatus: true,
    handle: ({ views, namespace, period, mayList, respond }) =>
      views.projectHistory(namespace, period, mayList, respond),
  },
  {
    method: 'GET',
    path: `${dashboardPrefix}node-history`,
    callers: whoMay('get', resources.nodes, 'cluster'),
    summary: 'Returns the use of the node `?name` over the `?period`.',
    handle: ({ views, name, period, respond }) => views.nodeHistory(name, period, respond),
  },
  {
    method: 'GET',
    path: `${dashboardPrefix}pod-actors`,
    callers: whoMay('get', resources.pods, 'namespaced'),
    summary: 'Returns the states of the actors of the pod `?namespace` and `?name`.',
    readsStatus: true,
    handle: ({ views, namespace, name, respond }) => views.podActors(namespace, name, respond),
  },
  {
    method: 'GET',
    path: `${dashboardPrefix}node-actors`,
    callers: whoMay('get', resources.nodes, 'cluster'),
    summary: 'Returns the states of the agents of the node `?name`.',
    readsStatus: true,
    handle: ({ views, name, mayList, respond }) =>
      views.actorsOn(name, [...nodeAgents, ...(mayList(resources.pods, '') ? storageAgents : [])], respond),
  },
  {
    method: 'GET',
    path: `${dashboardPrefix}node-lifecycle`,
    callers: whoMay('get', resources.nodes, 'cluster'),
    summary: "Returns the state of the leader's actor for the node `?name`.",
    readsStatus: true,
    handle: ({ views, name, respond }) => views.nodeLifecycle(name, respond),
  },
  {
    method: 'GET',
    path: `${dashboardPrefix}controllers`,
    callers: whoMay('list', resources.nodes, 'cluster'),
    summary: 'Returns the states of the scheduler and the controllers.',
    readsStatus: true,
    handle: ({ views, respond }) => views.leaderActors(['scheduler', 'controllers/'], respond),
  },
];

/** Asks the caller's roles, and refuses in the words of the Kubernetes API. */
function whoMay(verb: 'get' | 'list', resource: ResourceName, scope: 'namespaced' | 'cluster'): Callers {
  return {
    description: `Whoever may ${verb} ${resource.split('/')[1]}`,
    refusalOf({ state, request, params }) {
      const namespace = scope === 'namespaced' ? params.namespace : '';
      const name = verb === 'get' ? params.name : '';
      const refusal = refusalByRoles(state, request.user, verb, resource, { namespace, name });
      return refusal && problemResponse(refusal);
    },
  };
}

export function refusalByRoles(
  state: State,
  user: UserInfo,
  verb: string,
  of: ResourceName,
  target: RouteParams,
): Problem | null {
  const [group = '', resource = ''] = of.replace(/^core\//, '/').split('/');
  const attributes = { verb, group, version: 'v1', resource, subresource: '', ...target };
  const { allowed, reason } = authorize(attributes, user, state);
  return allowed ? null : forbid(attributes, user, reason);
}
