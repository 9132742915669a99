// Serves LoadBalancer Services on the nodes' own addresses, by listing those addresses in the Service's status.
// Only one Service can have a given port on the nodes, so all Services are reconciled under one key.

import { sameContent } from '../../../../cluster/canonical.ts';
import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import { podNetworkLimits } from '../../../../cluster/limits/pod-network.ts';
import { conditionOf, isReadyNode, withCondition } from '../../../../cluster/objects/conditions.ts';
import { isIpv4 } from '../../../../cluster/objects/ipv4.ts';
import { networkConfigKey, parseNetworkConfig } from '../../../../cluster/objects/network-config.ts';
import { internalAddress, owningPeer } from '../../../../cluster/objects/node-network.ts';
import { resources, serviceNameLabel, updateOp } from '../../../../cluster/objects/objects.ts';
import { rfc3339 } from '../../../../cluster/objects/time.ts';
import type { ConfigMap, Node, Service } from '../../../../cluster/objects/types.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import { slicesOfService } from '../../../../cluster/state/service-slices.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation, Step } from '../controller.ts';

const theKey = 'load-balancer/cluster';
/** Says why a Service is pending, and marks its status as written by this controller. */
const conditionType = 'shoal.dev/LoadBalancerReady';
const excludeLabel = 'node.kubernetes.io/exclude-from-external-load-balancers';

export const loadBalancerController: ControllerDefinition = {
  name: 'load-balancer',
  component: 'service-controller',
  keysOf: (state, change) => (matters(state, change) ? [theKey] : []),
  allKeys: () => [theKey],
  reconcile,
};

function matters(state: State, { key, object, previous }: Change): boolean {
  const { resource, namespace } = splitKey(key);
  const isBalanced = (service: Service | null): boolean => service?.spec.type === 'LoadBalancer';
  if (resource === resources.services) return isBalanced(object as Service) || isBalanced(previous as Service | null);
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
  const holders = reservedPorts(nodes);
  for (const service of ours) steps.push(...publish(service, assign(state, service, nodes, holders), nowWallMs));
  return { steps };
}

function ownStatus(service: Service): string | null {
  return conditionOf(service.status?.conditions, conditionType)?.status ?? null;
}

/** Another load balancer controller has given the Service an address. */
function hasOtherWriter(service: Service): boolean {
  if ((service.status?.loadBalancer?.ingress ?? []).length === 0) return false;
  const managers = (service.metadata.managedFields ?? []) as readonly {
    readonly fieldsV1?: { readonly 'f:status'?: { readonly 'f:loadBalancer'?: { readonly 'f:ingress'?: object } } };
  }[];
  return ownStatus(service) !== 'True'
    || managers.some(({ fieldsV1 }) => fieldsV1?.['f:status']?.['f:loadBalancer']?.['f:ingress'] !== undefined);
}

/** A Service keeps the ports that it has. Among the others the oldest goes first. */
function holdersFirst(a: Service, b: Service): number {
  const rank = (service: Service): string =>
    `${ownStatus(service) === 'True' ? 0 : 1} ${service.metadata.creationTimestamp} ${service.metadata.uid}`;
  return rank(a) < rank(b) ? -1 : 1;
}

/** Redirecting one of these would lock the operator out or split the cluster. */
function reservedPorts(nodes: readonly Node[]): Map<string, string> {
  const holders = new Map([
    ['22/TCP on the nodes', 'SSH'], ['7443/TCP on the nodes', 'the peers'], ['8472/UDP on the nodes', 'VXLAN'],
  ]);
  for (const { metadata } of nodes) {
    holders.set(`${metadata.annotations?.['shoal.dev/api-port']}/TCP on the nodes`, 'the Kubernetes API');
  }
  return holders;
}

/** Adds the ports that the Service gets to `holders`. */
function assign(state: State, service: Service, nodes: readonly Node[], holders: Map<string, string>): Assignment {
  const { loadBalancerIP = '', ports = [] } = service.spec;
  if (loadBalancerIP !== '' && !isIpv4(loadBalancerIP)) {
    return { addresses: [], reason: 'InvalidAddress', message: 'spec.loadBalancerIP must be an IPv4 address' };
  }
  const onNodes = loadBalancerIP === '' || nodes.some((node) => internalAddress(node) === loadBalancerIP);
  const place = onNodes ? 'the nodes' : loadBalancerIP;
  const wanted = ports.map(({ port, protocol = 'TCP' }) => `${port}/${protocol} on ${place}`);
  const taken = wanted.find((port) => holders.has(port));
  if (taken !== undefined) {
    const message = `port ${taken} is used by ${holders.get(taken)}; choose another port or use the node port`;
    return { addresses: [], reason: 'PortInUse', message };
  }
  for (const port of wanted) holders.set(port, `Service ${service.metadata.namespace}/${service.metadata.name}`);
  const addresses = loadBalancerIP === '' ? nodeAddresses(state, service, nodes) : [loadBalancerIP];
  if (addresses.length === 0) {
    return { addresses, reason: 'NoNodes', message: 'every node is either not ready or excluded from load balancers' };
  }
  return { addresses, reason: 'EnsuredLoadBalancer', message: 'Ensured load balancer' };
}

function nodeAddresses(state: State, service: Service, all: readonly Node[]): readonly string[] {
  let nodes = all.filter((node) => owningPeer(node) !== null && node.metadata.labels?.[excludeLabel] === undefined
    && isReadyNode(node));
  if (service.spec.externalTrafficPolicy === 'Local') {
    const endpoints = slicesOfService(state, service).flatMap((slice) => slice.endpoints ?? []);
    const ready = endpoints.filter(({ conditions }) => conditions?.ready !== false);
    const names = new Set(ready.map(({ nodeName }) => nodeName));
    const serving = nodes.filter(({ metadata }) => names.has(metadata.name));
    if (serving.length > 0) nodes = serving;
  }
  const addresses = new Set(nodes.flatMap((node) => internalAddress(node) ?? []));
  return [...addresses].slice(0, podNetworkLimits.ingressAddressesMax);
}

function publish(service: Service, { addresses, reason, message }: Assignment, nowWallMs: number): readonly Step[] {
  const ready = addresses.length > 0;
  const condition = { type: conditionType, status: ready ? 'True' : 'False', reason, message } as const;
  const status = {
    loadBalancer: ready ? { ingress: addresses.map((ip) => ({ ip, ipMode: 'VIP' })) } : {},
    conditions: withCondition(service.status?.conditions, condition, rfc3339(nowWallMs)),
  };
  if (sameContent(status, service.status)) return [];
  return [{
    ops: [updateOp(resources.services, service, { ...service, status })],
    notes: [{ object: service, type: ready ? 'Normal' : 'Warning', reason, message }],
  }];
}

/** Removes what this controller wrote. */
function release(service: Service): Step {
  const conditions = service.status?.conditions?.filter(({ type }) => type !== conditionType) ?? [];
  const loadBalancer = hasOtherWriter(service) ? service.status?.loadBalancer ?? {} : {};
  const status = conditions.length === 0 ? { loadBalancer } : { loadBalancer, conditions };
  return { ops: [updateOp(resources.services, service, { ...service, status })] };
}
