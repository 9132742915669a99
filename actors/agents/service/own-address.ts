// Keeps a load balancer open on this node's address while the Service's status leaves the node out.
//
// The status lists only ready nodes, so that DNS records follow it. Visitors keep coming to a node all the same, and
// every restart of its peer makes it NotReady for a moment, although its pods and its rules work throughout.

import { conditionOf } from '../../../cluster/objects/conditions.ts';
import { isIngressService } from '../../../cluster/objects/network/ingress.ts';
import { internalAddress } from '../../../cluster/objects/network/node-network.ts';
import { portsOfNode } from '../../../cluster/objects/network/node-ports.ts';
import { localFallbackAnnotation } from '../../../cluster/objects/network/service-annotations.ts';
import {
  grantedClaims,
  loadBalancerCondition,
  mayServeBalancers,
  portNamesOf,
} from '../../../cluster/objects/network/service-claims.ts';
import type { Claim } from '../../../cluster/objects/network/service-claims.ts';
import type { Endpoint, EndpointSlice, Node, Service } from '../../../cluster/objects/types.ts';
import { nodeWithAddress } from '../../../cluster/state/network/floating-ips.ts';
import { networkAccessOf } from '../../../cluster/state/network/network-settings.ts';
import type { State } from '../../../cluster/state/state.ts';

/** What the Service has been granted on the other nodes, at this node's address. Empty if the status lists that. */
export function unlistedClaims(
  state: State,
  service: Service,
  slices: readonly EndpointSlice[],
  node: Node | null,
): readonly Claim[] {
  if (service.spec.type !== 'LoadBalancer' || service.spec.loadBalancerIP) return [];
  if (conditionOf(service.status?.conditions, loadBalancerCondition)?.status !== 'True') return [];
  if (node === null || !mayServeBalancers(node)) return [];
  const address = internalAddress(node);
  const granted = grantedClaims(service);
  if (address === null || granted.some(({ ip }) => ip === address)) return [];
  const model = granted.find(({ ip }) => nodeWithAddress(state, ip) !== undefined);
  if (model === undefined || !canPassOn(service, slices, node)) return [];
  const used = portsOfNode(node, networkAccessOf(state));
  if (portNamesOf(service).some((port) => used.has(port))) return [];
  return granted.filter(({ ip }) => ip === model.ip).map(({ port }) => ({ ip: address, port }));
}

/** Everything about the node that `unlistedClaims` reads, as text to compare. */
export function balancerTraits(state: State, node: Node | null): string {
  if (node === null || !mayServeBalancers(node)) return '';
  return [internalAddress(node), ...portsOfNode(node, networkAccessOf(state)).keys()].join();
}

/** Whether a connection to this node would reach a pod. */
function canPassOn(service: Service, slices: readonly EndpointSlice[], node: Node): boolean {
  if (service.spec.externalTrafficPolicy !== 'Local') return true;
  if (service.metadata.annotations?.[localFallbackAnnotation] === 'true') return true;
  // Until its own proxy is ready again, the node uses the others'.
  const counts = ({ conditions }: Endpoint): boolean => isIngressService(service) || conditions?.ready !== false;
  return slices.some(({ endpoints = [] }) =>
    endpoints.some((endpoint) => endpoint.nodeName === node.metadata.name && counts(endpoint)),
  );
}
