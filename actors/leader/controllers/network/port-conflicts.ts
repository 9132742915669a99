// Records a Warning event for each Service and pod that asks for an address or port which the nodes won't give it.
// The nodes decide that by themselves, and only log it. The load balancer reports on its own addresses.

import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import { networkConfigKey } from '../../../../cluster/objects/network/network-config.ts';
import { internalAddress } from '../../../../cluster/objects/network/node-network.ts';
import { listeningPortsAnnotation, portsOfNode } from '../../../../cluster/objects/network/node-ports.ts';
import { keyOf, resources } from '../../../../cluster/objects/objects.ts';
import {
  collide,
  externalIpClaims,
  grantedClaims,
  hostPortClaims,
  internalAddressError,
  nodePortClaims,
} from '../../../../cluster/objects/network/service-claims.ts';
import type { Claim } from '../../../../cluster/objects/network/service-claims.ts';
import type { KubeObject, Node, Pod, Service } from '../../../../cluster/objects/types.ts';
import {
  internalRanges,
  networkAccessOf,
  networkSettingsName,
} from '../../../../cluster/state/network/network-settings.ts';
import { get, list, podsOnNode } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import type { Change } from '../../../../cluster/state/types.ts';
import type { ControllerDefinition, Note, Reconciliation } from '../controller.ts';
import { exposedServices } from './balanced-services.ts';
import { nodesAt, nodesUsing } from './balancer-nodes.ts';

export const portConflictsController: ControllerDefinition = {
  name: 'port-conflicts',
  component: 'service-controller',
  keysOf,
  *allKeys(state) {
    yield* serviceKeys(state);
    for (const pod of list<Pod>(state, resources.pods))
      yield pod.spec.nodeName && hostPortClaims(pod).length > 0 ? keyOf(resources.pods, pod) : '';
  },
  reconcile,
};

const serviceClaims = (service: Service): readonly Claim[] => [
  ...externalIpClaims(service),
  ...nodePortClaims(service),
];

function serviceKeys(state: State): readonly string[] {
  return exposedServices(state)
    .values()
    .filter((service) => serviceClaims(service).length > 0)
    .map((service) => keyOf(resources.services, service));
}

function podKeys(state: State, node: Node): readonly string[] {
  return podsOnNode(state, node.metadata.name)
    .filter((pod) => hostPortClaims(pod).length > 0)
    .map((pod) => keyOf(resources.pods, pod));
}

function keysOf(state: State, { type, key, object, previous }: Change): readonly string[] {
  if (type === 'DELETED') return [];
  const { resource } = splitKey(key);
  if (resource === resources.services) return serviceClaims(object as Service).length > 0 ? [key] : [];
  if (resource === resources.pods) {
    return !(previous as Pod | null)?.spec.nodeName && hostPortClaims(object as Pod).length > 0 ? [key] : [];
  }
  const ports = (node: KubeObject | null): string | undefined => node?.metadata.annotations?.[listeningPortsAnnotation];
  if (resource === resources.nodes && ports(object) !== ports(previous)) {
    return [...serviceKeys(state), ...podKeys(state, object as Node)];
  }
  return key === networkConfigKey ? [...portConflictsController.allKeys(state)].filter((each) => each !== '') : [];
}

function reconcile(state: State, key: string): Reconciliation {
  const object = get(state, key as ObjectKey);
  if (object === null) return { steps: [] };
  const isPod = splitKey(key as ObjectKey).resource === resources.pods;
  const [message] = isPod ? podConflicts(state, object as Pod) : serviceConflicts(state, object as Service);
  const notes: readonly Note[] =
    message === undefined ? [] : [{ object, type: 'Warning', reason: 'NotServed', message }];
  return { steps: [], notes };
}

function podConflicts(state: State, pod: Pod): readonly string[] {
  const node = get<Node>(state, objectKey(resources.nodes, '', pod.spec.nodeName ?? ''));
  // A pod of the process runtime is itself the program that listens.
  if (node === null || node.status?.nodeInfo?.['containerRuntimeVersion']?.startsWith('process:') === true) return [];
  // Without a report, the node is of a release that lets a host port hide a program.
  if (node.metadata.annotations?.[listeningPortsAnnotation] === undefined) return [];
  return nodeConflicts(
    state,
    node,
    hostPortClaims(pod).map(({ port }) => ({ ip: '', port })),
  );
}

function serviceConflicts(state: State, service: Service): readonly string[] {
  const external = externalIpClaims(service);
  // The peer itself listens on a health check port.
  const nodePorts = nodePortClaims({ ...service, spec: { ports: service.spec.ports ?? [] } });
  const access = networkAccessOf(state);
  const internal = external.length === 0 ? [] : internalRanges(state);
  const claims = [...external, ...nodePorts];
  const hasConflict = (node: Node): boolean => nodeConflicts(state, node, claims).length > 0;
  // Only the first conflict is reported.
  const nodes = claims
    .flatMap(
      ({ ip, port }) => (ip === '' ? nodesUsing(state, port) : nodesAt(state, ip).values()).find(hasConflict) ?? [],
    )
    .sort((a, b) => (a.metadata.name < b.metadata.name ? -1 : 1));
  return [
    ...external
      .flatMap(({ ip }) => internalAddressError(ip, internal, access) ?? [])
      .map((error) => `external IP ${error}; choose another address`),
    ...nodes.flatMap((node) => nodeConflicts(state, node, claims)),
    ...(external.length === 0 ? [] : rivalConflicts(state, service)),
  ];
}

function nodeConflicts(state: State, node: Node, claims: readonly Claim[]): readonly string[] {
  const users = portsOfNode(node, networkAccessOf(state)),
    address = internalAddress(node);
  return claims
    .filter(({ ip, port }) => (ip === '' || ip === address) && users.has(port))
    .map(
      ({ port }) =>
        `port ${port} on node ${node.metadata.name} is used by ${users.get(port)}; ` +
        `choose another port, or add it to takeoverPorts in ${networkSettingsName}`,
    );
}

/** External IPs yield to node ports and load balancers. */
function rivalConflicts(state: State, service: Service): readonly string[] {
  const rivals = exposedServices(state)
    .values()
    .filter(({ metadata }) => metadata.namespace !== service.metadata.namespace)
    .flatMap((other) => [...nodePortClaims(other), ...grantedClaims(other)]);
  const addresses = [...externalIpClaims(service), ...rivals].map(({ ip }) => ip);
  const nodes = new Set(addresses.filter((ip) => nodesAt(state, ip).length > 0));
  return externalIpClaims(service)
    .filter((claim) => rivals.some((rival) => collide(claim, rival, nodes)))
    .map(({ ip, port }) => `port ${port} on ${ip} is used by a Service of another namespace; choose another port`);
}
