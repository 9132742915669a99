// The problems of a Traefik that has more waiting visitors than it can hold.

import { isReadyNode } from '../../../../cluster/objects/conditions.ts';
import { parentsOf } from '../../../../cluster/objects/network/gateway.ts';
import { isGatewayRoute } from '../../../../cluster/objects/network/gateway-route.ts';
import type { GatewayRoute } from '../../../../cluster/objects/network/gateway-route.ts';
import { ingressLoadOf } from '../../../../cluster/objects/network/ingress-load.ts';
import { proxyBackendName, proxyName, routesOf, traefikOption } from '../../../../cluster/objects/network/ingress.ts';
import { hasGuard, middlewarePrefix } from '../../../../cluster/objects/network/site.ts';
import { resources } from '../../../../cluster/objects/objects.ts';
import type { KubeObject, Node } from '../../../../cluster/objects/types.ts';
import { servedIngresses } from '../../../../cluster/state/ingress/ingress.ts';
import { list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Problem } from '../../../peer/status.ts';

interface FullSite {
  readonly namespace: string;
  readonly service: string;
  readonly hosts: Set<string>;
}

const hostsShownMax = 3;

export function ingressLoadProblems(state: State): Problem[] {
  const fullBackends = new Set<string>();
  const restarts: Problem[] = [];
  for (const node of list<Node>(state, resources.nodes)) {
    const load = ingressLoadOf(node);
    // A node that is away can't withdraw its report.
    if (load === null || !isReadyNode(node)) continue;
    for (const backend of load.fullBackends) fullBackends.add(backend);
    if (load.wasRestarted) restarts.push(restartProblem(node.metadata.name));
  }
  return [...fullSiteProblems(state, fullBackends), ...restarts];
}

function fullSiteProblems(state: State, fullBackends: ReadonlySet<string>): Problem[] {
  if (fullBackends.size === 0) return [];
  const sites = new Map<string, FullSite>();
  for (const ingress of servedIngresses(state).filter(hasOnlyShoalsMiddlewares)) {
    const isFullRoute = isGatewayRoute(ingress) && counterNamesOf(ingress).some((name) => fullBackends.has(name));
    for (const { host, service, port, serviceNamespace, isInProxy } of routesOf(ingress)) {
      const namespace = serviceNamespace ?? ingress.metadata.namespace ?? '';
      const subject = `service/${namespace}/${service}`;
      const isFull = isGatewayRoute(ingress)
        ? isFullRoute
        : fullBackends.has(proxyBackendName(namespace, service, port));
      if (!isFull || isInProxy) continue;
      const site = sites.get(subject) ?? { namespace, service, hosts: new Set() };
      sites.set(subject, site);
      site.hosts.add(host || 'a site');
    }
  }
  return [...sites].map(([subject, site]) => fullSiteProblem(subject, site));
}

const counterNamesOf = ({ metadata, source }: GatewayRoute): string[] =>
  parentsOf(source).map(({ gatewayId }) =>
    proxyName(`httproute-${metadata.namespace}-${metadata.name}-gw-${gatewayId}`),
  );

/** Traefik's counters are read by backend, so any of the service's hosts may be the one that was full. */
function fullSiteProblem(subject: string, { namespace, service, hosts }: FullSite): Problem {
  const names =
    hosts.size > hostsShownMax ? [...[...hosts].slice(0, hostsShownMax), 'another of its hosts'] : [...hosts];
  const message =
    `Visitors of ${names.join(' or ')} were turned away with status 429, because ${service} in ${namespace} had ` +
    'too many unanswered requests. Check whether it hangs. If it needs that many, an administrator can raise the ' +
    'bound with `shoal ingress enable --open-requests N`.';
  return { reason: 'TooManyOpenRequests', subject, namespace, message };
}

/** Another middleware may be a rate limit, whose 429 can't be told from the bound's. */
function hasOnlyShoalsMiddlewares(ingress: KubeObject): boolean {
  const names = traefikOption(ingress, 'router.middlewares').flatMap((text) => text.split(','));
  if (hasGuard(ingress, 'rate limit')) return false;
  return names.every((name) => name.trim() === '' || name.includes(middlewarePrefix));
}

function restartProblem(node: string): Problem {
  const message =
    `${node} restarted Traefik, whose open requests had filled the node's memory. That interrupted every site there. ` +
    'Look for a site that hangs. Then add memory, or lower the bound with `shoal ingress enable --open-requests N`.';
  return { reason: 'IngressRestarted', subject: `node/${node}`, message };
}
