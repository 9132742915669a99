// Resolves NetworkPolicies to the addresses and ports that a pod may talk to.

import { sameContent } from '../../../cluster/canonical.ts';
import { memoize } from '../../../cluster/memoize.ts';
import { podSubnet, probeAddress } from '../../../cluster/objects/network/node-network.ts';
import { firstAddress, parseSubnet, subnetAround } from '../../../cluster/objects/values/ipv4.ts';
import type { Subnet } from '../../../cluster/objects/values/ipv4.ts';
import { boundaryOf, networkPolicies } from '../../../cluster/objects/kinds/network-policy.ts';
import type {
  NetworkPolicy,
  PolicyPeer,
  PolicyPort,
  PolicyRule,
  PolicyType,
} from '../../../cluster/objects/kinds/network-policy.ts';
import { keyOf, resources } from '../../../cluster/objects/objects.ts';
import { isEnded } from '../../../cluster/objects/kinds/pod-state.ts';
import { matchesSelector } from '../../../cluster/objects/selector.ts';
import { servedPorts } from '../../../cluster/objects/kinds/served-ports.ts';
import { disjoint, isInAny, without } from '../../../cluster/objects/values/subnet-sets.ts';
import type { KubeObject, LabelSelector, Node, Pod } from '../../../cluster/objects/types.ts';
import type { AllowRule, PortRange } from '../../../cluster/ports/pod-network.ts';
import { podsMatching } from '../../../cluster/state/pods-by-label.ts';
import { list } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Change } from '../../../cluster/state/types.ts';
import { allowedByBoth, layersOf } from './policy-layers.ts';

/** Returns null if no policy isolates the pod in that direction. */
export type PolicyCompiler = (pod: Pod, type: PolicyType) => readonly AllowRule[] | null;

/** All of a rule's `from` or `to`. */
export interface PeerGroup {
  readonly peers: readonly Subnet[];
  /** The pods at these addresses, for resolving the port names of egress rules. */
  pods(): readonly Pod[];
}

/** The part of a rule that is the same for all pods, and the port names that each receiving pod resolves. */
interface CompiledRule {
  readonly peers: readonly Subnet[];
  readonly shared: readonly AllowRule[];
  readonly receiverPorts: ReadonlySet<string>;
}

/** Whether the compiled rules name this pod, or would if it had an address. */
export type PodTest = (pod: Pod) => boolean;

/**
 * Creates a NetworkPolicy compiler, which is valid until the state changes. It evaluates each policy rule's selectors
 * once, and adds a test for each to `tests`.
 *
 * All compiled rules that come from one policy rule share one `peers` array, so a policy's cost is the sum of its
 * addresses and ports, not their product. Pods with the same policies and named ports share one result.
 *
 * The policies whose keys are in `leftOut` allow nothing. Pass `peersOf` to match peers that aren't pods in the state.
 */
export function createPolicyCompiler(
  state: State,
  tests: PodTest[] = [],
  leftOut?: ReadonlySet<string>,
  peersOf = sharedPeerGroups(state, tests),
): PolicyCompiler {
  const compiled = new Map<string, readonly CompiledRule[]>();
  const results = new Map<string, readonly AllowRule[]>();

  function rulesOf({ metadata, spec }: NetworkPolicy, type: PolicyType): readonly CompiledRule[] {
    const key = `${metadata.uid}/${type}`;
    const rules =
      compiled.get(key) ??
      ((type === 'Ingress' ? spec?.ingress : spec?.egress) ?? []).map((rule) =>
        compileRule(peersOf(metadata.namespace ?? '', rule), rule.ports ?? [], type),
      );
    compiled.set(key, rules);
    return rules;
  }

  return (pod, type) => {
    const policies = policiesFor(state, pod, type);
    if (policies.length === 0) return null;
    const own = type === 'Ingress' ? [...namedPorts(pod)] : [];
    const key = JSON.stringify([type, policies.map(({ metadata }) => metadata.uid), own]);
    const allowedBy = (layer: readonly NetworkPolicy[]): readonly AllowRule[] =>
      layer
        .flatMap((policy) => (leftOut?.has(keyOf(networkPolicies, policy)) ? [] : rulesOf(policy, type)))
        .flatMap(({ peers, shared, receiverPorts }) => [
          ...shared,
          ...own.filter(([name]) => receiverPorts.has(name)).map(([, ports]) => ({ peers, except: [], ports })),
        ])
        .concat(
          layer.some((policy) => boundaryOf(policy) === 'namespace') ? nodeRules(list(state, resources.nodes)) : [],
        )
        .filter(({ peers }) => peers.length > 0);
    const result = results.get(key) ?? layersOf(policies).map(allowedBy).reduce(allowedByBoth);
    results.set(key, result);
    return result;
  };
}

/**
 * A closed namespace stays open to the nodes, which have addresses in the pod range too: a node sends through its
 * WireGuard tunnel from the first, and probes paths from the last. All pods share this rule, and so one set in the kernel.
 */
const nodeRules = memoize((nodes: readonly Node[]): readonly AllowRule[] => {
  const addresses = nodes
    .flatMap((node) => podSubnet(node) ?? [])
    .flatMap((subnet) => [firstAddress(subnet), probeAddress(subnet) ?? []].flat());
  return [{ peers: subnets(addresses.map((ip) => `${ip}/32`)), except: [], ports: null }];
});

/** The policies that isolate the pod in this direction. */
export function policiesFor(state: State, { metadata }: Pod, type: PolicyType): readonly NetworkPolicy[] {
  return list<NetworkPolicy>(state, networkPolicies, metadata.namespace).filter(
    ({ spec }) =>
      (spec?.policyTypes ?? ['Ingress']).includes(type) && matchesSelector(spec?.podSelector ?? {}, metadata.labels),
  );
}

/** Whether the rule's peers are the same in whichever namespace its policy is. */
export const hasCommonPeers = ({ from, to }: PolicyRule): boolean =>
  (from ?? to ?? []).every(
    ({ ipBlock, namespaceSelector }) => ipBlock !== undefined || namespaceSelector !== undefined,
  );

/** All projects on a shared network have the same rule, which names the pods of them all. So it is resolved once. */
function sharedPeerGroups(state: State, tests: PodTest[]): (namespace: string, rule: PolicyRule) => PeerGroup {
  const groups = new Map<string, PeerGroup>();
  return (namespace, rule) => {
    if (!hasCommonPeers(rule)) return peerGroup(state, namespace, rule, tests);
    const key = JSON.stringify(rule.from ?? rule.to ?? []);
    const group = groups.get(key) ?? peerGroup(state, namespace, rule, tests);
    groups.set(key, group);
    return group;
  };
}

function peerGroup(state: State, namespace: string, rule: PolicyRule, tests: PodTest[]): PeerGroup {
  const given = rule.from ?? rule.to ?? [];
  const blocks = given.flatMap(({ ipBlock }) =>
    ipBlock === undefined
      ? []
      : subnets([ipBlock.cidr]).flatMap((range) => without(range, subnets(ipBlock.except ?? []))),
  );
  const ranges = given.length === 0 ? [subnetAround(0, 0)] : disjoint(blocks);
  const selected = new Set<Pod>();
  for (const peer of given) {
    if (peer.ipBlock === undefined) for (const pod of selectedPods(state, namespace, peer, tests)) selected.add(pod);
  }
  const isInside: PodTest = (pod) => isInAny(ranges, pod.status?.podIP ?? '');
  return {
    peers: [...ranges, ...addressesOf([...selected])],
    pods() {
      if (ranges.length === 0) return [...selected];
      tests.push(isInside);
      return list<Pod>(state, resources.pods).filter((pod) => selected.has(pod) || (ownsAddress(pod) && isInside(pod)));
    },
  };
}

export function selectedPods(
  state: State,
  own: string,
  { namespaceSelector, podSelector = {} }: PolicyPeer,
  tests: PodTest[],
): readonly Pod[] {
  const namespaces =
    namespaceSelector === undefined
      ? [own]
      : namespacesMatching(list(state, resources.namespaces))(JSON.stringify(namespaceSelector));
  const names = new Set(namespaces);
  tests.push(({ metadata }) => names.has(metadata.namespace ?? '') && matchesSelector(podSelector, metadata.labels));
  return namespaces.flatMap((namespace) => podsMatching(state, namespace, podSelector)).filter(ownsAddress);
}

/** By a selector as JSON. Every closed namespace has the same selectors, so each is evaluated once for all. */
const namespacesMatching = memoize((namespaces: readonly KubeObject[]) =>
  memoize((text: string): readonly string[] => {
    const selector = JSON.parse(text) as LabelSelector;
    return namespaces
      .filter(({ metadata }) => matchesSelector(selector, metadata.labels))
      .map(({ metadata }) => metadata.name);
  }),
);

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

/** Port names refer to the destination: the isolated pod for ingress, each pod of the group for egress. */
function compileRule(group: PeerGroup, ports: readonly PolicyPort[], type: PolicyType): CompiledRule {
  const { peers } = group;
  const shared: AllowRule[] = ports.length === 0 ? [{ peers, except: [], ports: null }] : [];
  const names = new Set<string>();
  for (const { protocol = 'TCP', port, endPort } of ports) {
    if (typeof port === 'string') names.add(`${port}/${protocol}`);
    else shared.push({ peers, except: [], ports: { protocol, first: port ?? 1, last: endPort ?? port ?? 65_535 } });
  }
  if (type === 'Ingress' || names.size === 0) return { peers, shared, receiverPorts: names };
  const served = group
    .pods()
    .flatMap((pod) => [...namedPorts(pod)].filter(([name]) => names.has(name)).map(([, range]) => ({ pod, range })));
  for (const same of Map.groupBy(served, ({ range }) => `${range.first}/${range.protocol}`).values()) {
    shared.push({ peers: addressesOf(same.map(({ pod }) => pod)), except: [], ports: same[0]?.range as PortRange });
  }
  return { peers, shared, receiverPorts: new Set() };
}

/** By name and protocol, such as `http/TCP`. The first container that has the name wins. */
export function namedPorts(pod: Pod): ReadonlyMap<string, PortRange> {
  const named = servedPorts(pod).filter(({ name }) => name !== undefined);
  return new Map(
    named
      .toReversed()
      .map(({ name, protocol = 'TCP', containerPort: first }) => [
        `${name}/${protocol}`,
        { protocol, first, last: first },
      ]),
  );
}

/** A finished pod still reports its address, which may belong to another pod by now. */
export function ownsAddress(pod: Pod): boolean {
  return pod.spec.hostNetwork !== true && !isEnded(pod);
}

function addressesOf(pods: readonly Pod[]): readonly Subnet[] {
  return subnets(pods.map(({ status }) => `${status?.podIP}/32`));
}

function subnets(texts: readonly string[]): readonly Subnet[] {
  return texts.flatMap((text) => parseSubnet(text) ?? []);
}
