// Which connections go where on this machine: every port of every Service and the endpoints behind it.
// Source: Kubernetes, "Virtual IPs and Service Proxies", and KEP-1669 for terminating endpoints.
//
// What always holds: routes are sorted by name, their backends by address and port, so that equal states give
// equal routes. Where no endpoint is ready, those that still serve while they end get the connections.

import { isIngressService } from '../../../cluster/objects/network/ingress.ts';
import { usesKeptTransport } from '../../../cluster/objects/network/kept-connections.ts';
import { isIpv4, parseSubnet } from '../../../cluster/objects/values/ipv4.ts';
import { headlessLabel } from '../../../cluster/objects/objects.ts';
import { allPortsAnnotation, handoverAnnotation, localFallbackAnnotation, sourceRangesOf } from '../../../cluster/objects/network/service-annotations.ts';
import { grantedClaims, nameOfPort } from '../../../cluster/objects/network/service-claims.ts';
import type { Claim } from '../../../cluster/objects/network/service-claims.ts';
import type { EndpointSlice, Service, ServicePort } from '../../../cluster/objects/types.ts';
import type { ObjectKey } from '../../../cluster/ids.ts';
import { isIpv6Range } from '../../../cluster/objects/values/ipv6.ts';
import type { ExternalAddress, Route } from '../../../cluster/ports/traffic.ts';
import { get } from '../../../cluster/state/query.ts';
import { slicesOfService } from '../../../cluster/state/network/service-slices.ts';
import type { State } from '../../../cluster/state/state.ts';
import { candidatesOf, choose } from './backends.ts';
import type { Candidate, Preference } from './backends.ts';
import { accessTo } from './clients.ts';
import { unlistedClaims } from './own-address.ts';
import type { Viewpoint } from './viewpoint.ts';
import { lastPortOf } from '../../../cluster/objects/network/port-ranges.ts';

/** Whatever its value, this label leaves the Service to another proxy. */
const otherProxyLabel = 'service.kubernetes.io/service-proxy-name';

const noNode: Viewpoint = { node: '', zone: undefined, down: new Map() };

/** What was made last of each: machines of one process, as in a simulation, come to the same. */
const made = new WeakMap<Service, Made>();
interface Made {
  readonly of: readonly EndpointSlice[];
  /** For each port of the Service. */
  readonly candidates: readonly (readonly Candidate[])[];
  /** The nodes of the candidates, or their addresses if they name none. */
  readonly hosts: ReadonlySet<string>;
  /** The routes of any node that reaches all of these, unless the Service prefers nearby endpoints. */
  shared?: readonly Route[];
}

/** The routes of one Service, in the order of its ports; none where it is gone or is but a name. */
export function routesOf(state: State, key: ObjectKey, from: Viewpoint = noNode): readonly Route[] {
  const service = get<Service>(state, key);
  if (service === null || service.spec.type === 'ExternalName') return [];
  if (service.metadata.labels?.[otherProxyLabel] !== undefined) return [];
  const { ports = [], internalTrafficPolicy, externalTrafficPolicy, trafficDistribution } = service.spec;
  const slices = proxiedSlices(state, service);
  let known = made.get(service);
  if (known?.of.length !== slices.length || known.of.some((slice, at) => slice !== slices[at])) {
    const candidates = ports.map((port) => candidatesOf(port, slices, service));
    known = { of: slices, candidates, hosts: new Set(candidates.flat().map(({ backend }) => backend.node ?? backend.ip)) };
    made.set(service, known);
  }
  const candidates = withoutStranded(known.candidates, service, from);
  const unlisted = unlistedClaims(state, service, slices, from.object ?? null);
  const build = (): readonly Route[] => ports.map((port, at) => routeOf(service, port, candidates[at] ?? [], from, unlisted));
  const dependsOnNode = hasAny(known.hosts, from.down) || trafficDistribution !== undefined || candidates !== known.candidates
    || internalTrafficPolicy === 'Local' || externalTrafficPolicy === 'Local' || unlisted.length > 0;
  return dependsOnNode ? build() : known.shared ??= build();
}

/** A slice that is marked as headless is only for DNS, even if its Service has a cluster IP. */
function proxiedSlices(state: State, service: Service): readonly EndpointSlice[] {
  const slices = slicesOfService(state, service);
  if (service.spec.clusterIP === 'None') return slices;
  return slices.filter(({ metadata }) => metadata.labels?.[headlessLabel] === undefined);
}

/** A fenced pod on a silent node is about to be replaced, so its clients had better fail at once than fill their pools. */
function withoutStranded(byPort: Made['candidates'], { metadata }: Service, from: Viewpoint): Made['candidates'] {
  const isStranded = ({ isFallback, backend: { node, ip } }: Candidate): boolean =>
    isFallback && node !== undefined && from.stranded?.(node).includes(`${metadata.namespace}/${ip}`) === true;
  // Either all of a port's candidates are a fallback, or none is.
  if (!byPort.some((candidates) => candidates[0]?.isFallback === true && candidates.some(isStranded))) return byPort;
  return byPort.map((candidates) => candidates.filter((candidate) => !isStranded(candidate)));
}

function hasAny(hosts: ReadonlySet<string>, down: Viewpoint['down']): boolean {
  const [fewer, more] = hosts.size < down.size ? [hosts, down] : [down, hosts];
  return [...fewer.keys()].some((host) => more.has(host));
}

const portLabel = ({ name = '', port }: ServicePort): string => (name === '' ? String(port) : name);

const isReady: Preference = ({ ready }) => ready;

function routeOf(service: Service, port: ServicePort, candidates: readonly Candidate[], from: Viewpoint, unlisted: readonly Claim[]): Route {
  const { metadata: { name, namespace = '' }, spec } = service;
  const { clusterIP = '', healthCheckNodePort = 0 } = spec;
  const own = candidates.filter(({ backend }) => backend.node === from.node);
  const internal = spec.internalTrafficPolicy === 'Local';
  // The virtual IP stays on its node whether or not that has an Ingress proxy, so a node without one uses the others'.
  const fallsBack = isIngressService(service) || service.metadata.annotations?.[localFallbackAnnotation] === 'true';
  const external = spec.externalTrafficPolicy === 'Local' && (!fallsBack || own.some(isReady));
  const addresses = externalAddresses(service, port, unlisted);
  const lastPort = lastPortOf(service, nameOfPort(port));
  const affinitySeconds = spec.sessionAffinityConfig?.clientIP?.timeoutSeconds;
  const handover = candidates.some(isReady) ? undefined : service.metadata.annotations?.[handoverAnnotation];
  return {
    name: `${namespace}/${name}:${portLabel(port)}`, protocol: port.protocol ?? 'TCP',
    clusterIP: clusterIP === 'None' ? '' : clusterIP, port: port.port,
    // A range keeps each connection's port, so a node port would lead to that port of the pod, which isn't published.
    ...lastPort === undefined ? { nodePort: port.nodePort ?? 0 } : { nodePort: 0, lastPort },
    backends: choose(candidates, preferences(service, from)),
    ...internal || external ? { local: { internal, external, backends: choose(own, [isReady]) } } : {},
    ...addresses.length > 0 ? { externalAddresses: addresses } : {},
    ...accessTo(service, port),
    ...handover === undefined ? {} : { handover },
    ...usesKeptTransport(service) && { isKept: true },
    ...affinitySeconds === undefined ? {} : { affinitySeconds },
    ...service.metadata.annotations?.[allPortsAnnotation] === 'true' && port === spec.ports?.[0] ? { allPorts: true } : {},
    ...healthCheckNodePort > 0
      ? { healthCheck: { port: healthCheckNodePort, localEndpoints: own.filter(isReady).length } } : {},
  };
}

function preferences({ spec }: Service, from: Viewpoint): readonly Preference[] {
  const status = ({ backend }: Candidate): string => from.down.get(backend.node ?? backend.ip) ?? 'alive';
  const all: Preference[] = [(candidate) => status(candidate) !== 'dead', isReady];
  // Avoiding a suspected node halves the outage. It costs nothing if the suspicion is wrong, except with sessions.
  if (spec.sessionAffinity !== 'ClientIP') all.push((candidate) => status(candidate) === 'alive');
  if (spec.trafficDistribution === 'PreferSameNode') all.push(({ backend }) => backend.node === from.node);
  if (spec.trafficDistribution !== undefined && from.zone !== undefined) all.push(({ zone }) => zone === from.zone);
  return all;
}

function externalAddresses(service: Service, port: ServicePort, unlisted: readonly Claim[]): readonly ExternalAddress[] {
  const { spec, status } = service;
  const ranges = sourceRangesOf(service), ipv6SourceRanges = ranges.filter(isIpv6Range);
  const sourceRanges = ranges.length === 0 ? null : ranges.flatMap((range) => parseSubnet(range) ?? []);
  const granted = new Set(grantedClaims(service).filter((claim) => claim.port === nameOfPort(port)).map(({ ip }) => ip));
  const ingress = (status?.loadBalancer?.ingress ?? []).filter(({ ip = '' }) => granted.has(ip));
  const own = unlisted.filter((claim) => claim.port === nameOfPort(port));
  return [
    ...[...ingress.filter(({ ipMode }) => ipMode !== 'Proxy'), ...own]
      .map(({ ip = '' }) => ({ ip, sourceRanges, ...ipv6SourceRanges.length > 0 ? { ipv6SourceRanges } : {} })),
    ...(spec.externalIPs ?? []).map((ip) => ({ ip, sourceRanges: null, isExternalIP: true })),
  ].filter(({ ip }) => isIpv4(ip));
}
