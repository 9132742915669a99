// Checks a request against NetworkPolicies with the cluster's own policy compiler. The compiler identifies peers by IP,
// which most clients here lack, so this file tells it which rules could match the peer.

import { createPolicyCompiler, policiesFor } from '../../../../../actors/agents/podnetwork/policy.ts';
import type { NetworkPolicy, PolicyPeer, PolicyType } from '../../../../../cluster/objects/kinds/network-policy.ts';
import { matchesSelector } from '../../../../../cluster/objects/selector.ts';
import type { LabelSelector, Pod } from '../../../../../cluster/objects/types.ts';
import { overlaps, parseSubnet, subnetAround } from '../../../../../cluster/objects/values/ipv4.ts';
import { without } from '../../../../../cluster/objects/values/subnet-sets.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import type { ObjectInput } from '../../../../../sdk/client.ts';
import { namespaceOf, ofKind } from '../../../file/surroundings/objects.ts';
import type { Port } from './listening.ts';
import type { Client } from './paths.ts';

export interface Network {
  readonly state: State;
  /** Whether a namespace may have the labels that a selector asks for. */
  mayMatch(namespace: string, selector: LabelSelector): boolean;
  /** Whether pods may have addresses in this block. */
  mayHoldPods(block: NonNullable<PolicyPeer['ipBlock']>): boolean;
  /** Whether a gateway may run in the namespace of the pods that it serves. */
  readonly mayShareNamespace: boolean;
}

export interface Blockade {
  readonly type: PolicyType;
  /** All policies that isolate the pod. None of them allows the request. */
  readonly policies: readonly NetworkPolicy[];
  /** A policy with rules that applied to the pod when the request last succeeded, but no longer applies. */
  readonly lapsed?: NetworkPolicy | undefined;
}

/** The policies that block the request, or undefined if it is allowed. Without `port`, any allowed port is enough. */
export function blockadeOf(network: Network, client: Client, server: Pod, port?: Port): Blockade | undefined {
  // NetworkPolicies don't apply to `hostNetwork` pods, which use their node's address.
  if (server.spec.hostNetwork) return undefined;
  const sender = client.type === 'workload' && !client.pod.spec.hostNetwork ? client.pod : undefined;
  const request = { state: network.state, server, port };
  const egress = sender && blockadeAt(sender, 'Egress', request, (own, peer) => selects(network, own, peer, server));
  if (egress !== undefined) return egress;
  return blockadeAt(server, 'Ingress', request, (own, peer) => {
    if (sender !== undefined) return selects(network, own, peer, sender);
    if (client.type === 'outside') return peer.ipBlock !== undefined;
    const isForeign = client.type === 'gateway' && (client.isElsewhere || !network.mayShareNamespace);
    return !isForeign || (peer.ipBlock ?? peer.namespaceSelector) !== undefined;
  });
}

const dnsPod = {
  metadata: { name: 'dns' },
  spec: { containers: [{ name: 'dns', image: '', ports: [{ name: 'dns', containerPort: 53, protocol: 'UDP' }] }] },
  status: { podIP: '192.0.2.53' },
} as unknown as Pod;

/**
 * The egress policies that block the pod's DNS queries. DNS is assumed to run in another namespace, on port 53 or, as
 * on OpenShift, 5353.
 */
export function dnsBlockadeOf(state: State, client: Pod): Blockade | undefined {
  const blockadeOn = (number: number): Blockade | undefined =>
    blockadeAt(
      client,
      'Egress',
      { state, server: dnsPod, port: { number, protocol: 'UDP' } },
      (_, peer) => (peer.ipBlock ?? peer.namespaceSelector) !== undefined,
    );
  return client.spec.hostNetwork ? undefined : blockadeOn(5353) && blockadeOn(53);
}

const everywhere = [subnetAround(0, 0)];

function blockadeAt(
  pod: Pod,
  type: PolicyType,
  { state, server, port }: { state: State; server: Pod; port: Port | undefined },
  meansOtherEnd: (ownNamespace: string, peer: PolicyPeer) => boolean,
): Blockade | undefined {
  const compile = createPolicyCompiler(state, [], undefined, (namespace, rule) => {
    const given = rule.from ?? rule.to ?? [];
    const isMeant = given.length === 0 || given.some((peer) => meansOtherEnd(namespace, peer));
    return { peers: isMeant ? everywhere : [], pods: () => (isMeant ? [server] : []) };
  });
  const isAllowed = compile(pod, type)?.some(({ ports }) => {
    if (ports === null || port === undefined) return true;
    return ports.protocol === port.protocol && ports.first <= port.number && port.number <= ports.last;
  });
  return isAllowed === false ? { type, policies: policiesFor(state, pod, type) } : undefined;
}

function selects(network: Network, ownNamespace: string, peer: PolicyPeer, pod: Pod): boolean {
  const { ipBlock, namespaceSelector, podSelector = {} } = peer;
  if (ipBlock !== undefined) return network.mayHoldPods(ipBlock);
  const namespace = namespaceOf(pod);
  const isInScope = namespaceSelector ? network.mayMatch(namespace, namespaceSelector) : namespace === ownNamespace;
  return isInScope && matchesSelector(podSelector, pod.metadata.labels);
}

const nameLabel = 'kubernetes.io/metadata.name';

/**
 * Builds the test of whether a namespace could match a selector. A namespace that the manifests don't define could have
 * any labels, and one that they don't name could also have any name.
 */
export function namespaceMatcher(objects: readonly ObjectInput[]): Network['mayMatch'] {
  const described = new Map(ofKind(objects, 'Namespace').map(({ metadata }) => [metadata.name, metadata.labels ?? {}]));
  const named = new Set(objects.map(({ metadata }) => metadata.namespace));
  return (namespace, selector) => {
    const labels = described.get(namespace);
    if (labels !== undefined) return matchesSelector(selector, { ...labels, [nameLabel]: namespace });
    const { matchLabels = {}, matchExpressions = [] } = selector;
    const onName = {
      matchLabels: { [nameLabel]: matchLabels[nameLabel] ?? namespace },
      matchExpressions: matchExpressions.filter(({ key }) => key === nameLabel),
    };
    return !named.has(namespace) || matchesSelector(onName, { [nameLabel]: namespace });
  };
}

const subnetsOf = (texts: readonly string[]): NonNullable<ReturnType<typeof parseSubnet>>[] =>
  texts.flatMap((text) => parseSubnet(text) ?? []);
const privateRanges = subnetsOf(['10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16']);
/**
 * 100.64.0.0/10, which some clouds use for pods. A wider `ipBlock` is assumed to mean the internet, and not pods in
 * this range.
 */
const sharedRange = subnetAround(0x64_40_00_00, 10);

/** Whether an `ipBlock` may contain pods. The pod range is unknown, so any private address counts. */
export const isPrivateBlock: Network['mayHoldPods'] = ({ cidr, except = [] }) => {
  const block = parseSubnet(cidr);
  if (block === null || (block.prefix >= sharedRange.prefix && overlaps(block, sharedRange))) return true;
  return without(block, subnetsOf(except)).some((rest) => privateRanges.some((range) => overlaps(rest, range)));
};
