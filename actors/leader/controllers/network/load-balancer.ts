// Publishes the addresses of LoadBalancer Services in their status: a floating address each if the cluster has a range
// for that, and otherwise the nodes' own. Only one Service can have a given port on the nodes, so all Services are
// reconciled under one key.

import { sameContent } from '../../../../cluster/canonical.ts';
import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import { podNetworkLimits } from '../../../../cluster/limits/pod-network.ts';
import { isReadyNode, withCondition } from '../../../../cluster/objects/conditions.ts';
import { floatingIps } from '../../../../cluster/objects/network/floating-ip.ts';
import { isIngressService } from '../../../../cluster/objects/network/ingress.ts';
import { isIpv4 } from '../../../../cluster/objects/values/ipv4.ts';
import type { NetworkAccess } from '../../../../cluster/objects/network/network-access.ts';
import { networkConfigKey } from '../../../../cluster/objects/network/network-config.ts';
import { internalAddress, owningPeer } from '../../../../cluster/objects/network/node-network.ts';
import { portName, portsOfNode, reservedPorts } from '../../../../cluster/objects/network/node-ports.ts';
import { keyOf, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import { isEnded } from '../../../../cluster/objects/kinds/pod-state.ts';
import {
  excludeFromBalancersLabel,
  externalIpClaims,
  hostPortClaims,
  internalAddressError,
  loadBalancerCondition as conditionType,
  nameOfPort,
  nodePortClaims,
} from '../../../../cluster/objects/network/service-claims.ts';
import { rfc3339 } from '../../../../cluster/objects/values/time.ts';
import type { EndpointSlice, Node, Pod, Service } from '../../../../cluster/objects/types.ts';
import { floatingIpAt, floatingIpSettingsOf, usesFloatingIps } from '../../../../cluster/state/network/floating-ips.ts';
import { supports } from '../../../../cluster/state/level.ts';
import {
  internalRanges,
  networkAccessOf,
  networkSettingsName,
} from '../../../../cluster/state/network/network-settings.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import { slicesOfService } from '../../../../cluster/state/network/service-slices.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import type { ControllerDefinition, Reconciliation, Step } from '../controller.ts';
import {
  balancedServices,
  hasOtherWriter,
  ingressOf,
  isLoadBalancer,
  ownStatus,
  serviceOfSlice,
} from './balanced-services.ts';
import { trackClearedStatuses } from './cleared-status.ts';
import type { ClearedStatuses } from './cleared-status.ts';
import { planFloatingIps } from './floating-ip-plan.ts';
import type { Allotment } from './floating-ip-plan.ts';
import { portHolders } from './port-holders.ts';
import type { PortHolders } from './port-holders.ts';
import { localFallbackAnnotation } from '../../../../cluster/objects/network/service-annotations.ts';
import { unguarded } from '../culprits.ts';
import type { PerObject } from '../culprits.ts';
import { isWitnessNode } from '../../../../cluster/objects/records/nodes/witness.ts';
import { isOfProject } from '../../../../cluster/objects/records/projects/project-runs.ts';

const theKey = 'load-balancer/cluster';

export function createLoadBalancerController(): ControllerDefinition {
  const cleared = trackClearedStatuses();
  return {
    name: 'load-balancer',
    component: 'service-controller',
    isPaced: true,
    keysOf(state, change) {
      if (splitKey(change.key).resource === resources.services) cleared.observe(change);
      return matters(state, change) ? [theKey] : [];
    },
    allKeys: () => [theKey],
    reconcile: (state, _, { nowWallMs, each = unguarded }) => reconcile(state, cleared, nowWallMs, each),
  };
}

function matters(state: State, change: Change): boolean {
  const { type, key, object, previous } = change,
    { resource } = splitKey(key);
  const hasPorts = (service: Service | null): boolean =>
    service !== null &&
    (isLoadBalancer(service) || nodePortClaims(service).length + externalIpClaims(service).length > 0);
  if (resource === resources.services) return hasPorts(object as Service) || hasPorts(previous as Service | null);
  if (resource === resources.pods) {
    const isFreed = type === 'DELETED' || isEnded(object as Pod);
    return isFreed && hostPortClaims((previous ?? object) as Pod).length > 0;
  }
  if (resource === resources.endpointSlices) return followsSlice(state, change);
  if (resource !== resources.nodes) return resource === floatingIps || key === networkConfigKey;
  // Whether a node can hold a floating address depends on much more of it.
  if (type !== 'MODIFIED' || usesFloatingIps(state)) return true;
  const access = networkAccessOf(state);
  const traitsOf = (node: Node): unknown => [
    internalAddress(node),
    eligibleNodes([node]).length,
    [...portsOfNode(node, access), ...reservedPorts(node, access)],
  ];
  return !sameContent(traitsOf(object as Node), traitsOf(previous as Node));
}

/** Endpoints count only for local traffic, and where a pod on the host's network is the program that has a port. */
function followsSlice(state: State, change: Change): boolean {
  const service = serviceOfSlice(state, change);
  if (service === null || !isLoadBalancer(service)) return false;
  if (service.spec.externalTrafficPolicy === 'Local') return true;
  const endpoints = [change.object, change.previous].flatMap(
    (slice) => (slice as EndpointSlice | null)?.endpoints ?? [],
  );
  return endpoints.some(({ nodeName = '', addresses }) => {
    const node = get<Node>(state, objectKey(resources.nodes, '', nodeName));
    return node === null || addresses.includes(internalAddress(node) ?? '');
  });
}

interface Assignment {
  readonly addresses: readonly string[];
  readonly reason: string;
  readonly message: string;
}

const pending = (reason: string, message: string): Assignment => ({ addresses: [], reason, message });
const ensured = { reason: 'EnsuredLoadBalancer', message: 'Ensured load balancer' };
const contested = pending(
  'StatusCleared',
  "another controller keeps clearing this Service's status, so Shoal is backing off; " +
    `to leave load balancers to that controller, set \`loadBalancer: none\` in ${networkSettingsName}`,
);

function reconcile(state: State, cleared: ClearedStatuses, nowWallMs: number, each: PerObject): Reconciliation {
  const ours = balancedServices(state, each),
    isOurs = new Set(ours),
    waits = cleared.waits(ours, nowWallMs);
  const others = list<Service>(state, resources.services).filter((service) => !isOurs.has(service));
  const steps = others.flatMap(
    (service) =>
      each.attempt(resources.services, service, () => (ownStatus(service) === null ? null : release(service))) ?? [],
  );
  if (ours.length === 0) return { steps };
  const nodes = list<Node>(state, resources.nodes),
    floating = planFloatingIps(state, each);
  const holders = portHolders(state, [...ours, ...others], nodes, each);
  function serve(service: Service): void {
    const allotment = floating.get(keyOf(resources.services, service));
    const assignment = waits.has(service.metadata.uid)
      ? backOff(service)
      : isIngressService(service)
        ? assignIngress(state, service, allotment, nodes, holders)
        : allotment === undefined
          ? assignNodes(state, service, nodes, holders)
          : assignFloating(state, service, allotment, holders);
    if (assignment !== null) steps.push(...publish(state, service, assignment, nowWallMs));
  }
  for (const service of ours) each.attempt(resources.services, service, () => serve(service));
  const { reason, message } = contested;
  const notes = ours
    .filter(({ metadata }) => waits.get(metadata.uid)?.isNew)
    .map((object) => ({ object, type: 'Warning', reason, message }) as const);
  return waits.size === 0
    ? { steps }
    : { steps, notes, requeueAfterMs: Math.min(...[...waits.values()].map(({ leftMs }) => leftMs)) };
}

/** A controller that has removed the condition as well would remove it again. */
const backOff = (service: Service): Assignment | null => (ownStatus(service) === 'True' ? contested : null);

/**
 * DNS records point at the Ingress controller, so it keeps the nodes' addresses when it gets one of the range.
 * It is also served on the virtual IP.
 */
function assignIngress(
  state: State,
  service: Service,
  allotment: Allotment | undefined,
  nodes: readonly Node[],
  holders: PortHolders,
): Assignment | null {
  const isOnNodes =
    allotment === undefined || nodes.some((node) => ingressOf(service).includes(internalAddress(node) ?? ''));
  const parts = [
    allotment && assignFloating(state, service, allotment, holders),
    // With `spec.loadBalancerIP` in the range, that is all that it asks for.
    isOnNodes && !(allotment && service.spec.loadBalancerIP) ? assign(state, service, nodes, holders) : null,
  ].filter((part) => part !== null && part !== undefined);
  const addresses = [...takeVirtualIp(state, service, nodes, holders), ...parts.flatMap((part) => part.addresses)];
  const outcome = parts.find(({ reason }) => reason !== ensured.reason) ?? parts[0];
  return outcome === undefined ? null : { ...outcome, addresses };
}

/** A compose project's domain points at the virtual IP, so its published ports are served there too. */
function assignNodes(state: State, service: Service, nodes: readonly Node[], holders: PortHolders): Assignment {
  const assignment = assign(state, service, nodes, holders);
  const { spec, metadata } = service;
  // The address doesn't follow the Service's pods.
  const worksOnAnyNode =
    spec.externalTrafficPolicy !== 'Local' || metadata.annotations?.[localFallbackAnnotation] === 'true';
  if (!isOfProject(service) || !worksOnAnyNode || spec.loadBalancerIP || assignment.addresses.length === 0)
    return assignment;
  const addresses = [...takeVirtualIp(state, service, nodes, holders), ...assignment.addresses];
  return { ...assignment, addresses: addresses.slice(0, podNetworkLimits.ingressAddressesMax) };
}

/** Empty if there is none, if another Service has one of the ports there, or if it would hide a program of every node. */
function takeVirtualIp(state: State, service: Service, nodes: readonly Node[], holders: PortHolders): string[] {
  const ip = floatingIpSettingsOf(state).virtualIP;
  if (ip === null || floatingIpAt(state, ip)?.phase !== 'active') return [];
  const access = networkAccessOf(state);
  const slices = slicesOfService(state, service);
  const claims = (service.spec.ports ?? []).map((port) => ({ ip, port: nameOfPort(port) }));
  const isGranted =
    reservedPort(service, nodes, access) === null &&
    nodes.some((node) => conflictOn(node, service, slices, access) === null) &&
    holders.take(service, claims) === null;
  return isGranted ? [ip] : [];
}

/** Null while the address is being checked. The Service stays on the nodes until then, if it was served there. */
function assignFloating(
  state: State,
  service: Service,
  { ip, ownerUid, refusal }: Allotment,
  holders: PortHolders,
): Assignment | null {
  if (refusal !== null) return pending(refusal.reason, refusal.message);
  const record = ip === null ? null : floatingIpAt(state, ip);
  if (ip === null || record?.phase !== 'active' || record.ownerUid !== ownerUid) {
    const isGivenAway = (old: string): boolean =>
      old !== ip &&
      old !== floatingIpSettingsOf(state).virtualIP &&
      (floatingIpAt(state, old)?.ownerUid ?? service.metadata.uid) !== service.metadata.uid;
    return ingressOf(service).some(isGivenAway) ? pending('AddressInUse', 'its former address has a new owner') : null;
  }
  const taken = holders.take(
    service,
    (service.spec.ports ?? []).map((port) => ({ ip, port: nameOfPort(port) })),
  );
  return taken === null ? { addresses: [ip], ...ensured } : pending('PortInUse', `${taken}; choose another port`);
}

function assign(state: State, service: Service, all: readonly Node[], holders: PortHolders): Assignment {
  const { loadBalancerIP = '', ports = [] } = service.spec,
    access = networkAccessOf(state);
  if (loadBalancerIP !== '' && !isIpv4(loadBalancerIP)) {
    return pending('InvalidAddress', 'spec.loadBalancerIP must be an IPv4 address');
  }
  const internal = loadBalancerIP === '' ? null : internalAddressError(loadBalancerIP, internalRanges(state), access);
  if (internal !== null) return pending('InvalidAddress', `spec.loadBalancerIP ${internal}; choose another address`);
  if (loadBalancerIP === floatingIpSettingsOf(state).virtualIP) {
    return pending(
      'AddressInUse',
      `${loadBalancerIP} belongs to the cluster's API; choose another spec.loadBalancerIP`,
    );
  }

  const named = all.filter((node) => internalAddress(node) === loadBalancerIP);
  const onNodes = loadBalancerIP === '' || named.length > 0;
  const reserved = onNodes ? reservedPort(service, all, access) : null;
  const taken =
    reserved ??
    holders.take(
      service,
      ports.map((port) => ({ ip: loadBalancerIP, port: nameOfPort(port) })),
    );
  if (taken !== null) return pending('PortInUse', `${taken}; choose another port or use the node port`);
  if (!onNodes) return { addresses: [loadBalancerIP], ...ensured };

  const candidates = loadBalancerIP === '' ? eligibleNodes(all) : named;
  if (candidates.length === 0)
    return pending('NoNodes', 'every node is either not ready or excluded from load balancers');
  const endpoints = slicesOfService(state, service);
  const conflicts = candidates.map((node) => conflictOn(node, service, endpoints, access));
  const [conflict] = conflicts.filter((each) => each !== null);
  const addresses = addressesOf(
    service,
    candidates.filter((_, at) => conflicts[at] === null),
    endpoints,
  );
  if (conflict === undefined) return { addresses, ...ensured };
  const advice = `choose another port, or add it to takeoverPorts in ${networkSettingsName}`;
  const message = `${conflict}${addresses.length === 0 ? '' : ', so the Service is served only on other nodes'}; ${advice}`;
  return { addresses, reason: 'PortInUse', message };
}

/** Redirecting one of these would lock the operator out or split the cluster, even if only some nodes use it. */
function reservedPort({ spec }: Service, nodes: readonly Node[], access: NetworkAccess): string | null {
  for (const port of (spec.ports ?? []).map(nameOfPort)) {
    const user = nodes.map((node) => reservedPorts(node, access).get(port)).find((each) => each !== undefined);
    if (user !== undefined) return `port ${port} on the nodes is used by ${user}`;
  }
  return null;
}

function eligibleNodes(nodes: readonly Node[]): readonly Node[] {
  return nodes.filter(
    (node) =>
      owningPeer(node) !== null &&
      !isWitnessNode(node) &&
      node.metadata.labels?.[excludeFromBalancersLabel] === undefined &&
      isReadyNode(node),
  );
}

/** A program that listens on the port is no obstacle if it is the Service's own pod, on the host's network. */
function conflictOn(
  node: Node,
  { spec }: Service,
  slices: readonly EndpointSlice[],
  access: NetworkAccess,
): string | null {
  const users = portsOfNode(node, access),
    address = internalAddress(node) ?? '';
  const isEndpoint = (name: string): boolean =>
    slices.some(
      ({ ports = [], endpoints }) =>
        ports.some(({ port = 0, protocol }) => portName(port, protocol) === name) &&
        endpoints?.some(({ addresses }) => addresses.includes(address)) === true,
    );
  const port = (spec.ports ?? []).map(nameOfPort).find((name) => users.has(name) && !isEndpoint(name));
  return port === undefined ? null : `port ${port} on node ${node.metadata.name} is used by ${users.get(port)}`;
}

function addressesOf(service: Service, usable: readonly Node[], slices: readonly EndpointSlice[]): readonly string[] {
  let nodes = usable;
  if (service.spec.externalTrafficPolicy === 'Local') {
    const ready = slices
      .flatMap((slice) => slice.endpoints ?? [])
      .filter(({ conditions }) => conditions?.ready !== false);
    const names = new Set(ready.map(({ nodeName }) => nodeName));
    const serving = nodes.filter(({ metadata }) => names.has(metadata.name));
    // Nodes that pass connections on keep their addresses, after those where a pod sees its client's.
    if (service.metadata.annotations?.[localFallbackAnnotation] === 'true') nodes = [...serving, ...nodes];
    else if (serving.length > 0) nodes = serving;
  }
  const addresses = new Set(nodes.flatMap((node) => internalAddress(node) ?? []));
  return [...addresses].slice(0, podNetworkLimits.ingressAddressesMax);
}

function publish(state: State, service: Service, assignment: Assignment, nowWallMs: number): readonly Step[] {
  const { addresses, reason, message } = assignment;
  // The nodes serve only the ports listed here, so one that is added later gets no traffic until it is granted.
  const ports = (service.spec.ports ?? []).map(({ port, protocol = 'TCP' }) => ({ port, protocol }));
  const granted = supports(state, 'port-guards') ? { ports } : {};
  const ready = addresses.length > 0;
  const condition = { type: conditionType, status: ready ? 'True' : 'False', reason, message } as const;
  const status = {
    loadBalancer: ready ? { ingress: addresses.map((ip) => ({ ip, ipMode: 'VIP', ...granted })) } : {},
    conditions: withCondition(service.status?.conditions, condition, rfc3339(nowWallMs)),
  };
  if (sameContent(status, service.status)) return [];
  return [
    {
      ops: [updateOp(resources.services, service, { ...service, status })],
      about: service,
      notes:
        assignment === contested
          ? []
          : [{ object: service, type: reason === ensured.reason ? 'Normal' : 'Warning', reason, message }],
    },
  ];
}

/** Removes what this controller wrote. */
function release(service: Service): Step {
  const conditions = service.status?.conditions?.filter(({ type }) => type !== conditionType) ?? [];
  const loadBalancer = hasOtherWriter(service) ? (service.status?.loadBalancer ?? {}) : {};
  const status = conditions.length === 0 ? { loadBalancer } : { loadBalancer, conditions };
  return { ops: [updateOp(resources.services, service, { ...service, status })], about: service };
}
