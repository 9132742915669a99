// What NetworkPolicies' rules take of a node's memory. That grows with rules times the pods that they name, so the
// state's limit doesn't bound it. A policy that doesn't fit still isolates its pods, and allows nothing.

import { budgetLimits, shareOf } from '../../../cluster/limits/budget.ts';
import { boundaryOf, networkPolicies } from '../../../cluster/objects/kinds/network-policy.ts';
import type { NetworkPolicy, PolicyPeer } from '../../../cluster/objects/kinds/network-policy.ts';
import { keyOf } from '../../../cluster/objects/objects.ts';
import { budgetOfNode } from '../../../cluster/state/capacity.ts';
import { podsMatching } from '../../../cluster/state/pods-by-label.ts';
import { list, podsOnNode } from '../../../cluster/state/query.ts';
import { beyondRoom } from '../../../cluster/state/network/service-rules.ts';
import type { State } from '../../../cluster/state/state.ts';
import { hasCommonPeers, ownsAddress, policiesFor, selectedPods } from './policy.ts';
import type { PodTest } from './policy.ts';

/** Gives the keys of the policies that a node leaves out, until the state changes. */
export function createPolicyBudget(state: State, tests: PodTest[] = []): (nodeName: string) => readonly string[] {
  const bytesOf = createSizer(state, tests);
  return (nodeName) => {
    const budget = budgetOfNode(state, nodeName);
    if (budget === null || list(state, networkPolicies).length === 0) return [];
    const policies = podsOnNode(state, nodeName)
      .filter(ownsAddress)
      .flatMap((pod) => [...policiesFor(state, pod, 'Ingress'), ...policiesFor(state, pod, 'Egress')]);
    const bytes = new Map([...new Set(policies)].map((policy) => [keyOf(networkPolicies, policy), bytesOf(policy)]));
    return beyondRoom(bytes, shareOf('policyRules', budget));
  };
}

/** The only nodes that can leave a policy out. It reads the pods that policies select, and no others. */
export function nodesNearPolicyBudget(state: State): string[] {
  const bytesOf = createSizer(state, []);
  const totals = new Map<string, number>();
  for (const policy of list<NetworkPolicy>(state, networkPolicies)) {
    const pods = podsMatching(state, policy.metadata.namespace ?? '', policy.spec?.podSelector ?? {});
    const bytes = pods.length === 0 ? 0 : bytesOf(policy);
    for (const node of new Set(pods.map(({ spec }) => spec.nodeName ?? '')))
      totals.set(node, (totals.get(node) ?? 0) + bytes);
  }
  const isOver = (node: string, bytes: number): boolean =>
    bytes > shareOf('policyRules', budgetOfNode(state, node) ?? Infinity);
  return [...totals].flatMap(([node, bytes]) => (isOver(node, bytes) ? node : [])).sort();
}

function createSizer(state: State, tests: PodTest[]): (policy: NetworkPolicy) => number {
  const { policyBytes } = budgetLimits;
  const podCounts = new Map<string, number>();

  function addressCount(namespace: string, peer: PolicyPeer): number {
    // Each exception splits a range into several.
    if (peer.ipBlock !== undefined) return 1 + 8 * (peer.ipBlock.except?.length ?? 0);
    const key = JSON.stringify([peer.namespaceSelector ?? namespace, peer.podSelector]);
    const count = podCounts.get(key) ?? selectedPods(state, namespace, peer, tests).length;
    podCounts.set(key, count);
    return count;
  }

  function bytesOf(policy: NetworkPolicy): number {
    const { metadata, spec } = policy;
    const { namespace = '' } = metadata;
    let bytes = 0;
    for (const rule of [...(spec?.ingress ?? []), ...(spec?.egress ?? [])]) {
      const { from, to, ports = [] } = rule;
      // A node holds a shared network's addresses once, however many of its projects run there.
      const isShared = boundaryOf(policy) === 'namespace' && hasCommonPeers(rule);
      const addresses = isShared ? 0 : (from ?? to ?? []).reduce((sum, peer) => sum + addressCount(namespace, peer), 0);
      bytes += policyBytes.rule + (addresses + ports.length) * policyBytes.element;
    }
    return bytes;
  }

  return bytesOf;
}
