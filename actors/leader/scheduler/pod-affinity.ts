// Inter-pod affinity and anti-affinity. Matching pods are counted per topology domain once for each placement,
// so checking a node takes one lookup per topology key. Follows Kubernetes' InterPodAffinity plugin.

import { matchesSelector } from '../../../cluster/objects/selector.ts';
import type { AffinityTerm } from './affinity-terms.ts';
import { content, isNodeRelabelled, normalize } from './plugin.ts';
import type { ClusterEvent, Filter, NodeCheck, Score } from './plugin.ts';
import { traitsOf } from './pod-index.ts';
import type { PodGroup, PodTraits } from './pod-index.ts';
import { tally } from './tally.ts';
import type { ClusterView, NodeView } from './view.ts';

/** Sums by topology key, then by the value of that label. */
type DomainSums = Map<string, Map<string, number>>;

const attracts = ({ required, weight }: AffinityTerm): boolean => required && weight > 0;
const repels = ({ required, weight }: AffinityTerm): boolean => required && weight < 0;

const helpedBy = (event: ClusterEvent): boolean =>
  (event.type === 'nodeUpdated' ? isNodeRelabelled(event) : event.type !== 'storageChanged');

export const podAffinityFilter: Filter = {
  name: 'PodAffinity',
  optional: true,
  room: true,
  helpedBy,
  prepare({ pod }, view) {
    const self = traitsOf(pod), terms = self.terms.filter(attracts);
    if (terms.length === 0) return null;
    const matchesAll = (other: PodTraits): boolean => terms.every((term) => matches(view, term, other));
    const keys = [...new Set(terms.map(({ topologyKey }) => topologyKey))];
    const sums: DomainSums = new Map();
    for (const group of view.index.select(terms[0]?.selector).filter(matchesAll)) {
      for (const key of keys) addGroup(sums, view, group, key, 1);
    }
    // Pods that attract each other could never start unless the first may go anywhere.
    const isFirst = matchesAll(self) && [...sums.values()].every(({ size }) => size === 0);
    const reasons = ["node(s) didn't match pod affinity rules"];
    return (node) => {
      // A nominated pod may never arrive, so only departures count.
      let leaving = 0;
      for (const [other, change] of node.trial ?? []) if (change < 0 && matchesAll(traitsOf(other))) leaving += 1;
      const fits = keys.every((key) => node.labels.has(key) && (isFirst || sumAt(sums, key, node) > leaving));
      return fits ? content : reasons;
    };
  },
};

export const podAntiAffinityFilter: Filter = {
  name: 'PodAntiAffinity',
  optional: true,
  room: true,
  helpedBy,
  prepare({ pod }, view) {
    const self = traitsOf(pod), interested = view.index.interestedIn(self.labels);
    if (self.terms.length === 0 && interested.length === 0 && view.nominated.size === 0) return null;
    const conflicts = (owner: PodTraits, target: PodTraits): readonly AffinityTerm[] =>
      owner.terms.filter((term) => repels(term) && matches(view, term, target));
    const selected = new Set(self.terms.filter(repels).flatMap(({ selector }) => view.index.select(selector)));
    const own = conflictCheck(view, selected, (other) => conflicts(self, other),
      "node(s) didn't match pod anti-affinity rules");
    const existing = conflictCheck(view, interested, (other) => conflicts(other, self),
      "node(s) didn't satisfy existing pods anti-affinity rules");
    return (node) => {
      const reasons = own(node);
      return reasons.length > 0 ? reasons : existing(node);
    };
  },
};

/** Rejects nodes that share a domain with a conflicting pod. */
function conflictCheck(
  view: ClusterView, groups: Iterable<PodGroup>, conflictsWith: (other: PodTraits) => readonly AffinityTerm[],
  reason: string,
): NodeCheck {
  const sums: DomainSums = new Map(), reasons = [reason];
  for (const group of groups) {
    for (const { topologyKey } of conflictsWith(group)) addGroup(sums, view, group, topologyKey, 1);
  }
  return (node) => {
    let count = totalAt(sums, node);
    for (const [other, change] of node.trial ?? []) {
      count += change * conflictsWith(traitsOf(other)).filter(({ topologyKey }) => node.labels.has(topologyKey)).length;
    }
    return count > 0 ? reasons : content;
  };
}

/** Adds up the pod's own preferences and those of placed pods that select it. */
export const podAffinityScore: Score = {
  name: 'InterPodAffinity',
  weight: 2,
  rate({ pod }, nodes, view) {
    const self = traitsOf(pod), sums: DomainSums = new Map();
    for (const term of self.terms.filter(({ required }) => !required)) {
      for (const group of view.index.select(term.selector)) {
        if (matches(view, term, group)) addGroup(sums, view, group, term.topologyKey, term.weight);
      }
    }
    for (const group of view.index.interestedIn(self.labels)) {
      for (const term of group.terms) {
        if (!repels(term) && matches(view, term, self)) addGroup(sums, view, group, term.topologyKey, term.weight);
      }
    }
    return sums.size === 0 ? [] : normalize(nodes.map((node) => totalAt(sums, node)));
  },
};

function matches(view: ClusterView, term: AffinityTerm, { namespace, labels }: PodTraits): boolean {
  const inScope = term.namespaces.includes(namespace)
    || matchesSelector(term.namespaceSelector, view.namespaces.get(namespace));
  return inScope && matchesSelector(term.selector, labels);
}

function addGroup(sums: DomainSums, view: ClusterView, group: PodGroup, key: string, weight: number): void {
  const domains = sums.get(key) ?? new Map<string, number>();
  sums.set(key, domains);
  for (const [name, count] of group.nodes) {
    const domain = view.nodes.get(name)?.labels.get(key);
    if (domain !== undefined) tally(domains, domain, count * weight);
  }
}

function sumAt(sums: DomainSums, key: string, node: NodeView): number {
  const domain = node.labels.get(key);
  return domain === undefined ? 0 : sums.get(key)?.get(domain) ?? 0;
}

function totalAt(sums: DomainSums, node: NodeView): number {
  let total = 0;
  for (const key of sums.keys()) total += sumAt(sums, key, node);
  return total;
}
