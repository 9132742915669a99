// Predicts where a pod would fit, for survival checks, maintenance plans, deployment warnings and rehearsals. This is
// stricter than the scheduler, which lets some pods overfill a node, such as one whose request is too small.

import type { Candidate } from '../../../cluster/objects/kinds/requests.ts';
import { wholeMebibytes } from '../../../cluster/objects/values/amounts.ts';
import { isTiedToNode, measuredMemoryFilter, nodesButForMemory } from './memory-fit.ts';
import { hasEstimates, memoryOf, missingBytes } from './memory.ts';
import { placePod, prepareChecks } from './placement.ts';
import type { Placement } from './placement.ts';
import type { Profile } from './profile.ts';
import type { ClusterView, NodeView } from './view.ts';

export interface Refusal {
  readonly node: null;
  readonly message: string;
  /** The memory shortfall on the best node. Set only if measured memory is the sole obstacle. */
  readonly missingBytes?: number;
}

/**
 * Picks a node as `placePod` does, but refuses the pod if its memory wouldn't fit. Every pod counts as the larger of
 * its request and its measured peak, without a margin. Throws as `placePod` does.
 */
export function promisePlace(
  candidate: Candidate,
  view: ClusterView,
  profile: Profile,
): { readonly node: string } | Refusal {
  const placement = placePod(candidate, view, profile);
  if (!hasEstimates(view) || isTiedToNode(candidate.pod, view)) return placement;
  const [best] = nodesToJudge(placement, candidate, view, profile)
    .map((node) => ({ name: node.name, missing: missingBytes(view, candidate, node) }))
    .sort((a, b) => a.missing - b.missing);
  if (best === undefined || best.missing === 0) return placement;
  const needed = wholeMebibytes(memoryOf(view, candidate).peakBytes);
  const message = `it needs ${needed} of memory, and ${best.name} would lack ${wholeMebibytes(best.missing)}`;
  return { node: null, message, missingBytes: best.missing };
}

function nodesToJudge(placement: Placement, candidate: Candidate, view: ClusterView, profile: Profile): NodeView[] {
  if (placement.node !== null) return [view.nodes.get(placement.node) as NodeView];
  if (!placement.filters.includes(measuredMemoryFilter.name)) return [];
  const checks = prepareChecks(candidate, view, profile);
  return 'reason' in checks ? [] : nodesButForMemory(view, checks);
}
