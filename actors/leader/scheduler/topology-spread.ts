// Topology spread constraints: DoNotSchedule is a filter and ScheduleAnyway a score.
// Follows Kubernetes' PodTopologySpread plugin.

import { schedulerLimits } from '../../../cluster/limits/scheduler.ts';
import { matchesNodeAffinity } from '../../../cluster/objects/node-affinity.ts';
import type { TopologySpreadConstraint } from '../../../cluster/objects/placement-types.ts';
import { matchesSelector } from '../../../cluster/objects/selector.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { tolerates } from '../../../cluster/objects/taints.ts';
import { selectorFor } from './affinity-terms.ts';
import { content } from './plugin.ts';
import type { Filter, NodeCheck, Score } from './plugin.ts';
import { traitsOf } from './pod-index.ts';
import type { PodTraits } from './pod-index.ts';
import { tally } from './tally.ts';
import { sameTopology } from './view.ts';
import type { ClusterView, NodeView } from './view.ts';

/** How the pods that one constraint selects are distributed now. */
interface Distribution extends TopologySpreadConstraint {
  /** Pods by domain; empty domains are left out. */
  readonly counts: ReadonlyMap<string, number>;
  readonly selects: (pod: PodTraits) => boolean;
  readonly countDomains: () => number;
}

const skewed = ["node(s) didn't match pod topology spread constraints"];
const unlabelled = ["node(s) didn't match pod topology spread constraints (missing required label)"];

export const topologySpreadFilter: Filter = {
  name: 'PodTopologySpread',
  optional: true,
  room: true,
  helpedBy: (event) => (event.type === 'nodeUpdated' ? !sameTopology(event.node, event.before)
    : ['podChanged', 'roomFreed', 'nodeDeleted'].includes(event.type)),
  prepare({ pod }, view) {
    const checks = distributionsOf(pod, view, 'DoNotSchedule').map((distribution) => skewCheck(pod, distribution));
    if (checks.length === 0) return null;
    return (node) => {
      for (const check of checks) {
        const reasons = check(node);
        if (reasons.length > 0) return reasons;
      }
      return content;
    };
  },
};

function skewCheck(pod: Pod, distribution: Distribution): NodeCheck {
  const { topologyKey, maxSkew, minDomains = 1, counts, selects } = distribution;
  const self = selects(traitsOf(pod)) ? 1 : 0, domains = distribution.countDomains();
  // The runner-up becomes the minimum if nominated pods fill the emptiest domain.
  let lowest = domains > counts.size ? 0 : Infinity, runnerUp = domains > counts.size + 1 ? 0 : Infinity;
  for (const count of counts.values()) {
    runnerUp = Math.min(runnerUp, Math.max(lowest, count));
    lowest = Math.min(lowest, count);
  }
  return (node) => {
    const domain = node.labels.get(topologyKey);
    if (domain === undefined) return unlabelled;
    let count = counts.get(domain) ?? 0;
    const lowestElsewhere = count === lowest ? runnerUp : lowest;
    for (const [other, change] of node.trial ?? []) if (selects(traitsOf(other))) count += change;
    const minimum = domains < minDomains ? 0 : Math.min(count, lowestElsewhere);
    return count + self - minimum > maxSkew ? skewed : content;
  };
}

export const topologySpreadScore: Score = {
  name: 'PodTopologySpread',
  weight: 2,
  rate({ pod }, nodes, view) {
    const distributions = distributionsOf(pod, view, 'ScheduleAnyway');
    if (distributions.length === 0) return [];
    const labelled = nodes.filter(({ labels }) => distributions.every(({ topologyKey }) => labels.has(topologyKey)));
    const penalties = distributions.map(({ topologyKey, counts, maxSkew }) => {
      const domains = labelled.map(({ labels }) => labels.get(topologyKey) ?? '');
      // A pod weighs more in a topology of many small domains, where counts are lower.
      const podWeight = Math.log(new Set(domains).size + 2);
      return domains.map((domain) => (counts.get(domain) ?? 0) * podWeight + maxSkew - 1);
    });
    const totals = labelled.map((_, at) => Math.round(penalties.reduce((sum, each) => sum + (each[at] ?? 0), 0)));
    const least = totals.reduce((a, b) => Math.min(a, b), Infinity), most = totals.reduce((a, b) => Math.max(a, b), 0);
    let next = 0;
    return nodes.map((node) => {
      if (labelled[next] !== node) return 0;
      const total = totals[next++] ?? 0;
      return most === 0 ? 100 : Math.floor((100 * (most + least - total)) / most);
    });
  },
};

function distributionsOf(
  pod: Pod, view: ClusterView, action: TopologySpreadConstraint['whenUnsatisfiable'],
): readonly Distribution[] {
  const constraints = (pod.spec.topologySpreadConstraints ?? []).filter((each) => each.whenUnsatisfiable === action);
  const keys = constraints.map(({ topologyKey }) => topologyKey);
  return constraints.map((constraint) => {
    const selector = selectorFor(pod, constraint), scope = scopeOf(pod, constraint, keys);
    // As in Kubernetes, an empty selector counts no pods.
    const isEmpty = Object.keys(selector?.matchLabels ?? {}).length + (selector?.matchExpressions?.length ?? 0) === 0;
    const selects = ({ namespace, labels, terminating }: PodTraits): boolean =>
      !isEmpty && !terminating && namespace === (pod.metadata.namespace ?? '') && matchesSelector(selector, labels);
    const counts = new Map<string, number>();
    for (const group of isEmpty ? [] : view.index.select(selector).filter(selects)) {
      for (const [name, count] of group.nodes) {
        const domain = domainOf(scope, view.nodes.get(name));
        if (domain !== undefined) tally(counts, domain, count);
      }
    }
    return { ...constraint, counts, selects, countDomains: () => countDomains(view, scope) };
  });
}

/** Says which nodes take part in a constraint. It is plain data, so it can be a cache key. */
interface Scope {
  readonly topologyKey: string;
  readonly requiredLabels: readonly string[];
  readonly spec: Pick<Pod['spec'], 'nodeSelector' | 'affinity'>;
  /** Undefined if taints are ignored. */
  readonly tolerations: Pod['spec']['tolerations'];
}

function scopeOf({ spec }: Pod, constraint: TopologySpreadConstraint, requiredLabels: readonly string[]): Scope {
  const { nodeSelector = {}, affinity: { nodeAffinity = {} } = {}, tolerations = [] } = spec;
  return {
    topologyKey: constraint.topologyKey,
    requiredLabels,
    spec: constraint.nodeAffinityPolicy === 'Ignore' ? {} : { nodeSelector, affinity: { nodeAffinity } },
    tolerations: constraint.nodeTaintsPolicy === 'Honor' ? tolerations : undefined,
  };
}

/** Undefined if the node takes no part. */
function domainOf(scope: Scope, node: NodeView | undefined): string | undefined {
  if (node === undefined || !scope.requiredLabels.every((key) => node.labels.has(key))) return undefined;
  const tolerated = node.taints.every((taint) => scope.tolerations?.some((each) => tolerates(each, taint)) ?? true);
  return tolerated && matchesNodeAffinity(scope.spec, node.node) ? node.labels.get(scope.topologyKey) : undefined;
}

function countDomains({ domainCounts, ordered }: ClusterView, scope: Scope): number {
  const key = JSON.stringify(scope), cached = domainCounts.get(key);
  if (cached !== undefined) return cached;
  const domains = new Set(ordered.map((node) => domainOf(scope, node)));
  domains.delete(undefined);
  if (domainCounts.size >= schedulerLimits.domainCountsMax) domainCounts.clear();
  domainCounts.set(key, domains.size);
  return domains.size;
}
