// Serves LoadBalancer Services on the nodes' own addresses, by listing those addresses in the Service's status.
// Only one Service can have a given port on the nodes, so all Services are reconciled under one key.

import { controllerManager } from '../../../../cluster/api/internal/write.ts';
import { sameContent } from '../../../../cluster/canonical.ts';
import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import { podNetworkLimits } from '../../../../cluster/limits/pod-network.ts';
import { conditionOf, isReadyNode, withCondition } from '../../../../cluster/objects/conditions.ts';
import { isIpv4 } from '../../../../cluster/objects/ipv4.ts';
import type { NetworkAccess } from '../../../../cluster/objects/network-access.ts';
import { networkConfigKey, parseNetworkConfig } from '../../../../cluster/objects/network-config.ts';
import { internalAddress, owningPeer } from '../../../../cluster/objects/node-network.ts';
import { portName, portsOfNode, reservedPorts } from '../../../../cluster/objects/node-ports.ts';
import { resources, serviceNameLabel, updateOp } from '../../../../cluster/objects/objects.ts';
import { isEnded } from '../../../../cluster/objects/pod-state.ts';
import {
  externalIpClaims, hostPortClaims, internalAddressError, loadBalancerCondition as conditionType, nameOfPort, nodePortClaims,
} from '../../../../cluster/objects/service-claims.ts';
import { rfc3339 } from '../../../../cluster/objects/time.ts';
import type { ConfigMap, EndpointSlice, Node, Pod, Service } from '../../../../cluster/objects/types.ts';
import { featureLevels } from '../../../../cluster/release.ts';
import { levelOf } from '../../../../cluster/state/level.ts';
import { internalRanges, networkAccessOf, networkSettingsName } from '../../../../cluster/state/network-settings.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import { slicesOfService } from '../../../../cluster/state/service-slices.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation, Step } from '../controller.ts';
import { portHolders } from './port-holders.ts';
import type { PortHolders } from './port-holders.ts';

const theKey = 'load-balancer/cluster';
const excludeLabel = 'node.kubernetes.io/exclude-from-external-load-balancers';

export const loadBalancerController: ControllerDefinition = {
  name: 'load-balancer',
  component: 'service-controller',
  keysOf: (state, change) => (matters(state, change) ? [theKey] : []),
  allKeys: () => [theKey],
  reconcile,
};

function matters(state: State, { type, key, object, previous }: Change): boolean {
  const { resource, namespace } = splitKey(key);
  const isBalanced = (service: Service | null): boolean => service?.spec.type === 'LoadBalancer';
  const hasPorts = (service: Service | null): boolean =>
    service !== null && (isBalanced(service) || nodePortClaims(service).length + externalIpClaims(service).length > 0);
  if (resource === resources.services) return hasPorts(object as Service) || hasPorts(previous as Service | null);
  if (resource === resources.pods) {
    const isFreed = type === 'DELETED' || isEnded(object as Pod);
    return isFreed && hostPortClaims((previous ?? object) as Pod).length > 0;
  }
  if (resource === resources.endpointSlices) {
    const name = object.metadata.labels?.[serviceNameLabel];
    return name !== undefined && isBalanced(get<Service>(state, objectKey(resources.services, namespace, name)));
  }
  return resource === resources.nodes || key === networkConfigKey;
}

interface Assignment { readonly addresses: readonly string[]; readonly reason: string; readonly message: string }

function reconcile(state: State, _: string, { nowWallMs }: ReconcileContext): Reconciliation {
  const enabled = parseNetworkConfig(get<ConfigMap>(state, networkConfigKey))?.loadBalancer !== 'none';
  const isOurs = (service: Service): boolean => enabled && service.spec.type === 'LoadBalancer'
    && service.spec.loadBalancerClass === undefined && !hasOtherWriter(service);
  const services = list<Service>(state, resources.services);
  const steps = services.filter((service) => ownStatus(service) !== null && !isOurs(service)).map(release);
  const ours = services.filter(isOurs).sort(holdersFirst);
  if (ours.length === 0) return { steps };
  const nodes = list<Node>(state, resources.nodes);
  const holders = portHolders(state, [...ours, ...services.filter((service) => !isOurs(service))], nodes);
  for (const service of ours) steps.push(...publish(state, service, assign(state, service, nodes, holders), nowWallMs));
  return { steps };
}

function ownStatus(service: Service): string | null {
  return conditionOf(service.status?.conditions, conditionType)?.status ?? null;
}

/** Another load balancer controller has given the Service an address. */
function hasOtherWriter(service: Service): boolean {
  if ((service.status?.loadBalancer?.ingress ?? []).length === 0) return false;
  const managers = (service.metadata.managedFields ?? []) as readonly {
    readonly manager?: string;
    readonly fieldsV1?: { readonly 'f:status'?: { readonly 'f:loadBalancer'?: { readonly 'f:ingress'?: object } } };
  }[];
  return ownStatus(service) !== 'True'
    || managers.some(({ manager, fieldsV1 }) =>
      manager !== controllerManager && fieldsV1?.['f:status']?.['f:loadBalancer']?.['f:ingress'] !== undefined);
}

/** A Service keeps the ports that it has. Among the others the oldest goes first. */
function holdersFirst(a: Service, b: Service): number {
  const rank = (service: Service): string =>
    `${ownStatus(service) === 'True' ? 0 : 1} ${service.metadata.creationTimestamp} ${service.metadata.uid}`;
  return rank(a) < rank(b) ? -1 : 1;
}

function assign(state: State, service: Service, all: readonly Node[], holders: PortHolders): Assignment {
  const pending = (reason: string, message: string): Assignment => ({ addresses: [], reason, message });
  const { loadBalancerIP = '', ports = [] } = service.spec, access = networkAccessOf(state);
  if (loadBalancerIP !== '' && !isIpv4(loadBalancerIP)) {
    return pending('InvalidAddress', 'spec.loadBalancerIP must be an IPv4 address');
  }
  const internal = loadBalancerIP === '' ? null : internalAddressError(loadBalancerIP, internalRanges(state), access);
  if (internal !== null) return pending('InvalidAddress', `spec.loadBalancerIP ${internal}; choose another address`);

  const named = all.filter((node) => internalAddress(node) === loadBalancerIP);
  const onNodes = loadBalancerIP === '' || named.length > 0;
  const reserved = onNodes ? reservedPort(service, all, access) : null;
  const taken = reserved ?? holders.take(service, ports.map((port) => ({ ip: loadBalancerIP, port: nameOfPort(port) })));
  if (taken !== null) return pending('PortInUse', `${taken}; choose another port or use the node port`);
  const ensured = { reason: 'EnsuredLoadBalancer', message: 'Ensured load balancer' };
  if (!onNodes) return { addresses: [loadBalancerIP], ...ensured };

  const candidates = loadBalancerIP === '' ? eligibleNodes(all) : named;
  if (candidates.length === 0) return pending('NoNodes', 'every node is either not ready or excluded from load balancers');
  const endpoints = slicesOfService(state, service);
  const conflicts = candidates.map((node) => conflictOn(node, service, endpoints, access));
  const [conflict] = conflicts.filter((each) => each !== null);
  const addresses = addressesOf(service, candidates.filter((_, at) => conflicts[at] === null), endpoints);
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
  return nodes.filter((node) => owningPeer(node) !== null && node.metadata.labels?.[excludeLabel] === undefined
    && isReadyNode(node));
}

/** A program that listens on the port is no obstacle if it is the Service's own pod, on the host's network. */
function conflictOn(node: Node, { spec }: Service, slices: readonly EndpointSlice[], access: NetworkAccess): string | null {
  const users = portsOfNode(node, access), address = internalAddress(node) ?? '';
  const isEndpoint = (name: string): boolean => slices.some(({ ports = [], endpoints }) =>
    ports.some(({ port = 0, protocol }) => portName(port, protocol) === name)
    && endpoints?.some(({ addresses }) => addresses.includes(address)) === true);
  const port = (spec.ports ?? []).map(nameOfPort).find((name) => users.has(name) && !isEndpoint(name));
  return port === undefined ? null : `port ${port} on node ${node.metadata.name} is used by ${users.get(port)}`;
}

function addressesOf(service: Service, usable: readonly Node[], slices: readonly EndpointSlice[]): readonly string[] {
  let nodes = usable;
  if (service.spec.externalTrafficPolicy === 'Local') {
    const ready = slices.flatMap((slice) => slice.endpoints ?? []).filter(({ conditions }) => conditions?.ready !== false);
    const names = new Set(ready.map(({ nodeName }) => nodeName));
    const serving = nodes.filter(({ metadata }) => names.has(metadata.name));
    if (serving.length > 0) nodes = serving;
  }
  const addresses = new Set(nodes.flatMap((node) => internalAddress(node) ?? []));
  return [...addresses].slice(0, podNetworkLimits.ingressAddressesMax);
}

function publish(state: State, service: Service, assignment: Assignment, nowWallMs: number): readonly Step[] {
  const { addresses, reason, message } = assignment;
  // The nodes serve only the ports listed here, so one that is added later gets no traffic until it is granted.
  const ports = (service.spec.ports ?? []).map(({ port, protocol = 'TCP' }) => ({ port, protocol }));
  const granted = levelOf(state) >= featureLevels.nodeHealth ? { ports } : {};
  const ready = addresses.length > 0;
  const condition = { type: conditionType, status: ready ? 'True' : 'False', reason, message } as const;
  const status = {
    loadBalancer: ready ? { ingress: addresses.map((ip) => ({ ip, ipMode: 'VIP', ...granted })) } : {},
    conditions: withCondition(service.status?.conditions, condition, rfc3339(nowWallMs)),
  };
  if (sameContent(status, service.status)) return [];
  return [{
    ops: [updateOp(resources.services, service, { ...service, status })],
    notes: [{ object: service, type: reason === 'EnsuredLoadBalancer' ? 'Normal' : 'Warning', reason, message }],
  }];
}

/** Removes what this controller wrote. */
function release(service: Service): Step {
  const conditions = service.status?.conditions?.filter(({ type }) => type !== conditionType) ?? [];
  const loadBalancer = hasOtherWriter(service) ? service.status?.loadBalancer ?? {} : {};
  const status = conditions.length === 0 ? { loadBalancer } : { loadBalancer, conditions };
  return { ops: [updateOp(resources.services, service, { ...service, status })] };
}
