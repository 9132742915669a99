// Plans that spread an application more evenly, by moving one replica out of its most crowded failure domain.

import { Exposure, domainLevels, isVouchedFor } from '../../../cluster/objects/kinds/failure-domains.ts';
import type { DomainLevel } from '../../../cluster/objects/kinds/failure-domains.ts';
import { plannerLimits } from '../../../cluster/limits/planner.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { testsOf } from '../scheduler/preemption.ts';
import { tally } from '../scheduler/tally.ts';
import type { NodeView } from '../scheduler/view.ts';
import { successorOf, withDraft } from './draft.ts';
import { keptWhile } from './kept.ts';
import { domainsAt } from './search.ts';
import type { Search } from './search.ts';
import { memoryShareOf, preferenceTest } from './targets.ts';
import type { Application, Plan } from './types.ts';

export function planExposure(search: Search): Plan | null {
  const levels = dividingLevels(search);
  for (const owner of search.inTurn([...search.view.owners.keys()])) {
    if (!isUneven(search, owner, levels)) continue;
    const application = search.application(owner);
    const plan = application && planFor(search, application);
    if (plan !== null) return plan;
  }
  return null;
}

interface Division {
  readonly level: DomainLevel;
  /** How many of the level's domains have a ready node. */
  readonly domains: number;
}

/** Leaves out a level with no more domains than the one above, because it divides the ready nodes in the same way. */
const dividingLevels = keptWhile(
  (view) => view.nodesVersion,
  ({ view }): Division[] => {
    const ready = view.ordered.filter((node) => node.ready).map(domainsAt);
    const all = domainLevels.map((level) => ({ level, domains: new Set(ready.map((each) => each[level])).size }));
    return all.filter(({ domains }, at) => domains > (all[at - 1]?.domains ?? 1));
  },
);

/**
 * A cheap check for an uneven spread, using only the view's pod counts. A well spread application needs no further
 * work.
 */
function isUneven({ view }: Search, owner: string, levels: readonly Division[]): boolean {
  const held: { node: NodeView; count: number }[] = [];
  let total = 0;
  for (const [name, count] of view.owners.get(owner) ?? []) {
    const node = view.nodes.get(name);
    if (node?.ready !== true) continue;
    held.push({ node, count });
    total += count;
  }
  return levels.some(({ level, domains }) => {
    const even = Math.ceil(total / domains);
    if (level === 'node') return held.some(({ count }) => count > even);
    const counts = new Map<string, number>();
    for (const { node, count } of held) tally(counts, domainsAt(node)[level], count);
    return counts.values().some((count) => count > even);
  });
}

function planFor(search: Search, application: Application): Plan | null {
  const [sample] = application.movable;
  if (sample === undefined || application.ready.length !== application.wanted) return null;
  const tests = testsOf(successorOf(sample), search.view, search.input.profile);
  if (tests === null) return null;
  search.spend(search.view.ordered.length);
  const exposure = exposureOf(search, application, search.view.ordered.filter(tests.suits));
  const oneOnEachNode = new Map(application.movable.map((pod) => [search.nodeOf(pod), pod]));
  for (const level of domainLevels) {
    for (const [from, pod] of oneOnEachNode) {
      if (search.isExhausted) return null;
      if (from === undefined || !exposure.crowdedLevels(domainsAt(from)).includes(level)) continue;
      const isAsGood = preferenceTest(search, pod, from);
      const accepts = (node: NodeView): boolean =>
        exposure.isLoweredBy(domainsAt(from), domainsAt(node), level) &&
        (isVouchedFor(node.node) || !dependsOnLabels(pod, level)) &&
        memoryShareOf(search, node, pod) <= Math.max(plannerLimits.fullShare, memoryShareOf(search, from)) &&
        isAsGood(node);
      const moves = withDraft(search, null, (draft) => (draft.move(pod, accepts) ? draft.moves : null));
      if (moves !== null) return { goal: 'exposure', reason: `to spread replicas over ${level}s`, moves };
    }
  }
  return null;
}

export function exposureOf(search: Search, { ready }: Application, open: readonly NodeView[]): Exposure {
  const held = ready.flatMap((pod) => search.nodeOf(pod) ?? []);
  return new Exposure(held.map(domainsAt), open.map(domainsAt));
}

/**
 * Whether the move relies on node labels, which a worker could fake. Spreading over nodes alone doesn't, because a
 * worker's identity is verified when it joins.
 */
function dependsOnLabels({ spec }: Pod, level: DomainLevel): boolean {
  return (
    level !== 'node' || Object.keys(spec.nodeSelector ?? {}).length > 0 || spec.affinity?.nodeAffinity !== undefined
  );
}
