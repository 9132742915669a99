// Node selectors and node affinity: required terms filter and preferred terms score.

import { matchesNodeAffinity, matchesNodeTerm } from '../../../cluster/objects/kinds/node-affinity.ts';
import { content, isNodeRelabelled, normalize } from './plugin.ts';
import type { Filter, Score } from './plugin.ts';

const mismatch = ["node(s) didn't match Pod's node affinity/selector"];

export const nodeAffinityFilter: Filter = {
  name: 'NodeAffinity',
  cacheKey: ({ pod, selector }) => [selector, pod.spec.affinity?.nodeAffinity],
  helpedBy: isNodeRelabelled,
  prepare({ pod: { spec }, selector }) {
    if (selector.length === 0 && spec.affinity?.nodeAffinity === undefined) return null;
    return ({ node }) => (matchesNodeAffinity(spec, node) ? content : mismatch);
  },
};

export const nodeAffinityScore: Score = {
  name: 'NodeAffinity',
  weight: 2,
  isUniform: ({ pod }) => !pod.spec.affinity?.nodeAffinity?.preferredDuringSchedulingIgnoredDuringExecution?.length,
  rate({ pod }, nodes) {
    const terms = pod.spec.affinity?.nodeAffinity?.preferredDuringSchedulingIgnoredDuringExecution ?? [];
    if (terms.length === 0) return [];
    const sums = nodes.map(({ node }) =>
      terms.reduce((sum, { preference = {}, weight }) => sum + (matchesNodeTerm(preference, node) ? weight : 0), 0),
    );
    return normalize(sums, 0);
  },
};
