// The addresses and ports outside the Service range that Services and pods lay claim to.

import { conditionOf } from '../conditions.ts';
import { contains, formatSubnet } from '../values/ipv4.ts';
import type { Subnet } from '../values/ipv4.ts';
import type { NetworkAccess } from './network-access.ts';
import { owningPeer } from './node-network.ts';
import { portName } from './node-ports.ts';
import { isEnded } from '../kinds/pod-state.ts';
import { servedPorts } from '../kinds/served-ports.ts';
import { isWitnessNode } from '../records/nodes/witness.ts';
import type { Node, Pod, Service, ServicePort } from '../types.ts';
import { portsBehind, lastPortOf } from './port-ranges.ts';

export interface Claim {
  /** Empty for the addresses of all nodes. */
  readonly ip: string;
  /** Such as `80/TCP`. */
  readonly port: string;
}

/** Says why a Service is pending, and marks its status as written by Shoal's load balancer. */
export const loadBalancerCondition = 'shoal.dev/LoadBalancerReady';

export const excludeFromBalancersLabel = 'node.kubernetes.io/exclude-from-external-load-balancers';

/** Whether load balancers may be served on the node's address, whatever its health. */
export const mayServeBalancers = (node: Node): boolean =>
  owningPeer(node) !== null && !isWitnessNode(node) && node.metadata.labels?.[excludeFromBalancersLabel] === undefined;

export const nameOfPort = ({ port, protocol }: ServicePort): string => portName(port, protocol);

/** Such as `80`, or `10000-13000` if the port stands for a range. */
export const portOrRange = (service: Pick<Service, 'metadata'>, port: ServicePort): string =>
  [port.port, lastPortOf(service, nameOfPort(port)) ?? []].flat().join('-');

/** The names of the Service's ports, with every port of its ranges. */
export const portNamesOf = (service: Service): readonly string[] =>
  (service.spec.ports ?? []).flatMap((port) => portsBehind(service, nameOfPort(port)));

/** The other functions give only the first port of a range. This adds a claim for each further one. */
export const withRanges = (service: Service, claims: readonly Claim[]): readonly Claim[] =>
  claims.flatMap(({ ip, port }) => portsBehind(service, port).map((each) => ({ ip, port: each })));

export function nodePortClaims({ spec: { ports = [], healthCheckNodePort } }: Service): readonly Claim[] {
  const names = ports.flatMap(({ nodePort, protocol }) => (nodePort ? [portName(nodePort, protocol)] : []));
  return [...names, ...(healthCheckNodePort ? [portName(healthCheckNodePort)] : [])].map((port) => ({ ip: '', port }));
}

export function externalIpClaims({ spec: { externalIPs = [], ports = [] } }: Service): readonly Claim[] {
  return externalIPs.flatMap((ip) => ports.map((port) => ({ ip, port: nameOfPort(port) })));
}

/** What a load balancer has granted. A port that was added to the Service since then is not among it. */
export function grantedClaims({ spec, status }: Service): readonly Claim[] {
  if (spec.type !== 'LoadBalancer') return [];
  const asked = (spec.ports ?? []).map(nameOfPort),
    isOwn = conditionOf(status?.conditions, loadBalancerCondition);
  return (status?.loadBalancer?.ingress ?? []).flatMap(({ ip, ports }) => {
    const granted = isOwn && ports !== undefined ? asked.filter((port) => ports.map(nameOfPort).includes(port)) : asked;
    return ip ? granted.map((port) => ({ ip, port })) : [];
  });
}

export function hostPortClaims(pod: Pod): readonly Claim[] {
  if (pod.spec.hostNetwork === true || !pod.spec.nodeName || isEnded(pod)) return [];
  return servedPorts(pod).flatMap(({ hostPort, protocol }) =>
    hostPort ? [{ ip: pod.status?.hostIP ?? '', port: portName(hostPort, protocol) }] : [],
  );
}

export function collide(a: Claim, b: Claim, nodeAddresses: ReadonlySet<string>): boolean {
  const covers = (all: Claim, one: Claim): boolean => all.ip === '' && nodeAddresses.has(one.ip);
  return a.port === b.port && (a.ip === b.ip || covers(a, b) || covers(b, a));
}

/**
 * Why no Service may have this address, or null. `internal` are the ranges of pods and cluster IPs. A wide entry
 * in `serviceAddressRanges`, such as 10.0.0.0/8, doesn't open them by accident.
 */
export function internalAddressError(ip: string, internal: readonly Subnet[], access: NetworkAccess): string | null {
  const range = internal.find((each) => contains(each, ip));
  if (range === undefined) return null;
  if (access.serviceAddressRanges.some((open) => open.prefix >= range.prefix && contains(open, ip))) return null;
  return `${ip} is in ${formatSubnet(range)}, which is for the cluster's pods or cluster IPs`;
}
