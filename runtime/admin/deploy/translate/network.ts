// How a service is reached: by its names, on published ports and at its domains.

import { tlsAcmeAnnotation } from '../../../../cluster/objects/network/acme.ts';
import { unreadyFallbackAnnotation } from '../../../../cluster/objects/records/projects/compose-annotations.ts';
import {
  allPortsAnnotation,
  dnsAliasAnnotation,
  serviceNameFor,
} from '../../../../cluster/objects/network/service-annotations.ts';
import {
  managedByLabel,
  manager,
  mayUseShoal,
  metadataOf,
  objectName,
  runOfLabel,
  selectorOf,
  serviceLabel,
  unlessEmpty,
} from './context.ts';
import type { Manifest, ServiceContext } from './context.ts';
import { extensionOf } from './keys.ts';
import { joinersOf } from './shared-networks.ts';
import { portName, publicHostOf, publishedOf, publishingServicesOf } from './published-ports.ts';
import type { Published } from './published-ports.ts';
import type { ComposeService } from './project.ts';
import { at } from '../../../../cluster/objects/fields.ts';
import { webPortName } from '../../../../cluster/objects/network/site.ts';
import { checkedPathsOf, domainsOf, pathRoutesOf } from './site-paths.ts';
import { routedSiteOf } from './label-route-objects.ts';
import type { RoutedSite } from './label-route-objects.ts';
import { isDomain } from './label-routes.ts';
import { backendNamed, sharedSiteOf, signInPortsOf, siteKeys, siteOf } from './site.ts';
import type { TranslatedSite } from './site.ts';
import { ingressNames, regexpPaths, wholeSegmentPaths } from '../../../../cluster/objects/network/ingress.ts';
import { isJob } from './project.ts';
import { isTemplate } from './swarm.ts';
import { isInRange } from '../../../../cluster/objects/values/port-ranges.ts';
import { withRangesJoined } from './port-ranges.ts';

interface PortNumber {
  readonly port: number;
  readonly protocol: string;
}

export interface Reach {
  readonly domains: readonly string[];
  /** Empty unless it gets only these paths of its domains. */
  readonly paths: readonly string[];
  readonly site: TranslatedSite;
  /** Set if Traefik's labels give it routes. */
  readonly routed: RoutedSite | undefined;
  /** The container's port for its domains. Without any, it gets the requests for all other domains. */
  readonly webPort: number | undefined;
  readonly published: readonly Published[];
  /** Services find these by name, so that old pods keep serving while an update changes a number. */
  readonly containerPorts: readonly {
    readonly name: string;
    readonly containerPort: number;
    readonly protocol: string;
  }[];
  /** The container's ports that the file names. */
  readonly ports: readonly PortNumber[];
}

export function reachOf(context: ServiceContext): Reach {
  const { ports = [], expose = [], 'x-shoal': extension } = context.service;
  const keys = [
    'domain',
    'path',
    'port',
    'scratch',
    'client_address',
    'public',
    'backup',
    'schedule',
    'restart_unhealthy',
    ...siteKeys,
  ];
  const { port, client_address: clientAddress = true } = extensionOf(extension, keys, context);
  if (typeof clientAddress !== 'boolean') context.refuse('x-shoal.client_address', 'expected true or false');
  const domains = domainsOf(context.service);
  for (const name of domains.filter((each) => !isDomain(each)))
    context.refuse('x-shoal.domain', `expected a name such as app.example.com, not "${name}"`);
  const named = [...ports.map(({ target, protocol = 'tcp' }) => `${target}/${protocol}`), ...expose].map(portOf);
  const distinct = [...new Map(named.map((each) => [portName(each), each])).values()];
  if (domains.length === 0 && port !== undefined)
    context.refuse('x-shoal.port', 'add the domain that leads to this port');
  const routed = routedSiteOf(context, (given) => webPortOf(context, given, distinct, 'labels'));
  const wanted = publishedOf(context, domains.length > 0 || routed !== undefined);
  const viaIngress = wanted.find((each) => context.surroundings.ingressHasPort80 && portName(each) === 'tcp-80');
  // A file with a domain or routers asks for a proxy. This one doesn't, so its service may trust private addresses.
  if (viaIngress !== undefined) context.warn('ports', proxyWarning);
  const otherWebPort = routed?.ports[0] ?? (viaIngress && Number(viaIngress.targetPort));
  const webPort = domains.length > 0 ? webPortOf(context, port, distinct, 'x-shoal.port') : otherWebPort;
  const containerPorts = webPort === undefined ? [] : [{ name: webPortName, containerPort: webPort, protocol: 'TCP' }];
  const published = withRangesJoined(
    context,
    wanted.filter((each) => each !== viaIngress),
  ).map((each): Published => {
    const { protocol } = each,
      containerPort = Number(each.targetPort);
    if (each.lastPort !== undefined) return each;
    // A container's port can have only one name.
    if (containerPorts.some((other) => other.containerPort === containerPort && other.protocol === protocol))
      return each;
    containerPorts.push({ name: portName(each), containerPort, protocol });
    return { ...each, targetPort: portName(each) };
  });
  const isWebPublished = wanted.some(({ targetPort, protocol }) => targetPort === webPort && protocol === 'TCP');
  const paths = checkedPathsOf(context);
  const site = (paths.length > 0 ? sharedSiteOf : siteOf)(context, domains, { webPort, isPublished: isWebPublished });
  return {
    domains,
    paths,
    site,
    routed,
    webPort,
    published,
    containerPorts,
    ports: withoutRanges(distinct, published),
  };
}

/** Keeps only the first port of each range. A service's name leads to all its ports anyway. */
function withoutRanges(ports: readonly PortNumber[], published: readonly Published[]): PortNumber[] {
  const tails = published.flatMap(({ port, lastPort, protocol }) =>
    lastPort ? { port: port + 1, lastPort, protocol } : [],
  );
  return ports.filter((each) => !tails.some((tail) => isInRange(tail, each)));
}

const portOf = (text: string): PortNumber => ({
  port: Number.parseInt(text, 10),
  protocol: text.split('/')[1]?.toUpperCase() ?? 'TCP',
});

function webPortOf(
  context: ServiceContext,
  given: unknown,
  ports: readonly PortNumber[],
  key: 'x-shoal.port' | 'labels',
): number | undefined {
  const { configOf, isDraft } = context.surroundings;
  const ofImage = (configOf?.(context.name)?.ports ?? (isDraft ? ['80'] : [])).map(portOf);
  const [only, other] = (ports.length > 0 ? ports : ofImage).filter(({ protocol }) => protocol === 'TCP');
  const port = given === undefined && other === undefined ? only?.port : Number(given);
  if (port !== undefined && Number.isInteger(port) && port >= 1 && port <= 65_535) return port;
  const setting = key === 'labels' ? 'traefik.http.services.NAME.loadbalancer.server.port' : 'it';
  context.refuse(key, `set ${setting} to the port on which the container serves HTTP`);
  return undefined;
}

const proxyWarning =
  "80 is served through the Ingress controller, so outsiders too come from a private address; if the service trusts those, have it read the client's from X-Forwarded-For";

export function networkObjectsOf(context: ServiceContext, reach: Reach): Manifest[] {
  const { site, webPort, published } = reach;
  const service = (metadata: Manifest['metadata'], spec: object): Manifest => ({
    apiVersion: 'v1',
    kind: 'Service',
    metadata,
    spec: { selector: selectorOf(context.name), ...spec },
  });
  const objects = [...Map.groupBy(namesOf(context), objectName)].map(([name, spellings]) => {
    const { annotations, spec } = addressingOf(context, name, spellings, reach);
    return service({ ...metadataOf(context), name, annotations }, spec);
  });
  objects.push(...publishingServicesOf(context, published));
  if (reach.routed !== undefined) {
    objects.push(...reach.routed.objects);
  } else if (webPort !== undefined) {
    const port = backendOf(context, context.name).service.port.name;
    objects.push(
      service(
        { ...metadataOf(context, '-ingress'), annotations: site.serviceAnnotations },
        { ports: [{ name: port, port: 80, targetPort: webPortName }] },
      ),
    );
    if (reach.paths.length === 0) objects.push(ingressOf(context, site));
  }
  return [...objects, ...policyOf(context, reach)];
}

/**
 * A name leads to every port. A headless Service does that anywhere, but programs such as nginx look a name up only
 * once, and would lose the service at its next update. So on Shoal it gets a cluster IP that forwards every port.
 */
function addressingOf(
  context: ServiceContext,
  own: string,
  spellings: readonly string[],
  { ports }: Reach,
): { annotations: Record<string, string> | undefined; spec: object } {
  const { isPortable, headless } = context.surroundings;
  const isHeadless = context.service.deploy?.endpoint_mode === 'dnsrr' || (headless.get(own) ?? isPortable);
  const aliases = aliasesOf(context, own, spellings);
  // A Service with a cluster IP must list a port.
  const listed = (ports.length > 0 ? ports : [{ port: 80, protocol: 'TCP' }]).map((each) => ({
    name: portName(each),
    ...each,
  }));
  return {
    annotations: unlessEmpty({
      ...(!isHeadless && { [allPortsAnnotation]: 'true' }),
      ...(!isHeadless && mayUseShoal(context.surroundings) && { [unreadyFallbackAnnotation]: 'true' }),
      ...publicHostOf(context),
      ...(aliases.length > 0 && { [dnsAliasAnnotation]: aliases.join() }),
    }),
    spec: isHeadless ? { clusterIP: 'None' } : { ports: listed },
  };
}

/** The spellings that cluster DNS is to answer. A domain must still lead to the ingress, which has its certificate. */
function aliasesOf(context: ServiceContext, own: string, spellings: readonly string[]): string[] {
  const { project, surroundings } = context;
  const domains = Object.values(project.services)
    .flatMap((each) => at(each['x-shoal'], 'domain') ?? [])
    .concat(context.labelRoutes?.flatMap(({ matches }) => matches.map(({ host }) => host)) ?? [])
    .map((each) => String(each).toLowerCase());
  const asked = [...new Set(spellings.map((each) => each.toLowerCase()))].filter(
    (each) => each !== own && !domains.includes(each),
  );
  const aliases = mayUseShoal(surroundings)
    ? asked.filter((each) => serviceNameFor(each) === own)
    : asked.filter((each) => each.replaceAll('_', '-') === own).slice(0, 1);
  for (const name of asked.filter((each) => surroundings.isPortable || !aliases.includes(each)))
    context.warn('', `${aliases.includes(name) ? 'outside Shoal, ' : ''}other services reach "${name}" only as ${own}`);
  return aliases;
}

/** A service's own name wins over another's alias. */
function namesOf(context: ServiceContext): string[] {
  const { name, service, project } = context;
  const linked = Object.values(project.services)
    .flatMap(({ links = [] }) => links.map((link) => link.split(':')))
    .flatMap(([target, alias]) => (target === name && alias !== undefined ? alias : []));
  const aliases = Object.values(service.networks ?? {}).flatMap((network) => network?.aliases ?? []);
  const taken = new Set(
    Object.keys(project.services)
      .filter((each) => each !== name)
      .map(objectName),
  );
  const others = [service.container_name, service.hostname, ...aliases, ...linked].flatMap((each) => each ?? []);
  return [name, ...others.filter((each) => !taken.has(objectName(each)) && !isTemplate(each))];
}

const backendOf = (context: ServiceContext, name: string): ReturnType<typeof backendNamed> =>
  backendNamed({ ...context, name }, '-ingress');

/** Other ingress controllers match a prefix by whole segments anyway. */
function otherPathsOf(context: ServiceContext, host: string): object[] {
  return pathRoutesOf(context.project, host).flatMap(({ service, path }) => {
    const paths = context.surroundings.isPortable ? [{ path, pathType: 'Prefix' }] : wholeSegmentPaths(path);
    return paths.map((each) => ({ ...each, backend: backendOf(context, service) }));
  });
}

/** Each domain has a certificate of its own, so that one with a wrong DNS record doesn't hold up the others. */
function ingressOf(context: ServiceContext, { hosts: domains, ingressAnnotations }: TranslatedSite): Manifest {
  const paths = [{ path: '/', pathType: 'Prefix', backend: backendOf(context, context.name) }];
  const kind = { apiVersion: 'networking.k8s.io/v1', kind: 'Ingress' };
  if (domains.length === 0) return { ...kind, metadata: metadataOf(context), spec: { rules: [{ http: { paths } }] } };
  const isShared = domains.some((host) => pathRoutesOf(context.project, host).length > 0);
  const matcher = isShared && !context.surroundings.isPortable ? regexpPaths : {};
  return {
    ...kind,
    metadata: {
      ...metadataOf(context),
      annotations: { [tlsAcmeAnnotation]: 'true', ...ingressAnnotations, ...matcher },
    },
    spec: {
      tls: domains.map((host) => ({ hosts: [host], secretName: `${host}-tls` })),
      rules: domains.map((host) => ({ host, http: { paths: [...paths, ...otherPathsOf(context, host)] } })),
    },
  };
}

const networksOf = ({ networks }: ComposeService): string[] => Object.keys(networks ?? {});

/** Keeps services apart where the file does, by several networks, an internal one or none. */
function policyOf(context: ServiceContext, { published, webPort, routed }: Reach): Manifest[] {
  const { project, service } = context;
  const runs = { [managedByLabel]: manager, [runOfLabel]: objectName(context.name) };
  const selected = [
    { metadata: metadataOf(context), matchLabels: selectorOf(context.name) },
    ...(at(service, 'x-shoal.schedule') || isJob(service)
      ? [{ metadata: metadataOf(context, '-runs'), matchLabels: runs }]
      : []),
  ];
  const policy = (spec: object): Manifest[] =>
    selected.map(({ metadata, matchLabels }) => ({
      apiVersion: 'networking.k8s.io/v1',
      kind: 'NetworkPolicy',
      metadata,
      spec: { podSelector: { matchLabels }, ...spec },
    }));
  if (service.network_mode === 'none') {
    if (context.surroundings.isRelayed) context.refuse('network_mode', "a node without a pod network can't isolate it");
    return policy({ policyTypes: ['Ingress', 'Egress'] });
  }
  const own = networksOf(service).map((name) => project.networks?.[name] ?? {});
  if (own.length === 0) return [];
  const externalCount = own.filter(({ external }) => external === true).length;
  // A service with routers needs one external network just to meet Traefik.
  if (externalCount > (routed === undefined ? 0 : 1))
    context.warn('networks', 'on an external network, the services of other projects are named SERVICE.PROJECT');
  // A service of another profile may be running, or be started by `run`.
  const all = Object.entries({ ...project.services, ...context.surroundings.otherServices }).filter(
    ([, other]) => networksOf(other).length > 0,
  );
  const neighbours = all.filter(([, other]) => networksOf(other).some((name) => networksOf(service).includes(name)));
  const isInternal = externalCount === 0 && own.every(({ internal }) => internal === true);
  if (neighbours.length === all.length && !isInternal) return [];
  const values = neighbours.map(([name]) => objectName(name)).sort();
  const siblings = [serviceLabel, runOfLabel].map((key) => ({
    podSelector: { matchLabels: { [managedByLabel]: manager }, matchExpressions: [{ key, operator: 'In', values }] },
  }));
  const peers = [...siblings, ...joinersOf(context)];
  const ports = unlessEmpty([
    ...published.map(({ targetPort: port, lastPort: endPort, protocol }) => ({ port, endPort, protocol })),
    ...(webPort === undefined ? [] : [{ port: webPortName, protocol: 'TCP' }]),
  ]);
  return policy({
    policyTypes: isInternal ? ['Ingress', 'Egress'] : ['Ingress'],
    ingress: [{ from: peers }, ...(ports === undefined ? [] : [{ ports }]), ...proxyRulesOf(context, routed)],
    egress: isInternal ? [{ to: peers }] : undefined,
  });
}

/** Lets Traefik reach the further ports of the labels' routes, and those of a sign-in server. */
function proxyRulesOf(context: ServiceContext, routed: RoutedSite | undefined): object[] {
  const numbers = new Set([...(routed?.ports.slice(1) ?? []), ...signInPortsOf(context)]);
  if (numbers.size === 0) return [];
  const ports = [...numbers].map((port) => ({ port, protocol: 'TCP' }));
  if (context.surroundings.isPortable) return [{ ports }];
  return [
    {
      from: [{ namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': ingressNames.namespace } } }],
      ports,
    },
  ];
}
