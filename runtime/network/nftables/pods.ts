// The nftables rules for this node's pods: host ports and network policies.

import { isLoopback } from '../../../cluster/objects/ipv4.ts';
import type { AllowRule, NetworkPod } from '../../../cluster/ports/pod-network.ts';
import { shortHash } from '../podnetwork/names.ts';
import { isPort, isProtocol, rangeSet } from './literals.ts';
import { chain, verdictMap } from './table.ts';
import type { TableObject } from './table.ts';

export interface AddressedPod extends NetworkPod {
  readonly ip: string;
}

/** The host ports must have passed `usablePods`. */
export function podObjects(pods: readonly AddressedPod[]): readonly TableObject[] {
  return [
    chain('host-ports', pods.flatMap(hostPortRules)),
    ...policyObjects(pods, 'ingress'),
    ...policyObjects(pods, 'egress'),
  ];
}

function hostPortRules({ ip, hostPorts }: AddressedPod): readonly string[] {
  return hostPorts
    .filter(({ hostIP }) => !isLoopback(hostIP))
    .map(({ protocol, hostIP, hostPort, containerPort }) => {
      const address = hostIP === '' ? '' : `ip daddr ${hostIP} `;
      return `${address}${protocol.toLowerCase()} dport ${hostPort} dnat to ${ip}:${containerPort}`;
    });
}

/** Maps each isolated pod to a chain that returns for allowed connections. Pods with equal rules share a chain. */
function policyObjects(pods: readonly AddressedPod[], direction: 'ingress' | 'egress'): readonly TableObject[] {
  const chains = new Map<string, TableObject>(),
    verdicts = new Map<string, string>();
  const otherEnd = direction === 'ingress' ? 'ip saddr' : 'ip daddr';
  for (const pod of pods) {
    const rules = pod[direction]?.flatMap((rule) => allowRule(otherEnd, rule));
    if (rules === undefined) continue;
    const name = `${direction}-${shortHash(rules.join('\n'))}`;
    chains.set(name, chain(name, [...rules, 'drop']));
    verdicts.set(pod.ip, `jump ${name}`);
  }
  return [...chains.values(), verdictMap(`${direction}-policies`, 'ipv4_addr', verdicts)];
}

function allowRule(otherEnd: string, { peers, except, ports }: AllowRule): readonly string[] {
  const matches = [`${otherEnd} ${rangeSet(peers)}`];
  if (except.length > 0) matches.push(`${otherEnd} != ${rangeSet(except)}`);
  if (ports !== null) {
    const { protocol, first, last } = ports;
    if (!isProtocol(protocol) || !isPort(first) || !isPort(last) || last < first) return [];
    matches.push(`${protocol.toLowerCase()} dport ${first === last ? first : `${first}-${last}`}`);
  }
  return [`${matches.join(' ')} return`];
}
