// Matches nodes against node selectors, as used by pods and PersistentVolumes.

import type { NodeSelector, NodeSelectorRequirement, NodeSelectorTerm } from '../placement-types.ts';
import { labelOf, matchesRequirements } from '../selector.ts';
import type { Labels } from '../selector.ts';
import type { PodSpec } from '../types.ts';

/** The part of a Node that selectors can see. */
export interface SelectableNode {
  readonly metadata: { readonly name: string; readonly labels?: Labels };
}

/** Whether the node satisfies both the pod's `nodeSelector` and its required node affinity. */
export function matchesNodeAffinity(spec: Pick<PodSpec, 'nodeSelector' | 'affinity'>, node: SelectableNode): boolean {
  for (const key in spec.nodeSelector) {
    if (labelOf(node.metadata.labels, key) !== spec.nodeSelector[key]) return false;
  }
  return matchesNodeSelector(spec.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution, node);
}

/** Terms are ORed. A missing selector matches every node; a selector without terms matches none. */
export function matchesNodeSelector(selector: NodeSelector | undefined, node: SelectableNode): boolean {
  return selector === undefined || (selector.nodeSelectorTerms ?? []).some((term) => matchesNodeTerm(term, node));
}

/** Requirements are ANDed. An empty term matches no node. */
export function matchesNodeTerm(term: NodeSelectorTerm, { metadata }: SelectableNode): boolean {
  const { matchExpressions = [], matchFields = [] } = term;
  if (matchExpressions.length + matchFields.length === 0) return false;
  return matchesAll(matchExpressions, metadata.labels) && matchesAll(matchFields, { 'metadata.name': metadata.name });
}

function matchesAll(requirements: readonly NodeSelectorRequirement[], labels: Labels | undefined): boolean {
  return requirements.every(({ key, operator, values = [] }) =>
    matchesRequirements([{ key, operator, values }], labels),
  );
}
