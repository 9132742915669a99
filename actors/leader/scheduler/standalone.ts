// Lets a program ask one filter or score about some nodes without a view of the cluster, as release 0.1.0 did.
// Claims, pod affinity and topology spread need that view, so pass it for pods that use them.

import type { Candidate } from '../../../cluster/objects/kinds/requests.ts';
import { content } from './plugin.ts';
import type { Filter, Score } from './plugin.ts';
import { createView } from './view.ts';
import type { ClusterView, NodeView } from './view.ts';

export interface StandaloneFilter extends Filter {
  readonly explain: (candidate: Candidate, node: NodeView, view?: ClusterView) => readonly string[];
}

export interface StandaloneScore extends Score {
  readonly rate: (candidate: Candidate, nodes: readonly NodeView[], view?: ClusterView) => readonly number[];
}

export const standaloneFilter = (filter: Filter): StandaloneFilter => ({
  ...filter,
  explain(candidate, node, view = createView()) {
    const check = filter.prepare(candidate, view);
    return typeof check === 'string' ? [check] : (check?.(node) ?? content);
  },
});

export const standaloneScore = (score: Score): StandaloneScore => ({
  ...score,
  rate(candidate, nodes, view) {
    if (view !== undefined) return score.rate(candidate, nodes, view);
    const partial = createView(),
      { owner } = candidate;
    if (owner !== null)
      partial.owners.set(owner, new Map(nodes.map(({ name, owners }) => [name, owners.get(owner) ?? 0])));
    const rates = score.rate(candidate, nodes, partial);
    return nodes.map((_, i) => rates[i] ?? 0);
  },
});
