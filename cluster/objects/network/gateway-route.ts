// Reads a route of the Gateway API as the Ingress that says the same. Owners, certificates, DNS records and checks then
// need to know only one shape. The result is never stored.

import { at, listAt, numberAt, textAt } from '../fields.ts';
import type { KubeObject } from '../types.ts';
import { brief, tlsAcmeAnnotation } from './acme.ts';
import { checkPathAnnotation, externalIpv6Annotation } from './domain.ts';
import {
  attachmentsOf,
  hostnamesOf,
  ownGatewayId,
  parentIn,
  parentsOf,
  tlsSecretAnnotation,
  traefikController,
} from './gateway.ts';
import type { Attachment } from './gateway.ts';
import { hostsOf, sharingAnnotation } from './ingress.ts';

/** It keeps the route's kind, name and namespace, and has an Ingress's `spec`. */
export interface GatewayRoute extends KubeObject {
  readonly spec: object;
  readonly source: KubeObject;
  /** It attaches to a listener of a Gateway that Traefik serves or is about to. */
  readonly isAttached: boolean;
  /** It is an HTTPRoute, and attaches to a Gateway that Traefik serves now. */
  readonly isServed: boolean;
  /** The Secrets whose certificates are served for it, now or once certificates are turned on. */
  readonly secretNames: readonly string[];
  /** Why some of its requests fail although its Services work. Empty if there is no such cause. */
  readonly fault: string;
}

export const isGatewayRoute = (object: KubeObject): object is GatewayRoute => 'source' in object;

export interface GatewaySetup {
  /** By id, the Gateways that Shoal's Traefik serves or is about to. Shoal's own is here before it is installed. */
  readonly gateways: ReadonlyMap<string, KubeObject>;
  /** Those that it serves now. */
  readonly servedIds: ReadonlySet<string>;
  readonly ordersCertificates: boolean;
  /** Traefik reads its own CRDs, to which a filter may refer. */
  readonly hasExtensions: boolean;
}

/** The other annotations of an Ingress mean nothing on a route. */
const keptAnnotations: readonly string[] = [checkPathAnnotation, externalIpv6Annotation, sharingAnnotation];

/** Null for a route that belongs to another controller. */
export function asIngress(route: KubeObject, setup: GatewaySetup): GatewayRoute | null {
  const parents = parentsOf(route).flatMap((parent) => {
    const gateway = setup.gateways.get(parent.gatewayId);
    return gateway === undefined ? [] : { id: parent.gatewayId, attachments: attachmentsOf(route, parent, gateway) };
  });
  if (parents.length === 0) return null;
  const attached = parents.flatMap(({ attachments }) => attachments);
  const served = parents.flatMap(({ id, attachments }) => (setup.servedIds.has(id) ? attachments : []));
  const own = parents.flatMap(({ id, attachments }) => (id === ownGatewayId ? attachments : []));
  // A route that attaches nowhere still has its hosts, since a change of the Gateway alone could serve it.
  const hosts = attached.length === 0 ? hostnamesOf(route) : [...new Set(attached.map(({ host }) => host))];
  const { tls, isOrdered, secretNames } = certificatesOf(route, attached, own, setup);
  const kept = Object.entries(route.metadata.annotations ?? {}).filter(([key]) => keptAnnotations.includes(key));
  const annotations = {
    ...Object.fromEntries(kept),
    ...(isOrdered && { [tlsAcmeAnnotation]: 'true' }),
    ...(!served.some(({ isSecure }) => isSecure) && { 'traefik.ingress.kubernetes.io/router.entrypoints': 'web' }),
  };
  const paths = pathsOf(route);
  return {
    apiVersion: route.apiVersion,
    kind: route.kind,
    metadata: { ...route.metadata, labels: {}, annotations },
    spec: { rules: hosts.map((host) => ({ host, http: { paths } })), tls },
    source: route,
    isAttached: attached.length > 0,
    isServed: route.kind === 'HTTPRoute' && served.length > 0,
    secretNames,
    fault: emptyFault(route) ?? filterFault(route, setup) ?? reportedFault(route, setup) ?? '',
  };
}

interface Certificates {
  readonly tls: readonly object[];
  readonly isOrdered: boolean;
  readonly secretNames: readonly string[];
}

/**
 * A route has no place for a certificate, so one on Shoal's Gateway gets it without asking. Each host has a Secret of
 * its own, because several routes often share a host.
 */
function certificatesOf(
  route: KubeObject,
  attached: readonly Attachment[],
  own: readonly Attachment[],
  { ordersCertificates, servedIds }: GatewaySetup,
): Certificates {
  const { [tlsAcmeAnnotation]: choice, [tlsSecretAnnotation]: named } = route.metadata.annotations ?? {};
  const isByDefault = choice === undefined && named === undefined;
  const wantsNone = route.kind !== 'HTTPRoute' || (choice !== 'true' && !isByDefault && named === undefined);
  const secure = wantsNone ? [] : (isByDefault ? own : attached).filter(({ isSecure }) => isSecure);
  const hosts = [...new Set(secure.map(({ host }) => host))].filter(isHostname);
  const bySecret = Map.groupBy(hosts, (host) => named ?? secretNameFor(host));
  const isOrdered = isByDefault ? ordersCertificates && servedIds.has(ownGatewayId) : choice === 'true';
  return {
    tls: isByDefault && !isOrdered ? [] : [...bySecret].map(([secretName, group]) => ({ secretName, hosts: group })),
    isOrdered,
    secretNames: [...bySecret.keys()],
  };
}

/** These hosts go into Traefik's rules for challenges, and only a CRD's schema has checked them. */
const isHostname = (host: string): boolean => /^(\*\.)?[a-z\d][a-z\d.-]{0,252}$/.test(host);

const secretNameFor = (host: string): string =>
  `${host
    .replace('*', 'wildcard')
    .slice(0, 240)
    .replace(/[.-]+$/, '')}-tls`;

/** One for each match and backend. A rule without a backend has one too, so that a redirect's host is a domain. */
function pathsOf(route: KubeObject): object[] {
  return listAt(route, 'spec.rules').flatMap((rule) => {
    const matches = listAt(rule, 'matches');
    const backends = listAt(rule, 'backendRefs').filter((each) => numberAt(each, 'weight') !== 0);
    return (matches.length === 0 ? [{}] : matches).flatMap((match) =>
      (backends.length === 0 ? [undefined] : backends).map((backend) => ({
        path: textAt(match, 'path.value') || '/',
        pathType: pathTypeOf(match),
        backend: backendOf(route, backend),
      })),
    );
  });
}

/** `Conditional` is no type of an Ingress. The path alone doesn't tell whether such a rule gets a request. */
function pathTypeOf(match: unknown): 'Prefix' | 'Exact' | 'Conditional' {
  const type = textAt(match, 'path.type');
  const hasConditions = listAt(match, 'headers').length > 0 || listAt(match, 'queryParams').length > 0;
  if (hasConditions || at(match, 'method') !== undefined || type === 'RegularExpression') return 'Conditional';
  return type === 'Exact' ? 'Exact' : 'Prefix';
}

/** Traefik's priority for the route's rule for `/`, which counts its longest host and the rules after it. 0 without one. */
export function rootRankOf(route: GatewayRoute): number {
  const isRoot = (match: unknown): boolean =>
    pathTypeOf(match) === 'Prefix' && ['', '/'].includes(textAt(match, 'path.value'));
  const rules = listAt(route.source, 'spec.rules').map((rule) => listAt(rule, 'matches'));
  const index = rules.findIndex((matches) => matches.length === 0 || matches.some(isRoot));
  return index === -1 ? 0 : Math.max(0, ...hostsOf(route).map((host) => host.length)) + 1 + rules.length - index;
}

export const isServiceReference = (reference: unknown): boolean =>
  ['', 'core'].includes(textAt(reference, 'group')) &&
  ['', 'Service'].includes(textAt(reference, 'kind')) &&
  !textAt(reference, 'name').includes('@');

function backendOf({ metadata }: KubeObject, reference: unknown): object {
  if (reference === undefined) return { isInProxy: true };
  const name = textAt(reference, 'name');
  if (!isServiceReference(reference)) return { isInProxy: true, resource: { kind: textAt(reference, 'kind'), name } };
  const namespace = textAt(reference, 'namespace');
  const port = { number: numberAt(reference, 'port') ?? 0 };
  return { service: { name, port, ...(namespace !== '' && namespace !== metadata.namespace && { namespace }) } };
}

/** Traefik reports such a route as accepted. A single rule without a backend may be meant to close its path. */
function emptyFault(route: KubeObject): string | undefined {
  const answers = (rule: unknown): boolean =>
    listAt(rule, 'backendRefs').some((each) => numberAt(each, 'weight') !== 0) ||
    listAt(rule, 'filters').some((each) => ['RequestRedirect', 'ExtensionRef'].includes(textAt(each, 'type')));
  return listAt(route, 'spec.rules').some(answers) ? undefined : 'no rule has a backend or a redirect';
}

const knownFilters = ['RequestHeaderModifier', 'ResponseHeaderModifier', 'RequestRedirect', 'URLRewrite'];

/** Traefik answers such a rule's requests with 500, and still reports the route as accepted. */
function filterFault(route: KubeObject, { hasExtensions }: GatewaySetup): string | undefined {
  const unknown = listAt(route, 'spec.rules')
    .flatMap((rule) => listAt(rule, 'filters'))
    .map((filter) => textAt(filter, 'type'))
    .find((type) => !knownFilters.includes(type) && !(type === 'ExtensionRef' && hasExtensions));
  return unknown && `Traefik lacks its filter ${unknown}, and answers with status 500`;
}

/** What Traefik has written into the route's status. Shoal finds missing Services sooner by itself. */
function reportedFault(route: KubeObject, { servedIds }: GatewaySetup): string | undefined {
  const condition = listAt(route, 'status.parents')
    .filter((each) => textAt(each, 'controllerName') === traefikController)
    .filter((each) => servedIds.has(parentIn(route, at(each, 'parentRef'))?.gatewayId ?? ''))
    .flatMap((each) => listAt(each, 'conditions'))
    .filter((each) => numberAt(each, 'observedGeneration') === route.metadata.generation)
    .find((each) => textAt(each, 'status') === 'False' && textAt(each, 'reason') !== 'BackendNotFound');
  if (condition === undefined) return undefined;
  const detail = brief(textAt(condition, 'message'));
  return `Traefik reports ${brief(textAt(condition, 'reason'))}${detail && ` (${detail})`}`;
}
