// The ports of a node's address that belong to the node itself, so that no Service may have them.

import type { NetworkAccess } from './network-access.ts';
import { pathProbePort, wireguardPort } from './node-network.ts';
import type { Node } from '../types.ts';

/** Each node lists here the ports that programs listen on at its address, as `22/TCP,53/UDP`. */
export const listeningPortsAnnotation = 'shoal.dev/listening-ports';

export function portName(port: number | string, protocol = 'TCP'): string {
  return `${port}/${protocol}`;
}

/** The port of the node's API. Null if the node serves no API, or its annotation is no port. */
export function apiPortOf(node: Node | null): number | null {
  const port = Number(node?.metadata.annotations?.['shoal.dev/api-port']);
  return Number.isInteger(port) && port > 0 && port <= 65_535 ? port : null;
}

/** Redirecting one of these would split the cluster, so `takeoverPorts` doesn't apply. */
const clusterPorts: readonly (readonly [string, string])[] = [
  ['7443/TCP', 'the peers'],
  ['8472/UDP', 'VXLAN'],
  [portName(wireguardPort, 'UDP'), 'WireGuard'],
  ...['TCP', 'UDP'].map((protocol) => [portName(pathProbePort, protocol), 'the path probes'] as const),
];

type Takeover = Pick<NetworkAccess, 'takeoverPorts'>;

/** From a port's name to who uses it, for the ports that are set aside whether or not anything listens on them. */
export function reservedPorts(node: Node, { takeoverPorts }: Takeover): ReadonlyMap<string, string> {
  const kubelet = node.status?.daemonEndpoints?.kubeletEndpoint?.Port || 10_250;
  const users = new Map([
    ['22/TCP', 'SSH'],
    [portName(kubelet), 'the kubelet'],
  ]);
  for (const port of takeoverPorts) users.delete(port);
  const api = node.metadata.annotations?.['shoal.dev/api-port'];
  if (api !== undefined) users.set(portName(api), 'the Kubernetes API');
  return new Map([...users, ...clusterPorts]);
}

/** The same for the ports that are in use. */
export function portsOfNode(node: Node, access: Takeover): ReadonlyMap<string, string> {
  const reported = node.metadata.annotations?.[listeningPortsAnnotation];
  const listening = (reported?.split(',') ?? []).filter((port) => port !== '' && !access.takeoverPorts.includes(port));
  const reserved = [...reservedPorts(node, access)].filter(
    ([port]) => port !== '22/TCP' || reported === undefined || listening.includes(port),
  );
  return new Map([...listening.map((port) => [port, hostProgram] as const), ...reserved]);
}

/**
 * Describes who uses a port that is open but not reserved by Shoal. The CLI of other releases compares against this
 * exact string, so don't reword it.
 */
export const hostProgram = 'a program on the host';
