// Publishes the addresses of LoadBalancer Services in their status: a floating address each if the cluster has a range
// for that, and otherwise the nodes' own. Only one Service can have a given port on the nodes, so all Services are
// reconciled under one key.

import { sameContent } from '../../../../cluster/canonical.ts';
import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import { podNetworkLimits } from '../../../../cluster/limits/pod-network.ts';
import { withCondition } from '../../../../cluster/objects/conditions.ts';
import { floatingIps } from '../../../../cluster/objects/network/floating-ip.ts';
import { isIngressService } from '../../../../cluster/objects/network/ingress.ts';
import { isIpv4 } from '../../../../cluster/objects/values/ipv4.ts';
import type { NetworkAccess } from '../../../../cluster/objects/network/network-access.ts';
import { networkConfigKey } from '../../../../cluster/objects/network/network-config.ts';
import { internalAddress } from '../../../../cluster/objects/network/node-network.ts';
import { portName, portsOfNode, reservedPorts } from '../../../../cluster/objects/network/node-ports.ts';
import { keyOf, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import { isEnded } from '../../../../cluster/objects/kinds/pod-state.ts';
import {
  hostPortClaims,
  internalAddressError,
  loadBalancerCondition as conditionType,
  mayServeBalancers,
  nameOfPort,
  portNamesOf,
} from '../../../../cluster/objects/network/service-claims.ts';
import { rfc3339 } from '../../../../cluster/objects/values/time.ts';
import type { EndpointSlice, Node, Pod, Service } from '../../../../cluster/objects/types.ts';
import { floatingIpAt, floatingIpSettingsOf, usesFloatingIps } from '../../../../cluster/state/network/floating-ips.ts';
import {
  internalRanges,
  networkAccessOf,
  networkSettingsName,
} from '../../../../cluster/state/network/network-settings.ts';
import { get } from '../../../../cluster/state/query.ts';
import { slicesOfService } from '../../../../cluster/state/network/service-slices.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import type { ControllerDefinition, Reconciliation, Step } from '../controller.ts';
import {
  balancedServices,
  exposedServices,
  hasOtherWriter,
  hasOuterPorts,
  ingressOf,
  isLoadBalancer,
  ownStatus,
  serviceOfSlice,
} from './balanced-services.ts';
import {
  allNodes,
  eligibleAmong,
  eligibleNodes,
  isEligible,
  nodesAt,
  nodesUsing,
  reservedFor,
} from './balancer-nodes.ts';
import type { Nodes } from './balancer-nodes.ts';
import { trackClearedStatuses } from './cleared-status.ts';
import type { ClearedStatuses } from './cleared-status.ts';
import { changesHolding } from './floating-ip-holders.ts';
import { planFloatingIps } from './floating-ip-plan.ts';
import type { Allotment } from './floating-ip-plan.ts';
import { portHolders } from './port-holders.ts';
import type { PortHolders } from './port-holders.ts';
import { localFallbackAnnotation } from '../../../../cluster/objects/network/service-annotations.ts';
import { unguarded } from '../culprits.ts';
import type { PerObject } from '../culprits.ts';
import { isOfProject } from '../../../../cluster/objects/records/projects/project-runs.ts';
import { portsBehind } from '../../../../cluster/objects/network/port-ranges.ts';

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
  if (resource === resources.services)
    return hasOuterPorts(object as Service) || hasOuterPorts(previous as Service | null);
  if (resource === resources.pods) {
    const isFreed = type === 'DELETED' || isEnded(object as Pod);
    return isFreed && hostPortClaims((previous ?? object) as Pod).length > 0;
  }
  if (resource === resources.endpointSlices) return followsSlice(state, change);
  if (resource !== resources.nodes) return resource === floatingIps || key === networkConfigKey;
  if (type !== 'MODIFIED' || (usesFloatingIps(state) && changesHolding(change))) return true;
  const access = networkAccessOf(state);
  const traitsOf = (node: Node): unknown => [
    internalAddress(node),
    isEligible(node),
    mayServeBalancers(node),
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
  const others = exposedServices(state)
    .values()
    .filter((service) => !isOurs.has(service));
  const steps = others.flatMap(
    (service) =>
      each.attempt(resources.services, service, () => (ownStatus(service) === null ? null : release(service))) ?? [],
  );
  if (ours.length === 0) return { steps };
  const floating = planFloatingIps(state, each);
  const holders = portHolders(state, [...ours, ...others], each);
  function serve(service: Service): void {
    const allotment = floating.get(keyOf(resources.services, service));
    const assignment = waits.has(service.metadata.uid)
      ? backOff(service)
      : isIngressService(service)
        ? assignIngress(state, service, allotment, holders)
        : allotment === undefined
          ? assignNodes(state, service, holders)
          : assignFloating(state, service, allotment, holders);
    if (assignment !== null) steps.push(...publish(service, assignment, nowWallMs));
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
  holders: PortHolders,
): Assignment | null {
  const isOnNodes = allotment === undefined || ingressOf(service).some((ip) => nodesAt(state, ip).length > 0);
  const parts = [
    allotment && assignFloating(state, service, allotment, holders),
    // With `spec.loadBalancerIP` in the range, that is all that it asks for.
    isOnNodes && !(allotment && service.spec.loadBalancerIP) ? assign(state, service, holders) : null,
  ].filter((part) => part !== null && part !== undefined);
  const addresses = [...takeVirtualIp(state, service, holders), ...parts.flatMap((part) => part.addresses)];
  const outcome = parts.find(({ reason }) => reason !== ensured.reason) ?? parts[0];
  return outcome === undefined ? null : { ...outcome, addresses };
}

/** A compose project's domain points at the virtual IP, so its published ports are served there too. */
function assignNodes(state: State, service: Service, holders: PortHolders): Assignment {
  const assignment = assign(state, service, holders);
  const { spec, metadata } = service;
  // The address doesn't follow the Service's pods.
  const worksOnAnyNode =
    spec.externalTrafficPolicy !== 'Local' || metadata.annotations?.[localFallbackAnnotation] === 'true';
  if (!isOfProject(service) || !worksOnAnyNode || spec.loadBalancerIP || assignment.addresses.length === 0)
    return assignment;
  const addresses = [...takeVirtualIp(state, service, holders), ...assignment.addresses];
  return { ...assignment, addresses: addresses.slice(0, podNetworkLimits.ingressAddressesMax) };
}

/** Empty if there is none, if another Service has one of the ports there, or if it would hide a program of every node. */
function takeVirtualIp(state: State, service: Service, holders: PortHolders): string[] {
  const ip = floatingIpSettingsOf(state).virtualIP;
  if (ip === null || floatingIpAt(state, ip)?.phase !== 'active') return [];
  const access = networkAccessOf(state);
  const slices = slicesOfService(state, service);
  const claims = (service.spec.ports ?? []).map((port) => ({ ip, port: nameOfPort(port) }));
  const isGranted =
    reservedPort(state, service, access) === null &&
    allNodes(state).some((node) => conflictOn(node, service, slices, access) === null) &&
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

function assign(state: State, service: Service, holders: PortHolders): Assignment {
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

  const named = nodesAt(state, loadBalancerIP);
  const onNodes = loadBalancerIP === '' || named.length > 0;
  const reserved = onNodes ? reservedPort(state, service, access) : null;
  const taken =
    reserved ??
    holders.take(
      service,
      ports.map((port) => ({ ip: loadBalancerIP, port: nameOfPort(port) })),
    );
  if (taken !== null) return pending('PortInUse', `${taken}; choose another port or use the node port`);
  if (!onNodes) return { addresses: [loadBalancerIP], ...ensured };

  if (loadBalancerIP === '' && servingNodes(state, service).next().done === true)
    return pending('NoNodes', 'every node is either not ready or excluded from load balancers');
  const slices = slicesOfService(state, service);
  const conflictOf = (node: Node): string | null => conflictOn(node, service, slices, access);
  const candidates = loadBalancerIP === '' ? candidatesFor(state, service, slices) : [named.values()];
  const addresses = addressesOf(
    service,
    candidates.map((nodes) => nodes.filter((node) => conflictOf(node) === null)),
  );
  const suspects = loadBalancerIP === '' ? firstInConflict(state, service, access, conflictOf) : named;
  const [conflict] = suspects.flatMap((node) => conflictOf(node) ?? []);
  if (conflict === undefined) return { addresses, ...ensured };
  const advice = `choose another port, or add it to takeoverPorts in ${networkSettingsName}`;
  const message = `${conflict}${addresses.length === 0 ? '' : ', so the Service is served only on other nodes'}; ${advice}`;
  return { addresses, reason: 'PortInUse', message };
}

/** Redirecting one of these would lock the operator out or split the cluster, even if only some nodes use it. */
function reservedPort(state: State, service: Service, access: NetworkAccess): string | null {
  for (const port of portNamesOf(service)) {
    const user = reservedFor(state, port, access);
    if (user !== undefined) return `port ${port} on the nodes is used by ${user}`;
  }
  return null;
}

/** For each of the Service's ports, the first eligible node that uses it and has a conflict. Sorted by name. */
function firstInConflict(
  state: State,
  service: Service,
  access: NetworkAccess,
  conflictOf: (node: Node) => string | null,
): Node[] {
  return portNamesOf(service)
    .filter((port) => !access.takeoverPorts.includes(port))
    .flatMap((port) => nodesUsing(state, port).find((node) => isEligible(node) && conflictOf(node) !== null) ?? [])
    .sort((a, b) => (a.metadata.name < b.metadata.name ? -1 : 1));
}

/** A program that listens on the port is no obstacle if it is the Service's own pod, on the host's network. */
function conflictOn(
  node: Node,
  service: Service,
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
  const [port] = (service.spec.ports ?? []).map(nameOfPort).flatMap((listed) => {
    const used = portsBehind(service, listed).find((name) => users.has(name));
    return used === undefined || isEndpoint(listed) ? [] : used;
  });
  return port === undefined ? null : `port ${port} on node ${node.metadata.name} is used by ${users.get(port)}`;
}

/**
 * The eligible nodes. If there is none, as while the only peer restarts, those that the Service has now: closing its
 * ports would leave visitors nowhere to go.
 */
function servingNodes(state: State, service: Service): Nodes {
  if (eligibleNodes(state).next().done !== true) return eligibleNodes(state);
  const listed = ingressOf(service).flatMap((ip) => nodesAt(state, ip));
  return listed.filter(mayServeBalancers).values();
}

/** For local traffic, a list of the eligible nodes with a ready endpoint comes first. */
function candidatesFor(state: State, service: Service, slices: readonly EndpointSlice[]): Nodes[] {
  if (service.spec.externalTrafficPolicy !== 'Local') return [servingNodes(state, service)];
  const ready = slices
    .flatMap((slice) => slice.endpoints ?? [])
    .filter(({ conditions }) => conditions?.ready !== false);
  return [eligibleAmong(state, new Set(ready.map(({ nodeName = '' }) => nodeName))), servingNodes(state, service)];
}

/** Those of the first list that has any. */
function addressesOf({ metadata }: Service, lists: readonly Nodes[]): readonly string[] {
  // Nodes that pass connections on keep their addresses, after those where a pod sees its client's.
  const takesAll = metadata.annotations?.[localFallbackAnnotation] === 'true';
  const addresses = new Set<string>();
  for (const nodes of lists) {
    for (const node of nodes) {
      const address = internalAddress(node);
      if (address !== null) addresses.add(address);
      if (addresses.size === podNetworkLimits.ingressAddressesMax) return [...addresses];
    }
    if (addresses.size > 0 && !takesAll) break;
  }
  return [...addresses];
}

function publish(service: Service, assignment: Assignment, nowWallMs: number): readonly Step[] {
  const { addresses, reason, message } = assignment;
  // The nodes serve only the ports listed here, so one that is added later gets no traffic until it is granted.
  const ports = (service.spec.ports ?? []).map(({ port, protocol = 'TCP' }) => ({ port, protocol }));
  const ready = addresses.length > 0;
  const condition = { type: conditionType, status: ready ? 'True' : 'False', reason, message } as const;
  const status = {
    loadBalancer: ready ? { ingress: addresses.map((ip) => ({ ip, ipMode: 'VIP', ports })) } : {},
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
