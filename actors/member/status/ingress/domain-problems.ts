// What keeps visitors from a domain, and Ingresses that can take another namespace's requests. Each cause is one
// problem: an application without a ready pod and a certificate that can't be ordered are reported elsewhere.

import { objectKey, resourceName } from '../../../../cluster/ids.ts';
import { domainLimits } from '../../../../cluster/limits/domains.ts';
import { fieldsOf, at } from '../../../../cluster/objects/fields.ts';
import type { DomainRecord } from '../../../../cluster/objects/network/domain.ts';
import {
  hostsOf,
  ingressNames,
  proxyNamesOf,
  routesOf,
  sharingAnnotation,
  traefikOption,
} from '../../../../cluster/objects/network/ingress.ts';
import type { IngressRoute } from '../../../../cluster/objects/network/ingress.ts';
import { hasPassword, passwordAnnotation, pathsLeftOpen } from '../../../../cluster/objects/network/site.ts';
import { coversHost } from '../../../../cluster/objects/network/gateway.ts';
import { isGatewayRoute } from '../../../../cluster/objects/network/gateway-route.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import { matchesLabels } from '../../../../cluster/objects/selector.ts';
import type { Labels } from '../../../../cluster/objects/selector.ts';
import type { KubeObject, Service } from '../../../../cluster/objects/types.ts';
import {
  domainOwners,
  foreignDomain,
  proxyNameRival,
  sharesDomains,
} from '../../../../cluster/state/ingress/domain-owners.ts';
import {
  backendOf,
  currentResults,
  domainKey,
  domainsIn,
  hasReadyEndpoint,
} from '../../../../cluster/state/ingress/domains.ts';
import { floatingIpSettingsOf } from '../../../../cluster/state/network/floating-ips.ts';
import { servedIngresses, usersIngresses } from '../../../../cluster/state/ingress/ingress.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import { slicesOfService } from '../../../../cluster/state/network/service-slices.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Problem } from '../../../peer/status.ts';
import { seeTraefik } from './domain-status.ts';
import type { JudgedDomain } from './domain-status.ts';

export function domainProblems(state: State, domains: readonly JudgedDomain[], nowWallMs: number): readonly Problem[] {
  const isSettled = (object: KubeObject | null): boolean =>
    object !== null &&
    object.metadata.deletionTimestamp === undefined &&
    Date.parse(object.metadata.creationTimestamp) + domainLimits.backendGraceMs <= nowWallMs;
  const isOwnProblem = ({ host, cause }: JudgedDomain): boolean =>
    cause === 'secret'
      ? domainsIn(state)
          .get(host)
          ?.routes.every(({ ingress }) => isSettled(ingress)) === true
      : cause === 'certificate' || cause === 'route' || cause === 'application';
  const proxy = get(state, objectKey(resources.services, ingressNames.namespace, ingressNames.proxy));
  return [
    ...proxyProblems(state, isSettled(proxy) ? domains : []),
    ...domains.flatMap((domain): Problem | [] => {
      const {
        host,
        namespaces: [namespace = ''],
      } = domain;
      const message = isOwnProblem(domain)
        ? `The domain ${host} fails its check. ${domain.message}`
        : droppedAddress(state, host);
      return message === '' ? [] : { reason: 'DomainNotServed', subject: `domain/${host}`, namespace, message };
    }),
    ...servedIngresses(state)
      .filter(isSettled)
      .flatMap((ingress) => backendProblem(state, ingress)),
    ...usersIngresses(state).flatMap((ingress) => sharingProblem(state, ingress)),
    ...openPathProblems(state),
  ];
}

/** Names an A record that leads to an address which the cluster has given up. Empty if there is none. */
function droppedAddress(state: State, host: string): string {
  const { dropped = '' } = get<DomainRecord>(state, domainKey(host)) ?? {};
  const { virtualIP } = floatingIpSettingsOf(state);
  return (
    dropped &&
    `DNS sends visitors of ${host} to ${dropped}, which the cluster no longer has. Point that A record at ${virtualIP ?? 'a node'}. ` +
      'If a proxy takes over that address, this ends once it serves the domain.'
  );
}

/** A proxy that doesn't answer fails all domains at once. */
function proxyProblems(state: State, domains: readonly JudgedDomain[]): readonly Problem[] {
  if (domains.some(({ cause }) => cause === 'proxy')) {
    const message = `No domain is served, because no node has a ready Traefik. ${seeTraefik}`;
    return [{ reason: 'IngressDown', subject: 'cluster', message }];
  }
  const failures = domains.flatMap(({ host }) =>
    currentResults(state, host).flatMap((result) => (result.fault === 'connection' ? { ...result, host } : [])),
  );
  return [...Map.groupBy(failures, ({ node }) => node)].map(([node, [first, ...others]]) => {
    const hosts = `${first?.host}${others.length > 0 ? ` and ${others.length} more` : ''}`;
    const message = `Traefik on ${node} does not serve ${hosts}: ${first?.detail}. ${seeTraefik}`;
    return { reason: 'IngressDown', subject: `node/${node}`, message };
  });
}

function problemOf(
  { kind, metadata: { namespace = '', name } }: KubeObject,
  reason: Problem['reason'],
  text: string,
): Problem {
  return {
    reason,
    subject: `${kind.toLowerCase()}/${namespace}/${name}`,
    namespace,
    message: `${kind} ${namespace}/${name} ${text}`,
  };
}

function backendProblem(state: State, ingress: KubeObject): readonly Problem[] {
  for (const route of routesOf(ingress).filter(({ isInProxy }) => !isInProxy)) {
    const backend = backendOf(state, ingress.metadata.namespace ?? '', route);
    const why = typeof backend === 'string' ? backend : whyEmpty(state, backend, route);
    if (why === null) continue;
    const text = `has no backend for ${route.host}${route.path || '/'}: ${why}. Correct the ${ingress.kind} or the Service.`;
    return [problemOf(ingress, 'RouteWithoutBackend', text)];
  }
  return [];
}

const workloads = ['deployments', 'statefulsets', 'daemonsets'].map((name) => resourceName(`apps/${name}`));

/** Null if the Service leads to a workload. One that is down has its own problem, and one that is stopped has none. */
function whyEmpty(state: State, service: Service, route: IngressRoute): string | null {
  if (hasReadyEndpoint(state, service, route)) return null;
  const { metadata, spec } = service,
    endpoints = slicesOfService(state, service).flatMap((slice) => slice.endpoints ?? []);
  if (endpoints.some(({ conditions }) => conditions?.ready !== false)) {
    return `the pods of the Service ${metadata.name} lack the target of its port ${route.port}`;
  }
  if (Object.keys(spec.selector ?? {}).length === 0) return `the Service ${metadata.name} has no ready endpoint`;
  const isSelected = (workload: KubeObject): boolean =>
    matchesLabels(spec.selector, fieldsOf(at(workload, 'spec.template.metadata.labels')) as Labels);
  return endpoints.length > 0 ||
    workloads.some((resource) => list(state, resource, metadata.namespace).some(isSelected))
    ? null
    : `the selector of the Service ${metadata.name} matches no pod`;
}

function openPathProblems(state: State): readonly Problem[] {
  const problems = new Map<KubeObject, Problem>();
  for (const site of servedIngresses(state).filter(hasPassword)) {
    const neighbours = hostsOf(site).flatMap((host) => domainsIn(state).get(host)?.routes ?? []);
    for (const other of new Set(neighbours.map(({ ingress }) => ingress))) {
      const [path] = pathsLeftOpen(site, other);
      if (path === undefined) continue;
      const text =
        `serves ${path} without the password that Ingress ${site.metadata.namespace}/${site.metadata.name} asks for on that domain. ` +
        `${isGatewayRoute(other) ? 'Give it another host' : `Give it the annotation ${passwordAnnotation}`}, or delete it.`;
      problems.set(other, problemOf(other, 'PathWithoutPassword', text));
    }
  }
  return [...problems.values()];
}

function sharingProblem(state: State, ingress: KubeObject): readonly Problem[] {
  const { namespace = '', name } = ingress.metadata;
  const hasProxyNames = servedIngresses(state).length > 0 && !isGatewayRoute(ingress);
  for (const proxyName of hasProxyNames ? proxyNamesOf(ingress) : []) {
    const { metadata } = proxyNameRival(state, proxyName, ingress) ?? {};
    if (metadata === undefined) continue;
    const text =
      `and Ingress ${metadata.namespace}/${metadata.name} both have what Traefik calls the ${proxyName}, ` +
      'so one of them replaces the other. Rename it in one of them.';
    return [problemOf(ingress, 'DomainShared', text)];
  }
  if (sharesDomains(ingress)) return [];
  const [overlap] = hostsTakenBy(state, ingress).flatMap(
    (host) => foreignDomain(domainOwners(state), host, namespace) ?? [],
  );
  if (overlap === undefined) return [];
  const text =
    `can get requests for ${overlap.domain}, which belongs to namespace ${overlap.owner}. Change its hosts, or allow ` +
    `this with \`kubectl -n ${namespace} annotate ${ingress.kind.toLowerCase()} ${name} ${sharingAnnotation}=true\`.`;
  return [problemOf(ingress, 'DomainShared', text)];
}

/** The hosts whose requests it can get. An empty one stands for all. */
function hostsTakenBy(state: State, ingress: KubeObject): readonly string[] {
  const routes = routesOf(ingress);
  const named = hostsOf(ingress).filter((host) => !host.startsWith('*') || routes.some((route) => route.host === host));
  // Traefik ranks rules by their length, so without a host only one for `/` is sure to come last.
  const isRanked = ['priority', 'pathmatcher'].some((option) => traefikOption(ingress, `router.${option}`).length > 0);
  const hostless = routes.filter(({ host }) => host === '');
  if (hostless.some(({ path, pathType }) => isRanked || path.length > 1 || pathType === 'Conditional'))
    return [...named, ''];
  const wildcards = isGatewayRoute(ingress) ? named.filter((host) => host.startsWith('*')) : [];
  const owned = wildcards.length === 0 ? [] : [...domainOwners(state).keys()];
  return [...named, ...owned.filter((host) => wildcards.some((wildcard) => coversHost(wildcard, host)))];
}
