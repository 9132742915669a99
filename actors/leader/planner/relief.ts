// Plans that relieve a node whose memory is nearly full, by moving one pod to a node that keeps plenty of room.

import { plannerLimits } from '../../../cluster/limits/planner.ts';
import { isVouchedFor } from '../../../cluster/objects/kinds/failure-domains.ts';
import { isDeparting } from '../scheduler/cleared-room.ts';
import { hasEstimates } from '../scheduler/memory.ts';
import type { NodeView } from '../scheduler/view.ts';
import { withDraft } from './draft.ts';
import { exposureOf } from './exposure.ts';
import { keptWhile } from './kept.ts';
import { domainsAt } from './search.ts';
import type { Search } from './search.ts';
import { bytesBelow, memoryBytesOf, memoryShareOf, preferenceTest } from './targets.ts';
import type { Plan } from './types.ts';

export function planRelief(search: Search): Plan | null {
  const { full, bytesMax } = surveyMemory(search);
  if (bytesMax === 0) return null;
  for (const node of search.inTurn(full)) {
    const plan = relieve(search, node, bytesMax);
    if (plan !== null) return plan;
  }
  return null;
}

/**
 * Finds the nearly full nodes, and the largest pod size that any node could accept, so that larger pods are skipped
 * cheaply. A cluster may stay full for months.
 */
const surveyMemory = keptWhile(
  (view) => `${view.lastVersion} ${hasEstimates(view)}`,
  (search): { full: readonly NodeView[]; bytesMax: number } => {
    const full = search.view.ordered.filter((node) => memoryShareOf(search, node) > plannerLimits.fullShare);
    if (full.length === 0) return { full, bytesMax: 0 };
    const bytesMax = search.view.ordered
      .filter((node) => node.ready && isVouchedFor(node.node))
      .reduce((most, node) => Math.max(most, bytesBelow(search, node, plannerLimits.roomyShare)), 0);
    return { full, bytesMax };
  },
);

function relieve(search: Search, from: NodeView, bytesMax: number): Plan | null {
  if (search.input.isMemorySteady?.(from.name) === false) return null;
  const pods = search.podsOn(from).map(({ pod }) => pod);
  if (pods.some(isDeparting)) return null;
  const promised = new Set(search.view.nominated.values().map(({ node }) => node));
  const largestFirst = pods
    .map((pod) => ({ pod, bytes: memoryBytesOf(search, pod) }))
    .filter(({ bytes }) => bytes > 0 && bytes <= bytesMax)
    .sort((a, b) => b.bytes - a.bytes);
  for (const { pod } of largestFirst) {
    if (search.isExhausted) return null;
    const application = search.applicationOf(pod);
    if (application === null || application.ready.length !== application.wanted) continue;
    const exposure = exposureOf(search, application, []);
    const isAsGood = preferenceTest(search, pod, from);
    const accepts = (node: NodeView): boolean =>
      isVouchedFor(node.node) &&
      !promised.has(node.name) &&
      memoryShareOf(search, node, pod) < plannerLimits.roomyShare &&
      !exposure.isRaisedBy(domainsAt(from), domainsAt(node)) &&
      isAsGood(node);
    const moves = withDraft(search, null, (draft) => (draft.move(pod, accepts) ? draft.moves : null));
    if (moves !== null) return { goal: 'relief', reason: `because the memory of ${from.name} is nearly full`, moves };
  }
  return null;
}
