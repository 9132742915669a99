// The Ingresses and Services for the routes that labels give a service. Traefik takes middlewares from an Ingress and a
// backend's scheme from a Service, so each router gets an Ingress, and each backend a Service.

import { sameContent } from '../../../../cluster/canonical.ts';
import { tlsAcmeAnnotation } from '../../../../cluster/objects/network/acme.ts';
import { exactPath, regexpPaths } from '../../../../cluster/objects/network/ingress.ts';
import {
  routerAnnotation,
  siteCheckAnnotation,
  unverifiedTransport,
  webPortName,
} from '../../../../cluster/objects/network/site.ts';
import { hashOf, lackOf, mayUse, metadataOf, selectorOf, unlessEmpty } from './context.ts';
import type { Manifest, ServiceContext } from './context.ts';
import { backendNamed, checkOf, ownLabelRoutes, stickyCookie } from './site.ts';
import type { Backend } from './label-routers.ts';
import type { LabelRoute } from './label-routes.ts';
import { checkWaysAround, storedOptions } from './site-options.ts';

export interface RoutedSite {
  /** The container's ports. The first gets the name `webPortName`. */
  readonly ports: readonly number[];
  readonly secrets: readonly Manifest[];
  /** In the order in which they must be written. */
  readonly objects: readonly Manifest[];
}

/** Gives the number of a backend's port, which its labels may leave out. */
type PortResolver = (given: string | undefined) => number | undefined;

const isWholeSite = ({ matches }: LabelRoute): boolean =>
  matches.some(({ path, pathType }) => path === '/' && pathType === 'Prefix');

/** Undefined for a service without such routes. */
export function routedSiteOf(context: ServiceContext, portOf: PortResolver): RoutedSite | undefined {
  const routes = ownLabelRoutes(context)
    .toSorted((a, b) => Number(isWholeSite(b)) - Number(isWholeSite(a)))
    .map((route) => ({ ...route, backend: { ...route.backend, port: String(portOf(route.backend.port)) } }));
  if (routes.length === 0) return undefined;
  const check = checkOf(context);
  for (const { options, backend } of routes) checkWaysAround(context, options, Number(backend.port));
  const backends = [...new Map(routes.map(({ backend }) => [hashOf(backend), backend])).values()];
  const serviceSuffix = (backend: Backend): string =>
    sameContent(backend, backends[0]) ? '-ingress' : `-ingress-${hashOf(backend).slice(0, 6)}`;
  // Traefik skips a route until it has the route's options. So that the others don't get its requests meanwhile, they
  // get options too, and are written after it.
  const needsOptions = routes.some(({ options, backend }) => options.length > 0 || backend.scheme === 'https');
  if (needsOptions && !mayUse(context.surroundings, 'site-options'))
    context.refuse(
      'labels',
      `its middlewares can't be kept: ${lackOf('site-options')}; traefik.enable=false turns the labels off`,
    );
  const stored = routes.map(({ options }) => (needsOptions ? storedOptions(context, options) : undefined));
  const ingresses = routes.map((route, index) =>
    ingressOf(context, route, {
      suffix: ingressSuffix(route, routes),
      backend: backendNamed(context, serviceSuffix(route.backend)),
      annotations: { ...(check !== undefined && { [siteCheckAnnotation]: check }), ...stored[index]?.annotations },
    }),
  );
  const ranked = routes.map(({ priority }, index) => ({ priority, ingress: ingresses[index] as Manifest }));
  const services = backends.map((backend, index) => serviceOf(context, backend, serviceSuffix(backend), index === 0));
  return {
    ports: [...new Set(backends.map(({ port }) => Number(port)))].filter(Number.isInteger),
    secrets: [
      ...new Map(stored.flatMap((each) => (each ? [[each.secret.metadata.name, each.secret] as const] : []))).values(),
    ],
    objects: [...services, ...ranked.toSorted((a, b) => b.priority - a.priority).map(({ ingress }) => ingress)],
  };
}

/** An Ingress keeps its name while its paths stay, because under a new name it would wait for its options again. */
function ingressSuffix(route: LabelRoute, all: readonly LabelRoute[]): string {
  if (route === all[0] && isWholeSite(route)) return '';
  const pathsOf = ({ matches }: LabelRoute): string =>
    hashOf([...new Set(matches.map((each) => each.pathType + each.path))].sort());
  const twins = all.filter((other) => pathsOf(other) === pathsOf(route));
  return `-route-${hashOf([pathsOf(route), twins.indexOf(route)]).slice(0, 6)}`;
}

interface IngressParts {
  readonly suffix: string;
  readonly backend: object;
  readonly annotations: Readonly<Record<string, string>>;
}

function ingressOf(context: ServiceContext, { name, matches }: LabelRoute, parts: IngressParts): Manifest {
  const usesRegexp = !context.surroundings.isPortable && matches.some(({ pathType }) => pathType === 'Exact');
  const rules = [...Map.groupBy(matches, ({ host }) => host)].map(([host, own]) => {
    const paths = own.map(({ path, pathType }) =>
      usesRegexp && pathType === 'Exact' ? exactPath(path) : { path, pathType },
    );
    return { host, http: { paths: paths.map((each) => ({ ...each, backend: parts.backend })) } };
  });
  const annotations = {
    [tlsAcmeAnnotation]: 'true',
    [routerAnnotation]: name,
    ...parts.annotations,
    ...(usesRegexp && regexpPaths),
  };
  return {
    apiVersion: 'networking.k8s.io/v1',
    kind: 'Ingress',
    metadata: { ...metadataOf(context, parts.suffix), annotations },
    spec: { tls: rules.map(({ host }) => ({ hosts: [host], secretName: `${host}-tls` })), rules },
  };
}

function serviceOf(
  context: ServiceContext,
  { port, scheme, isSticky }: Backend,
  suffix: string,
  isFirst: boolean,
): Manifest {
  const traefik = 'traefik.ingress.kubernetes.io/service.';
  const annotations = unlessEmpty({
    ...(isSticky && stickyCookie),
    ...(scheme !== 'http' && { [`${traefik}serversscheme`]: scheme }),
    ...(scheme === 'https' && { [`${traefik}serverstransport`]: `${unverifiedTransport}@file` }),
  });
  const { name } = backendNamed(context, suffix).service.port;
  return {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { ...metadataOf(context, suffix), annotations },
    spec: {
      selector: selectorOf(context.name),
      ports: [{ name, port: 80, targetPort: isFirst ? webPortName : Number(port) }],
    },
  };
}
