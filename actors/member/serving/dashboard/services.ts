// Summarizes Services and Ingresses, and says why one leads nowhere.

import { objectKey } from '../../../../cluster/ids.ts';
import type { ResourceName } from '../../../../cluster/ids.ts';
import { at, listAt, numberAt, textAt } from '../../../../cluster/objects/fields.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import { composeServiceOf } from '../../../../cluster/objects/records/projects/project-runs.ts';
import type { KubeObject, Service, ServicePort } from '../../../../cluster/objects/types.ts';
import type { IngressView, RouteView, ServiceView } from '../../../../cluster/protocol/dashboard.ts';
import { wantsPods } from '../../../../cluster/state/projects/handovers.ts';
import { get } from '../../../../cluster/state/query.ts';
import { slicesOfService } from '../../../../cluster/state/network/service-slices.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { parentsOf } from '../../../../cluster/objects/network/gateway.ts';
import type { GatewayRoute } from '../../../../cluster/objects/network/gateway-route.ts';
import { ingressNames } from '../../../../cluster/objects/network/ingress.ts';
import { whyUnserved } from '../../status/ingress/gateway-problems.ts';
import { portOrRange } from '../../../../cluster/objects/network/service-claims.ts';

/** Whether the user may list a resource in the object's namespace. */
type MayList = (resource: ResourceName) => boolean;

export function serviceView(state: State, service: Service, mayList: MayList): ServiceView {
  const {
    metadata: { namespace = '', name },
    spec,
  } = service;
  const endpoints = mayList(resources.endpointSlices) ? endpointsOf(state, service) : null;
  const external = [...balancerAddresses(service), ...(spec.externalIPs ?? [])];
  const isUnassigned = spec.type === 'LoadBalancer' && external.length === 0;
  return {
    namespace,
    name,
    endpoints,
    external,
    type: spec.clusterIP === 'None' ? 'Headless' : (spec.type ?? 'ClusterIP'),
    address: spec.externalName ?? (spec.clusterIP === 'None' ? '' : (spec.clusterIP ?? '')),
    ports: (spec.ports ?? []).map((port) => portText(service, port)),
    cause: endpointsCause(state, service, endpoints) || (isUnassigned ? 'it has no external address yet' : ''),
  };
}

const portText = (service: Service, port: ServicePort): string =>
  `${portOrRange(service, port)}${port.nodePort ? `:${port.nodePort}` : ''}/${port.protocol ?? 'TCP'}`;

const balancerAddresses = (object: KubeObject): string[] =>
  listAt(object, 'status.loadBalancer.ingress').map((each) => textAt(each, 'ip') || textAt(each, 'hostname'));

function endpointsOf(state: State, service: Service): ServiceView['endpoints'] {
  if (service.spec.type === 'ExternalName') return null;
  const all = slicesOfService(state, service).flatMap(({ endpoints = [] }) => endpoints);
  return { ready: all.filter(({ conditions }) => conditions?.ready !== false).length, total: all.length };
}

function endpointsCause(state: State, service: Service, endpoints: ServiceView['endpoints']): string {
  if (endpoints === null || endpoints.ready > 0) return '';
  if (endpoints.total > 0) return 'none of its endpoints is ready';
  const { selector = {}, type } = service.spec;
  // Report no problem for a project's one-off or stopped services, which have no pod on purpose. A LoadBalancer Service
  // still explains why its port is closed.
  if (type !== 'LoadBalancer' && composeServiceOf(service) !== undefined && !wantsPods(state, service)) return '';
  const labels = Object.entries(selector)
    .map(([key, value]) => `${key}=${value}`)
    .join(',');
  return labels === '' ? 'it has neither a selector nor endpoints' : `no running pod matches its selector ${labels}`;
}

export function ingressView(state: State, ingress: KubeObject, mayList: MayList): IngressView {
  const { namespace = '', name } = ingress.metadata;
  const route = (host: string, path: string, backend: unknown): RouteView => ({
    host,
    path,
    ...backendOf(state, namespace, backend, mayList),
  });
  const routes = listAt(ingress, 'spec.rules').flatMap((rule) =>
    listAt(rule, 'http.paths').map((each) => route(textAt(rule, 'host'), textAt(each, 'path'), at(each, 'backend'))),
  );
  const fallback = at(ingress, 'spec.defaultBackend');
  if (fallback !== undefined) routes.push(route('', '', fallback));
  const addresses = balancerAddresses(ingress);
  const unclaimed = addresses.length === 0 ? 'no ingress controller has given it an address' : '';
  return {
    namespace,
    name,
    routes,
    addresses,
    className: textAt(ingress, 'spec.ingressClassName'),
    cause: routes.find(({ cause }) => cause !== '')?.cause ?? unclaimed,
  };
}

/** `route` is one that Shoal's Traefik serves or is about to. */
export function httpRouteView(state: State, route: GatewayRoute, mayList: MayList): IngressView {
  const view = ingressView(state, route, mayList);
  const proxy = route.isServed
    ? get(state, objectKey(resources.services, ingressNames.namespace, ingressNames.proxy))
    : null;
  const unserved = route.isServed ? '' : (whyUnserved(state, route.source) ?? 'it attaches to no listener');
  return {
    ...view,
    kind: 'HTTPRoute',
    className: [...new Set(parentsOf(route.source).map(({ gatewayId }) => gatewayId))].join(', '),
    addresses: proxy === null ? [] : balancerAddresses(proxy),
    cause: unserved || route.fault || (view.routes.find(({ cause }) => cause !== '')?.cause ?? ''),
  };
}

function backendOf(
  state: State,
  namespace: string,
  backend: unknown,
  mayList: MayList,
): Pick<RouteView, 'backend' | 'cause'> {
  const name = textAt(backend, 'service.name');
  if (at(backend, 'isInProxy') === true && at(backend, 'resource') === undefined)
    return { backend: 'Traefik', cause: '' };
  if (name === '')
    return { backend: `${textAt(backend, 'resource.kind')}/${textAt(backend, 'resource.name')}`, cause: '' };
  const port = numberAt(backend, 'service.port.number') ?? textAt(backend, 'service.port.name');
  const elsewhere = textAt(backend, 'service.namespace');
  // The user may have no right to see that Service.
  if (elsewhere !== '') return { backend: `${elsewhere}/${name}:${port}`, cause: '' };
  const cause = mayList(resources.services) ? backendCause(state, namespace, name, port, mayList) : '';
  return { backend: `${name}:${port}`, cause };
}

function backendCause(state: State, namespace: string, name: string, port: number | string, mayList: MayList): string {
  const service = get<Service>(state, objectKey(resources.services, namespace, name));
  if (service === null) return `the Service ${name} does not exist`;
  if (service.spec.type === 'ExternalName') return '';
  if (!service.spec.ports?.some((each) => each.port === port || each.name === port))
    return `the Service ${name} has no port ${port}`;
  return mayList(resources.endpointSlices) && endpointsOf(state, service)?.ready === 0
    ? `the Service ${name} has no ready endpoint`
    : '';
}
