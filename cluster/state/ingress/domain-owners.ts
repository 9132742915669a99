// Which namespace owns each domain: the one that used it first, until it is released or the namespace is deleted. The
// leader lists a namespace's domains in an annotation on it, so that they outlive their Ingresses and are in backups.

import { memoize, memoizeLong } from '../../memoize.ts';
import {
  hostsOf,
  ingresses,
  proxyNamesOf,
  routesOf,
  sharingAnnotation,
  wildcardOver,
} from '../../objects/network/ingress.ts';
import { resources } from '../../objects/objects.ts';
import type { KubeObject } from '../../objects/types.ts';
import { createGrouping } from '../grouping.ts';
import { list } from '../query.ts';
import type { State } from '../state.ts';
import { gatewayRoutesIn } from './gateway-routes.ts';
import { ingressesAndRoutes, ingressesNaming } from './ingress.ts';

/** On a Namespace: its domains, with commas. */
export const domainsAnnotation = 'shoal.dev/domains';

export const claimsOf = ({ metadata }: KubeObject): readonly string[] =>
  metadata.annotations?.[domainsAnnotation]?.split(/[,\s]+/).filter((host) => host !== '') ?? [];

export const sharesDomains = ({ metadata }: KubeObject): boolean =>
  metadata.annotations?.[sharingAnnotation] === 'true';

/** From a host, which may be a wildcard, to its namespace. */
export interface Owners {
  get(host: string): string | undefined;
  /** This reads all Namespaces and Ingresses. */
  keys(): Iterable<string>;
}

const oldestFirst = memoizeLong((objects: readonly KubeObject[]): readonly KubeObject[] =>
  objects.toSorted((a, b) => Date.parse(a.metadata.creationTimestamp) - Date.parse(b.metadata.creationTimestamp)),
);

const byClaim = createGrouping(resources.namespaces, claimsOf);

/** The Namespaces that list the host among their domains. */
export const claimantsOf = (state: State, host: string): readonly KubeObject[] => byClaim(state, host).values();

/** A wildcard certificate alone doesn't take the names below it from others. */
function takenHosts(ingress: KubeObject): readonly string[] {
  const routed = new Set(routesOf(ingress).map(({ host }) => host));
  return hostsOf(ingress).filter((host) => routed.has(host) || !host.startsWith('*'));
}

export function domainOwners(state: State): Owners {
  return {
    get(host) {
      const [claimant] = oldestFirst(claimantsOf(state, host));
      if (claimant !== undefined) return claimant.metadata.name;
      const [user] = oldestFirst(ingressesNaming(state, host).filter((each) => takenHosts(each).includes(host)));
      return user && (user.metadata.namespace ?? '');
    },
    keys: () => ownedHosts(list(state, resources.namespaces))(ingressesAndRoutes(state)),
  };
}

const ownedHosts = memoize((namespaces: readonly KubeObject[]) =>
  memoize(
    (all: readonly KubeObject[]): ReadonlySet<string> =>
      new Set([...oldestFirst(namespaces).flatMap(claimsOf), ...oldestFirst(all).flatMap(takenHosts)]),
  ),
);

export interface Overlap {
  readonly domain: string;
  readonly owner: string;
}

/** Another namespace's domain whose requests a rule for `host` could get. An empty host stands for all. */
export function foreignDomain(owners: Owners, host: string, namespace: string): Overlap | null {
  const isWide = host === '' || host.startsWith('*');
  const covered = isWide
    ? [...owners.keys()].filter((each) => host === '' || wildcardOver(each) === host)
    : [owners.get(host) === undefined ? wildcardOver(host) : host];
  const domain = covered.find((each) => (owners.get(each) ?? namespace) !== namespace);
  return domain === undefined ? null : { domain, owner: owners.get(domain) ?? '' };
}

/** Other namespaces' domains that their routes of the Gateway API use, each with such a route. */
export function routedDomainsOf(state: State, namespace: string): Readonly<Record<string, string>> | undefined {
  const owners = domainOwners(state);
  const entries = [...gatewayRoutesIn(state).byHost].flatMap(([host, routes]) => {
    const owner = owners.get(host);
    const route = owner === namespace ? undefined : routes.find(({ metadata }) => metadata.namespace === owner);
    return route === undefined ? [] : [[host, `${route.kind} ${owner}/${route.metadata.name}`]];
  });
  return entries.length === 0 ? undefined : Object.fromEntries(entries);
}

const byProxyName = createGrouping(ingresses, proxyNamesOf);

/** Another Ingress for which Traefik already uses this name. Those of one namespace may share backends and Secrets. */
export function proxyNameRival(state: State, name: string, { metadata }: KubeObject): KubeObject | null {
  const [first] = oldestFirst(byProxyName(state, name).values());
  if (first === undefined) return null;
  const isOwn =
    first.metadata.namespace === metadata.namespace &&
    (first.metadata.name === metadata.name || !name.startsWith('route '));
  return isOwn ? null : first;
}
