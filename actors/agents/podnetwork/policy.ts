// Resolves NetworkPolicies to the addresses and ports that a pod may talk to.

import { sameContent } from '../../../cluster/canonical.ts';
import { contains, parseSubnet, subnetAround } from '../../../cluster/objects/ipv4.ts';
import type { Subnet } from '../../../cluster/objects/ipv4.ts';
import { networkPolicies } from '../../../cluster/objects/network-policy.ts';
import type {
  NetworkPolicy,
  PolicyPeer,
  PolicyPort,
  PolicyRule,
  PolicyType,
} from '../../../cluster/objects/network-policy.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import { isEnded } from '../../../cluster/objects/pod-state.ts';
import { matchesSelector } from '../../../cluster/objects/selector.ts';
import { namedPort } from '../../../cluster/objects/served-ports.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import type { AllowRule, PortRange } from '../../../cluster/ports/pod-network.ts';
import { podsMatching } from '../../../cluster/state/pods-by-label.ts';
import { list } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Change } from '../../../cluster/state/types.ts';

/** Returns null if no policy isolates the pod in that direction. */
export type PolicyCompiler = (pod: Pod, type: PolicyType) => readonly AllowRule[] | null;

/** One entry of a rule's `from` or `to`. */
interface PeerGroup extends Omit<AllowRule, 'ports'> {
  /** The pods at these addresses, for resolving the port names of egress rules. */
  pods(): readonly Pod[];
}

/** Whether the compiled rules name this pod, or would if it had an address. */
export type PodTest = (pod: Pod) => boolean;

/**
 * The compiler is valid until the state changes. It evaluates each rule's selectors once, and adds a test for each
 * to `tests`.
 */
export function createPolicyCompiler(state: State, tests: PodTest[] = []): PolicyCompiler {
  const resolved = new Map<string, readonly PeerGroup[]>();

  function compile(pod: Pod, type: PolicyType, { metadata, spec }: NetworkPolicy): readonly AllowRule[] {
    const rules = (type === 'Ingress' ? spec?.ingress : spec?.egress) ?? [];
    return rules.flatMap((rule, index) => {
      const key = `${metadata.uid}/${type}/${index}`;
      const groups = resolved.get(key) ?? peerGroups(state, metadata.namespace ?? '', rule, tests);
      resolved.set(key, groups);
      return groups.flatMap((group) => withPorts(group, rule.ports ?? [], type === 'Ingress' ? pod : null));
    });
  }

  return (pod, type) => {
    const policies = policiesFor(state, pod, type);
    if (policies.length === 0) return null;
    return policies.flatMap((policy) => compile(pod, type, policy)).filter(({ peers }) => peers.length > 0);
  };
}

/** The policies that isolate the pod in this direction. */
export function policiesFor(state: State, { metadata }: Pod, type: PolicyType): readonly NetworkPolicy[] {
  return list<NetworkPolicy>(state, networkPolicies, metadata.namespace).filter(
    ({ spec }) =>
      (spec?.policyTypes ?? ['Ingress']).includes(type) && matchesSelector(spec?.podSelector ?? {}, metadata.labels),
  );
}

function peerGroups(state: State, namespace: string, rule: PolicyRule, tests: PodTest[]): readonly PeerGroup[] {
  const peers = rule.from ?? rule.to ?? [];
  if (peers.length === 0) return [rangeGroup(state, [subnetAround(0, 0)], [], tests)];
  return peers.map((peer) => {
    const { ipBlock } = peer;
    if (ipBlock !== undefined) return rangeGroup(state, subnets([ipBlock.cidr]), subnets(ipBlock.except ?? []), tests);
    const pods = selectedPods(state, namespace, peer, tests);
    return { peers: addressesOf(pods), except: [], pods: () => pods };
  });
}

function rangeGroup(state: State, peers: readonly Subnet[], except: readonly Subnet[], tests: PodTest[]): PeerGroup {
  const within = (ranges: readonly Subnet[], pod: Pod): boolean =>
    ranges.some((range) => contains(range, pod.status?.podIP ?? ''));
  const isInside: PodTest = (pod) => within(peers, pod) && !within(except, pod);
  const pods = (): readonly Pod[] => {
    tests.push(isInside);
    return list<Pod>(state, resources.pods).filter((pod) => ownsAddress(pod) && isInside(pod));
  };
  return { peers, except, pods };
}

function selectedPods(
  state: State,
  own: string,
  { namespaceSelector, podSelector = {} }: PolicyPeer,
  tests: PodTest[],
): readonly Pod[] {
  const namespaces =
    namespaceSelector === undefined
      ? [own]
      : list(state, resources.namespaces)
          .filter(({ metadata }) => matchesSelector(namespaceSelector, metadata.labels))
          .map(({ metadata }) => metadata.name);
  const names = new Set(namespaces);
  tests.push(({ metadata }) => names.has(metadata.namespace ?? '') && matchesSelector(podSelector, metadata.labels));
  return namespaces.flatMap((namespace) => podsMatching(state, namespace, podSelector)).filter(ownsAddress);
}

/** Whether rules that were compiled with these tests are out of date after a change of a pod on another node. */
export function changesRules(tests: readonly PodTest[], { type, object, previous }: Change): boolean {
  const before = (type === 'DELETED' ? (previous ?? object) : previous) as Pod | null,
    after = type === 'DELETED' ? null : (object as Pod);
  const addressOf = (pod: Pod | null): string | undefined =>
    pod !== null && ownsAddress(pod) ? pod.status?.podIP : undefined;
  if (
    addressOf(before) === addressOf(after) &&
    before?.metadata.uid === after?.metadata.uid &&
    sameContent(before?.metadata.labels, after?.metadata.labels)
  )
    return false;
  return [before, after].some((pod) => pod !== null && addressOf(pod) !== undefined && tests.some((test) => test(pod)));
}

/** Port names refer to the destination: `receiver` for ingress, each pod of the group for egress (null). */
function withPorts(group: PeerGroup, ports: readonly PolicyPort[], receiver: Pod | null): readonly AllowRule[] {
  const { peers, except } = group;
  if (ports.length === 0) return [{ peers, except, ports: null }];
  return ports.flatMap(({ protocol = 'TCP', port, endPort }) => {
    const range = (first: number, last = first): PortRange => ({ protocol, first, last });
    if (port === undefined) return [{ peers, except, ports: range(1, 65_535) }];
    if (typeof port === 'number') return [{ peers, except, ports: range(port, endPort) }];
    if (receiver !== null) {
      const number = namedPort(receiver, port, protocol);
      return number === null ? [] : [{ peers, except, ports: range(number) }];
    }
    const byNumber = Map.groupBy(group.pods(), (pod) => namedPort(pod, port, protocol));
    return [...byNumber].flatMap(([number, pods]) =>
      number === null ? [] : [{ peers: addressesOf(pods), except: [], ports: range(number) }],
    );
  });
}

/** A finished pod still reports its address, which may belong to another pod by now. */
function ownsAddress(pod: Pod): boolean {
  return pod.spec.hostNetwork !== true && !isEnded(pod);
}

function addressesOf(pods: readonly Pod[]): readonly Subnet[] {
  return subnets(pods.map(({ status }) => `${status?.podIP}/32`));
}

function subnets(texts: readonly string[]): readonly Subnet[] {
  return texts.flatMap((text) => parseSubnet(text) ?? []);
}
