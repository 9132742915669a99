// What visitors of each domain get: the leader's last visits, and the backends as they are now.

import { domainLimits } from '../../../../cluster/limits/domains.ts';
import { checkPathAnnotation, domainRecords } from '../../../../cluster/objects/network/domain.ts';
import type { DomainRecord, DomainStatus, NodeResult } from '../../../../cluster/objects/network/domain.ts';
import {
  backendOf,
  currentResults,
  domainKey,
  domainsIn,
  hasCertificate,
  hasReadyEndpoint,
  isOrdered,
  versionOf,
} from '../../../../cluster/state/ingress/domains.ts';
import type { Domain } from '../../../../cluster/state/ingress/domains.ts';
import { readyProxies } from '../../../../cluster/state/ingress/ingress.ts';
import { pageErrorOf, pageOf } from '../../../../cluster/state/ingress/pages.ts';
import { get } from '../../../../cluster/state/query.ts';
import { hasOptions } from '../../../../cluster/objects/network/site.ts';
import { tlsSecretAnnotation } from '../../../../cluster/objects/network/gateway.ts';
import { isGatewayRoute } from '../../../../cluster/objects/network/gateway-route.ts';
import { siteOptionsOf } from '../../../core/site-options.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { CertificateStatus } from '../../../peer/status.ts';
import { routeFaultOf } from './route-faults.ts';

export interface JudgedDomain extends DomainStatus {
  /** What makes it fail or wait. Each has its own kind of problem. */
  readonly cause?: 'proxy' | 'backend' | 'order' | 'secret' | NodeResult['fault'];
}

export const seeTraefik = 'See `kubectl -n shoal-ingress get pods -o wide` and their logs.';

const fixes: Record<NonNullable<NodeResult['fault']>, string> = {
  connection: seeTraefik,
  certificate:
    'Check that its Secret holds a valid certificate for it with the matching key, and that no other Secret does.',
  route: `Check the annotations of its Ingress and Service, and that the Service is not of type ExternalName. ${seeTraefik}`,
  application: `Check the application's logs, and the annotation ${checkPathAnnotation}.`,
};

export function domainStatuses(state: State, certificates: readonly CertificateStatus[]): readonly JudgedDomain[] {
  const obstacles = new Map(certificates.flatMap(({ names, message }) => names.map((name) => [name, message])));
  return [...domainsIn(state).values()]
    .map((domain): JudgedDomain => {
      const { host, routes, secrets } = domain,
        results = currentResults(state, host);
      const found = verdict(state, domain, results, obstacles.get(host) ?? '');
      return {
        host,
        namespaces: [...new Set(routes.map(({ ingress }) => ingress.metadata.namespace ?? ''))],
        isSecure: secrets.length > 0,
        nodes: results.flatMap(({ node, fault }) => (fault === undefined ? node : [])),
        ...found,
        ...((found.state !== 'Failing' || found.cause === 'order') && pageFailure(state, domain, found.state)),
      };
    })
    .sort((a, b) => (a.host < b.host ? -1 : 1));
}

function pageFailure(
  state: State,
  domain: Domain,
  stateWithoutPage: DomainStatus['state'],
): Partial<JudgedDomain> | null {
  const page = pageOf(state, domain);
  const status = page && pageErrorOf(state, page);
  if (page === null || status === null) return null;
  const { path, namespace, service } = page;
  const fault = status < 500 ? 'redirects in a loop' : `answers with status ${status}`;
  const message = `Its page ${path} ${fault}. See \`shoal compose -p ${namespace} logs ${service}\`.`;
  return {
    state: 'Failing',
    cause: 'application',
    message,
    nodes: [],
    ...(page.isWatchedByDefault && { stateWithoutPage }),
    // Chores excuse a refused certificate, so a page that nobody asked to watch must not hide that.
    ...(page.isWatchedByDefault && stateWithoutPage === 'Failing' && { lacksCertificate: true }),
  };
}

/** Why a route answers everyone with an error, if its options can't be read or Traefik can't follow it. */
function closureOf(state: State, domain: Domain): string | undefined {
  const fault = routeFaultOf(state, domain);
  if (fault !== undefined) return fault;
  for (const { ingress, path } of domain.routes) {
    const options = hasOptions(ingress) ? siteOptionsOf(state, ingress) : [];
    if (typeof options === 'string')
      return `Its path ${path || '/'} is closed, because ${options}. Deploy the project again.`;
  }
  return undefined;
}

function verdict(
  state: State,
  domain: Domain,
  results: readonly NodeResult[],
  obstacle: string,
): Pick<JudgedDomain, 'state' | 'message' | 'cause'> {
  if (readyProxies(state, 'web').length === 0) {
    return { state: 'Failing', cause: 'proxy', message: `No node has a ready Traefik. ${seeTraefik}` };
  }
  const closure = closureOf(state, domain);
  if (closure !== undefined) return { state: 'Failing', cause: 'route', message: closure };
  for (const route of domain.routes.filter(({ isInProxy }) => !isInProxy)) {
    const backend = backendOf(state, route.ingress.metadata.namespace ?? '', route);
    if (typeof backend !== 'string' && hasReadyEndpoint(state, backend, route)) continue;
    const why = typeof backend === 'string' ? backend : `the Service ${route.service} has no ready endpoint`;
    return { state: 'Failing', cause: 'backend', message: `Requests for ${route.path || '/'} fail, because ${why}.` };
  }
  const record = get<DomainRecord>(state, domainKey(domain.host)),
    isCurrent = record?.version === versionOf(state, domain) && results.length > 0;
  const { fault, detail } = (isCurrent && results.find((result) => result.fault !== undefined)) || {};
  if (fault !== undefined) {
    const nodes = results.flatMap((result) => (result.fault === fault ? result.node : []));
    const where = nodes.length === results.length ? 'every node' : nodes.join(', ');
    return { state: 'Failing', cause: fault, message: `On ${where}, ${detail}. ${fixes[fault]}` };
  }
  if (domain.secrets.length > 0 && !hasCertificate(state, domain)) {
    if (isOrdered(domain)) {
      return obstacle === ''
        ? { state: 'Waiting', cause: 'order', message: 'Its certificate is being ordered.' }
        : { state: 'Failing', cause: 'order', message: `It has no certificate. ${obstacle}` };
    }
    const place = domain.routes.every(({ ingress }) => isGatewayRoute(ingress)) ? tlsSecretAnnotation : 'spec.tls';
    const message = `Its Secret ${domain.secrets[0]?.split('/').at(-1)} does not exist. Create it, or correct ${place}.`;
    return { state: 'Failing', cause: 'secret', message };
  }
  if (isCurrent) return { state: 'Serving', message: '' };
  return record === null && state.objects.count(domainRecords) >= domainLimits.checkedMax
    ? { state: 'NotChecked', message: `Shoal checks at most ${domainLimits.checkedMax} domains.` }
    : { state: 'Checking', message: '' };
}
