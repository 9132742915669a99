// The domains that Traefik is to serve, with what a visit to each should find.

import { objectKey } from '../../ids.ts';
import type { ObjectKey } from '../../ids.ts';
import { memoize } from '../../memoize.ts';
import { asksForCertificates, tlsEntriesOf } from '../../objects/network/acme.ts';
import { heldIn } from '../../objects/network/acme-secret.ts';
import { domainRecords } from '../../objects/network/domain.ts';
import type { DomainRecord } from '../../objects/network/domain.ts';
import { routesOf, wildcardOver } from '../../objects/network/ingress.ts';
import type { IngressRoute } from '../../objects/network/ingress.ts';
import { resources } from '../../objects/objects.ts';
import type { KubeObject, Secret, Service } from '../../objects/types.ts';
import { hashText } from '../../random.ts';
import { ingressesNaming, readyProxies, servedAmong, servedIngresses } from './ingress.ts';
import type { Proxy } from './ingress.ts';
import { get } from '../query.ts';
import { slicesOfService } from '../network/service-slices.ts';
import type { State } from '../state.ts';

export interface Domain {
  readonly host: string;
  readonly routes: readonly (IngressRoute & { readonly ingress: KubeObject })[];
  /** The Secrets that its Ingresses name for it. Empty if it is served without a certificate. */
  readonly secrets: readonly ObjectKey[];
  /** Those that any Ingress names for it or for a wildcard over it. Traefik may serve any of them. */
  readonly possibleSecrets: readonly ObjectKey[];
}

interface TlsEntry {
  readonly host: string;
  readonly ingress: KubeObject;
  readonly key: ObjectKey;
}

const routesByHost = memoize((served: readonly KubeObject[]) =>
  Map.groupBy(
    served.flatMap((ingress) => routesOf(ingress).map((route) => ({ ...route, ingress }))),
    ({ host }) => host,
  ),
);

const entriesByHost = memoize((served: readonly KubeObject[]) => {
  const entries = served.flatMap((ingress) =>
    tlsEntriesOf(ingress).flatMap(({ secretName, hosts }) => {
      const key = objectKey(resources.secrets, ingress.metadata.namespace ?? '', secretName);
      return hosts.map((host): TlsEntry => ({ host, ingress, key }));
    }),
  );
  return Map.groupBy(entries, ({ host }) => host);
});

/** `named` includes the served Ingresses that name the host, and `wide` those that name the wildcard over it. */
function describe(host: string, named: readonly KubeObject[], wide: readonly KubeObject[]): Domain | undefined {
  const routes = routesByHost(named).get(host);
  if (host === '' || routes === undefined) return undefined;
  const covering = [...(entriesByHost(named).get(host) ?? []), ...(entriesByHost(wide).get(wildcardOver(host)) ?? [])];
  const isOwn = ({ ingress }: TlsEntry): boolean =>
    routes.some((route) => route.ingress.metadata.namespace === ingress.metadata.namespace);
  const keys = (found: readonly TlsEntry[]): readonly ObjectKey[] => [...new Set(found.map(({ key }) => key))];
  return { host, routes, secrets: keys(covering.filter(isOwn)), possibleSecrets: keys(covering) };
}

const domainsOf = memoize((served: readonly KubeObject[]): ReadonlyMap<string, Domain> => {
  const domains = [...routesByHost(served).keys()].flatMap((host) => describe(host, served, served) ?? []);
  return new Map(domains.map((domain) => [domain.host, domain]));
});

/** By host. After any change this reads all Ingresses, so prefer `domainAt`. */
export const domainsIn = (state: State): ReadonlyMap<string, Domain> => domainsOf(servedIngresses(state));

export function domainAt(state: State, host: string): Domain | undefined {
  const servedNaming = (name: string): readonly KubeObject[] => servedAmong(state, ingressesNaming(state, name));
  return describe(host, servedNaming(host), servedNaming(wildcardOver(host)));
}

export const domainKey = (host: string): ObjectKey => objectKey(domainRecords, '', host);

/** Whether a Secret is there that should hold its certificate. Shoal's own may leave the host out. */
export function hasCertificate(state: State, { host, secrets }: Domain): boolean {
  return secrets.some((key) => {
    const secret = get<Secret>(state, key);
    return secret !== null && (heldIn(secret)?.names.some((name) => [host, wildcardOver(host)].includes(name)) ?? true);
  });
}

export const isOrdered = ({ routes }: Domain): boolean => routes.some(({ ingress }) => asksForCertificates(ingress));

/**
 * A hash of how a domain is served. It changes with whatever makes an earlier visit meaningless, which a renewal
 * doesn't.
 */
export function versionOf(state: State, domain: Domain): number {
  const routes = domain.routes.map(({ ingress: { metadata }, ...route }) => [
    Object.values(route),
    Object.entries(metadata.annotations ?? {})
      .filter(([name]) => /^(traefik\.|shoal\.dev\/check-path)/.test(name))
      .map((entry) => entry.join())
      .sort(),
    metadata.uid,
    typeof backendOf(state, metadata.namespace ?? '', route),
  ]);
  return hashText(JSON.stringify([routes, domain.secrets, hasCertificate(state, domain)]));
}

const nodesOf = memoize((proxies: readonly Proxy[]) => new Set(proxies.map(({ node }) => node)));

/** The last results for the nodes whose proxy is ready now. */
export function currentResults(state: State, host: string): DomainRecord['results'] {
  const nodes = nodesOf(readyProxies(state, 'web'));
  return get<DomainRecord>(state, domainKey(host))?.results.filter(({ node }) => nodes.has(node)) ?? [];
}

/** The route's Service, or why it has none. */
export function backendOf(state: State, namespace: string, route: IngressRoute): Service | string {
  const { service: name, port, serviceNamespace = namespace } = route;
  if (name === '') return 'its backend is not a Service';
  const service = get<Service>(state, objectKey(resources.services, serviceNamespace, name));
  if (service === null) return `the Service ${name} does not exist`;
  const hasPort = service.spec.ports?.some((each) => each.port === port || each.name === port) === true;
  return hasPort || service.spec.type === 'ExternalName' ? service : `the Service ${name} has no port ${port}`;
}

export function hasReadyEndpoint(state: State, service: Service, { port }: IngressRoute): boolean {
  const portName = service.spec.ports?.find((each) => each.port === port || each.name === port)?.name ?? '';
  return (
    service.spec.type === 'ExternalName' ||
    slicesOfService(state, service).some(
      ({ ports = [], endpoints = [] }) =>
        ports.some(({ name = '' }) => name === portName) &&
        endpoints.some(({ conditions }) => conditions?.ready !== false),
    )
  );
}
