// Chooses the nameservers for this node's pods: their own peer, and a standby for the time when that restarts.

import { isReadyNode } from '../../../cluster/objects/conditions.ts';
import { firstAddress } from '../../../cluster/objects/ipv4.ts';
import { podSubnet } from '../../../cluster/objects/node-network.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import type { NodeDns } from '../../../cluster/ports/dns.ts';
import { list } from '../../../cluster/state/query.ts';
import type { PeerServices } from '../../services.ts';

/** Null if the peer has no DNS port. */
export function nodeDns(services: Pick<PeerServices, 'host' | 'self' | 'state'>): NodeDns | null {
  const port = services.host?.ports.dns;
  if (port === undefined) return null;
  const nodes = list<Node>(services.state(), resources.nodes);
  // The port learns the bridge's address a moment after the peer starts. Running pods must keep it meanwhile.
  const bridged = services.host?.ports.podNetwork?.usesBridge?.() === true
    ? nodes.find(({ metadata }) => metadata.name === services.self.name) : undefined;
  const own = bridged === undefined ? port.address() : serverOf(bridged);
  return { ...port.hostFiles(), servers: own === null ? [] : withStandby(own, nodes) };
}

/** The standby is the next ready node on the pod network by name, so each node stands by for about one other. */
export function withStandby(own: string, nodes: readonly Node[]): readonly string[] {
  const at = nodes.findIndex((node) => serverOf(node) === own);
  if (at < 0) return [own];
  const others = [...nodes.slice(at + 1), ...nodes.slice(0, at)];
  for (const node of [...others.filter(isReadyNode), ...others]) {
    const standby = serverOf(node);
    if (standby !== null) return [own, standby];
  }
  return [own];
}

function serverOf(node: Node): string | null {
  const subnet = podSubnet(node);
  const runsProcesses = node.status?.nodeInfo?.['containerRuntimeVersion']?.startsWith('process:') === true;
  return subnet === null || runsProcesses ? null : firstAddress(subnet);
}
