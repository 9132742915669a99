// ServiceAddresses: keeps a Service from taking traffic that is meant for someone else. Every node redirects the
// addresses that a Service names, so a free choice would let its author intercept any connection (CVE-2020-8554).
// Only what a write adds is checked, so stored Services stay writable.

import { inRanges } from '../../objects/network/floating-ip-settings.ts';
import { contains } from '../../objects/values/ipv4.ts';
import { networkConfigKey, parseNetworkConfig } from '../../objects/network/network-config.ts';
import { internalAddress } from '../../objects/network/node-network.ts';
import { reservedPorts } from '../../objects/network/node-ports.ts';
import { portRangesAnnotation } from '../../objects/network/port-ranges.ts';
import { resources } from '../../objects/objects.ts';
import {
  collide,
  externalIpClaims,
  grantedClaims,
  hostPortClaims,
  internalAddressError,
  nameOfPort,
  nodePortClaims,
  withRanges,
} from '../../objects/network/service-claims.ts';
import type { Claim } from '../../objects/network/service-claims.ts';
import type { ConfigMap, KubeObject, Node, Pod, Service } from '../../objects/types.ts';
import type { Problem } from '../../protocol/status.ts';
import { nodePortMax, nodePortMin } from '../../state/allocate.ts';
import { floatingIpSettingsOf } from '../../state/network/floating-ips.ts';
import { internalRanges, networkAccessOf, networkSettingsName } from '../../state/network/network-settings.ts';
import { get, list } from '../../state/query.ts';
import type { State } from '../../state/state.ts';
import { authorize } from '../access/authorize.ts';
import { denied } from '../policy/attributes.ts';
import type { Admission } from '../policy/attributes.ts';
import { checkNetworkSettings } from './network-settings.ts';

const isServiceWrite = ({ writing: { route }, object }: Admission, subresource = ''): boolean =>
  route.resourceName === resources.services && route.subresource === subresource && object !== null;

export function checkServiceAddresses(write: Admission): Problem | null {
  const isStatus = isServiceWrite(write, 'status');
  if (!isStatus && !isServiceWrite(write)) return checkNetworkSettings(write);
  if (isStatus && isBalancerController(write)) return null;
  const { state } = write.writing,
    service = write.object as Service,
    old = write.old as Service | null;
  const swallowed = isStatus || old === null ? undefined : swallowedClaim(state, service, old);
  if (swallowed !== undefined) return denied(write, `${conflictText(swallowed)}; choose another range`);
  const added = (claimsOf: (each: Service) => readonly Claim[]): readonly Claim[] => {
    const before = new Set(old === null ? [] : withRanges(old, claimsOf(old)).map(({ ip, port }) => `${ip}:${port}`));
    return withRanges(service, claimsOf(service)).filter(({ ip, port }) => !before.has(`${ip}:${port}`));
  };
  const external = added(isStatus ? grantedClaims : externalIpClaims),
    balanced = added((each) => balancerIpClaims(state, each));
  const exclusive = [...external, ...added(nodePortClaims)];
  if (exclusive.length === 0 && balanced.length === 0) return null;

  const nodes = nodeAddresses(state);
  const isAdministrator = mayEditSettings(write);
  // A load balancer gets the nodes' addresses anyway.
  const refusal =
    addressRefusal(state, isStatus ? 'status.loadBalancer' : 'spec.externalIPs', external, isAdministrator) ??
    addressRefusal(
      state,
      'spec.loadBalancerIP',
      balanced.filter(({ ip }) => !nodes.has(ip)),
      isAdministrator,
    ) ??
    virtualIpRefusal(state, external);
  if (refusal !== null) return denied(write, refusal);
  const taken = takenClaim(state, service, exclusive, nodes);
  if (taken === undefined) return null;
  const conflict = conflictText(taken);
  if (!isAdministrator) return denied(write, `${conflict}; choose another port`);
  write.warnings.push(conflict);
  return null;
}

const nodeAddresses = (state: State): ReadonlySet<string> =>
  new Set(list<Node>(state, resources.nodes).flatMap((node) => internalAddress(node) ?? []));

const conflictText = ({ ip, port }: Claim): string =>
  `port ${port} on ${ip || 'the nodes'} is in use in another namespace`;

/**
 * A port of another namespace that a longer range would cover. A grant names only a range's first port, so the load
 * balancer would count the new ones as granted too, and close the other Service.
 */
function swallowedClaim(state: State, service: Service, old: Service): Claim | undefined {
  const ranges = service.metadata.annotations?.[portRangesAnnotation];
  if (ranges === undefined || ranges === old.metadata.annotations?.[portRangesAnnotation]) return undefined;
  const nodes = nodeAddresses(state);
  const firsts = grantedClaims(old).map(({ ip, port }) => ({ ip: nodes.has(ip) ? '' : ip, port }));
  const distinct = [...new Map(firsts.map((claim) => [`${claim.ip}:${claim.port}`, claim])).values()];
  const before = new Set(withRanges(old, distinct).map(({ port }) => port));
  const gained = withRanges(service, distinct).filter(({ port }) => !before.has(port));
  return takenClaim(state, service, gained, nodes);
}

/** Another controller checks the address against its own pools. */
function balancerIpClaims(state: State, { spec }: Service): readonly Claim[] {
  const { type, loadBalancerIP: ip, loadBalancerClass, ports = [] } = spec;
  if (type !== 'LoadBalancer' || !ip || loadBalancerClass !== undefined) return [];
  if (parseNetworkConfig(get<ConfigMap>(state, networkConfigKey))?.loadBalancer === 'none') return [];
  // The load balancer gives an address of its own range to only one Service.
  if (inRanges(floatingIpSettingsOf(state).ranges, ip)) return [];
  return ports.map((port) => ({ ip, port: nameOfPort(port) }));
}

function mayUpdate(
  {
    writing: {
      request: { user },
      state,
    },
  }: Admission,
  path: string,
  namespace = '',
  name = '',
): boolean {
  const [resource = '', subresource = ''] = path.split('/');
  return (
    user !== null &&
    ['update', 'patch'].some(
      (verb) =>
        authorize({ verb, group: '', version: 'v1', resource, subresource, namespace, name }, user, state).allowed,
    )
  );
}

/** Such a user could allow any address. */
const mayEditSettings = (write: Admission): boolean => mayUpdate(write, 'configmaps', 'kube-system', 'shoal-network');

/** It writes the status of Services in all namespaces. */
const isBalancerController = (write: Admission): boolean => mayUpdate(write, 'services/status');

function addressRefusal(
  state: State,
  field: string,
  claims: readonly Claim[],
  isAdministrator: boolean,
): string | null {
  const access = networkAccessOf(state),
    internal = internalRanges(state);
  for (const ip of new Set(claims.map((claim) => claim.ip))) {
    const error = internalAddressError(ip, internal, access);
    if (error !== null) return `${field}: ${error}; choose another address`;
    if (isAdministrator || access.serviceAddressRanges.some((range) => contains(range, ip))) continue;
    return (
      `${field}: only an administrator may give a Service the address ${ip}, or more ports on it; ` +
      `ask one to add it to serviceAddressRanges in ${networkSettingsName}`
    );
  }
  return null;
}

function virtualIpRefusal(state: State, claims: readonly Claim[]): string | null {
  const { virtualIP } = floatingIpSettingsOf(state),
    access = networkAccessOf(state);
  for (const { port } of claims.filter(({ ip }) => ip === virtualIP)) {
    const user = list<Node>(state, resources.nodes)
      .map((node) => reservedPorts(node, access).get(port))
      .find(Boolean);
    if (user !== undefined)
      return `port ${port} on the virtual IP ${virtualIP} is used by ${user}; choose another port`;
  }
  return null;
}

/** Two node ports never collide, because the allocator refuses the second. */
function takenClaim(
  state: State,
  service: Service,
  claims: readonly Claim[],
  nodes: ReadonlySet<string>,
): Claim | undefined {
  if (claims.length === 0) return undefined;
  const isForeign = ({ metadata }: KubeObject): boolean => metadata.namespace !== service.metadata.namespace;
  const services = list<Service>(state, resources.services).filter(isForeign);
  const byPort = (all: readonly Claim[]): ReadonlyMap<string, readonly Claim[]> => Map.groupBy(all, ({ port }) => port);
  const nodePorts = byPort(services.flatMap(nodePortClaims));
  const others = byPort([
    ...services.flatMap((other) => withRanges(other, [...grantedClaims(other), ...externalIpClaims(other)])),
    ...list<Pod>(state, resources.pods).filter(isForeign).flatMap(hostPortClaims),
  ]);
  const allocated = new Set(
    nodePortClaims({ ...service, spec: { ports: service.spec.ports ?? [] } }).map(({ port }) => port),
  );
  return claims.find((claim) => {
    const rivals = [...(others.get(claim.port) ?? [])];
    if (claim.ip !== '' || !allocated.has(claim.port)) rivals.push(...(nodePorts.get(claim.port) ?? []));
    return rivals.some((rival) => collide(claim, rival, nodes));
  });
}

/**
 * Gives a new load balancer port in the node port range the same number as its node port, if that is free. The
 * allocator then can't hand the number to another Service, whose node port would hide the load balancer.
 */
export function reserveBalancerPorts(write: Admission, object: KubeObject): KubeObject {
  const service = object as Service;
  if (!isServiceWrite(write) || service.spec?.type !== 'LoadBalancer') return object;
  const before = new Set((write.old as Service | null)?.spec.ports?.filter(({ nodePort }) => nodePort).map(nameOfPort));
  const { ports = [] } = service.spec;
  const wanting = ports.filter(
    (each) => !each.nodePort && each.port >= nodePortMin && each.port <= nodePortMax && !before.has(nameOfPort(each)),
  );
  if (wanting.length === 0) return object;
  const used = new Set(
    [service, ...list<Service>(write.writing.state, resources.services)]
      .flatMap(({ spec }) => spec.ports ?? [])
      .map(({ nodePort }) => nodePort),
  );
  const reserved = ports.map((each) =>
    wanting.includes(each) && !used.has(each.port) ? { ...each, nodePort: each.port } : each,
  );
  return { ...service, spec: { ...service.spec, ports: reserved } } as Service;
}
