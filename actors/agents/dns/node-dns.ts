// Chooses the nameservers for this node's pods: their own peer, and a standby for the time when that restarts.

import { conditionOf } from '../../../cluster/objects/conditions.ts';
import { formatSubnet, gatewayOf } from '../../../cluster/objects/ipv4.ts';
import { podSubnet } from '../../../cluster/objects/node-network.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import type { Node } from '../../../cluster/objects/types.ts';
import type { NodeDns } from '../../../cluster/ports/dns.ts';
import { list } from '../../../cluster/state/query.ts';
import type { PeerServices } from '../../services.ts';

/** Null if the peer has no DNS port. */
export function nodeDns(services: Pick<PeerServices, 'host' | 'state'>): NodeDns | null {
  const port = services.host?.ports.dns;
  if (port === undefined) return null;
  const own = port.address();
  const servers = own === null ? [] : withStandby(own, list<Node>(services.state(), resources.nodes));
  return { ...port.hostFiles(), servers };
}

/** The standby is the next ready node on the pod network by name, so each node stands by for about one other. */
export function withStandby(own: string, nodes: readonly Node[]): readonly string[] {
  const at = nodes.findIndex((node) => serverOf(node) === own);
  if (at < 0) return [own];
  const others = [...nodes.slice(at + 1), ...nodes.slice(0, at)];
  for (const node of [...others.filter(isReady), ...others]) {
    const standby = serverOf(node);
    if (standby !== null) return [own, standby];
  }
  return [own];
}

const isReady = ({ status }: Node): boolean => conditionOf(status?.conditions, 'Ready')?.status === 'True';

function serverOf(node: Node): string | null {
  const subnet = podSubnet(node);
  const runsProcesses = node.status?.nodeInfo?.['containerRuntimeVersion']?.startsWith('process:') === true;
  return subnet === null || runsProcesses ? null : gatewayOf(formatSubnet(subnet));
}
