// The names of what `shoal ingress enable` installs, and how its Traefik reads an Ingress.

import { resourceName } from '../../ids.ts';
import { memoize } from '../../memoize.ts';
import { tlsEntriesOf } from './acme.ts';
import { at, listAt, textAt, textsAt } from '../fields.ts';
import type { KubeObject } from '../types.ts';

export const ingresses = resourceName('networking.k8s.io/ingresses');

export const ingressNames = {
  namespace: 'shoal-ingress',
  /** Traefik's Service and DaemonSet. */
  proxy: 'traefik',
  /** The ConfigMap with the settings of `--acme`. */
  settings: 'acme',
  /** The ConfigMap in which the leader keeps Traefik's routes for challenges and redirects. */
  routes: 'acme-routes',
  /** The Secret in which the leader keeps Traefik's middlewares for the options of sites. */
  middlewares: 'middlewares',
  /** The Secret with the middlewares that an administrator has defined for all projects: a JSON list for each name. */
  shared: 'shared-middlewares',
  /** The ConfigMap with the middleware that bounds each route's open requests. */
  limits: 'limits',
  /** The Ingress that names the copies of all certificates. */
  certificates: 'certificates',
} as const;

/** Of Traefik's entry points, in its pod. */
export const proxyPorts = { web: 8000, websecure: 8443, traefik: 8080 };

/** With the value "true": an administrator lets an Ingress or a route serve other namespaces' domains. */
export const sharingAnnotation = 'shoal.dev/shares-domains';

/** On its pod's loopback, Traefik tells its node how many requests each backend has had. */
export const proxyCountersPort = 8977;
export const proxyCountersFlag = '--metrics.prometheus.entrypoint=shoalcounters';

/** The security context of the containers in that namespace. */
export const unprivileged = {
  runAsUser: 65532,
  runAsGroup: 65532,
  runAsNonRoot: true,
  readOnlyRootFilesystem: true,
  allowPrivilegeEscalation: false,
  capabilities: { drop: ['ALL'] },
  seccompProfile: { type: 'RuntimeDefault' },
};

/** Marks that Ingress and the copies. On a copy, it names the original. */
export const copyAnnotation = 'shoal.dev/copy-of';

/** Whether Shoal's Traefik would serve the Ingress. `isDefault` says whether its IngressClass is the default. */
export function hasProxyClass(ingress: KubeObject, isDefault: boolean): boolean {
  const name =
    textAt(ingress, 'spec.ingressClassName') || ingress.metadata.annotations?.['kubernetes.io/ingress.class'];
  return name ? name === ingressNames.proxy : isDefault;
}

export const isIngressService = ({ metadata }: KubeObject): boolean =>
  metadata.namespace === ingressNames.namespace && metadata.name === ingressNames.proxy;

export interface IngressRoute {
  /** Empty for a rule without a host, and for the default backend. */
  readonly host: string;
  readonly path: string;
  readonly pathType: string;
  /** Empty if the backend is a resource. */
  readonly service: string;
  /** The number or the name of the Service's port. */
  readonly port: number | string;
  /** The Service's, if that differs from an HTTPRoute's own. */
  readonly serviceNamespace?: string;
  /** Set for an HTTPRoute's rule that needs no Service, such as a redirect. */
  readonly isInProxy?: true;
}

export const routesOf = memoize((ingress: KubeObject): readonly IngressRoute[] => {
  const route = (host: string, entry: unknown, backend: unknown): IngressRoute => ({
    host,
    ...pathIn(ingress, entry),
    service: textAt(backend, 'service.name'),
    port: textAt(backend, 'service.port.name') || Number(at(backend, 'service.port.number') ?? 0),
    ...(textAt(backend, 'service.namespace') !== '' && { serviceNamespace: textAt(backend, 'service.namespace') }),
    ...(at(backend, 'isInProxy') === true && { isInProxy: true }),
  });
  const rules = listAt(ingress, 'spec.rules');
  // Traefik ignores the default backend of an Ingress that has rules.
  if (rules.length === 0) return [route('', {}, at(ingress, 'spec.defaultBackend'))];
  return rules.flatMap((rule) =>
    listAt(rule, 'http.paths').map((each) => route(textAt(rule, 'host'), each, at(each, 'backend'))),
  );
});

/** Of one host's routes, the one that gets a request for this path: an exact one, or else the longest prefix. */
export function routeFor<T extends Pick<IngressRoute, 'path' | 'pathType'>>(
  routes: readonly T[],
  path: string,
): T | undefined {
  const prefixes = routes.filter((route) => route.pathType !== 'Exact' && path.startsWith(route.path));
  const exact = routes.find((route) => route.pathType === 'Exact' && route.path === path);
  return exact ?? prefixes.toSorted((a, b) => b.path.length - a.path.length)[0];
}

/** The annotation that an Ingress needs for `wholeSegmentPaths` and `exactPath`. */
export const regexpPaths = { 'traefik.ingress.kubernetes.io/router.pathmatcher': 'PathRegexp' };

/**
 * Match `/api` and what is below it. Traefik's own prefix takes `/apiary` too, unless a flag changes that for every
 * Ingress. It prefers the longest rule, so an `Exact` path would lose to `/`, and one expression for both would outrank
 * another Ingress's `/api/admin`. The slash before the anchor is there because an Ingress's path must begin with one.
 */
export const wholeSegmentPaths = (prefix: string): Pick<IngressRoute, 'path' | 'pathType'>[] => [
  exactPath(prefix),
  { path: `${prefix}/`, pathType: 'Prefix' },
];

/** Matches only this path, and outranks every prefix of it. */
export const exactPath = (path: string): Pick<IngressRoute, 'path' | 'pathType'> => ({
  path: `/?^${path.replaceAll('.', '[.]')}$`,
  pathType: 'ImplementationSpecific',
});

/** The expression of `wholeSegmentPaths` reads as the exact path that it stands for. */
function pathIn(ingress: KubeObject, entry: unknown): Pick<IngressRoute, 'path' | 'pathType'> {
  const path = textAt(entry, 'path');
  const pathType = textAt(entry, 'pathType');
  const isRegexp =
    pathType === 'ImplementationSpecific' && traefikOption(ingress, 'router.pathmatcher').includes('PathRegexp');
  const exact = isRegexp ? /^\/\?\^((?:[\w/~-]|\[\.\])+)\$$/.exec(path)?.[1] : undefined;
  return exact === undefined ? { path, pathType } : { path: exact.replaceAll('[.]', '.'), pathType: 'Exact' };
}

/** The hosts of an Ingress's rules and of its `spec.tls`. */
export const hostsOf = memoize((ingress: KubeObject): readonly string[] => {
  const hosts = [
    ...listAt(ingress, 'spec.rules').map((rule) => textAt(rule, 'host')),
    ...listAt(ingress, 'spec.tls').flatMap((entry) => textsAt(entry, 'hosts')),
  ];
  return [...new Set(hosts)].filter((host) => host !== '');
});

/** A wildcard stands for exactly one label. */
export const wildcardOver = (host: string): string => host.replace(/^[^.]*/, '*');

/** The values of an annotation such as `router.priority`. Traefik ignores the case, so there may be several. */
export const traefikOption = ({ metadata }: KubeObject, name: string): readonly string[] =>
  Object.entries(metadata.annotations ?? {}).flatMap(([key, value]) =>
    key.toLowerCase().startsWith(`traefik.ingress.kubernetes.io/${name}`) ? value : [],
  );

/** Traefik reduces a name to its letters and digits, with a dash for whatever is between them. */
export const proxyName = (text: string): string => text.match(/[\p{L}\p{N}]+/gu)?.join('-') ?? '';

export const proxyBackendName = (namespace: string, service: string, port: number | string): string =>
  proxyName(`${namespace}-${service}-${port}`);

/** The services of one HTTPRoute count together. Their names go on with the entry point, the rule and a hash. */
export const counterNameOf = (service: string): string =>
  proxyName(service).replace(/^(httproute-.+-gw-.+)-ep-web(secure)?-\d+-.*/, '$1');

/**
 * The names under which Traefik keeps the parts of an Ingress. They are not unique: Service `b-c` of namespace `a`
 * would replace Service `c` of namespace `a-b`, and get its requests.
 */
export const proxyNamesOf = memoize((ingress: KubeObject): readonly string[] => {
  const { namespace = '', name } = ingress.metadata;
  return [
    ...routesOf(ingress).flatMap(({ host, path, service, port }) => [
      `backend ${proxyBackendName(namespace, service, port)}`,
      // Within one Ingress, Traefik tells equal names apart by appending a hash.
      `route ${proxyName(`${namespace}-${name}-${host}${path}`).replace(/-[0-9a-f]{20}$/, '')}`,
    ]),
    ...tlsEntriesOf(ingress).map(({ secretName }) => `Secret ${namespace}-${secretName}`),
  ];
});
