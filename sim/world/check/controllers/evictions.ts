// The oracle of evictions, judged from the committed history with arithmetic of its own: between two counts
// of its controller a disruption budget loses no more healthy pods to evictions than the first one allowed.

import { resources } from '../../../../cluster/objects/objects.ts';
import type { PodDisruptionBudget } from '../../../../cluster/api/verbs/budget.ts';
import { matchesSelector } from '../../../../cluster/objects/selector.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import type { Change, Command } from '../../../../cluster/state/types.ts';
import type { Report } from '../oracle.ts';
import { isReady } from '../facts/phases.ts';

export interface EvictionsOracle { applied(command: Command, changes: readonly Change[]): void }

export function createEvictionsOracle(report: Report): EvictionsOracle {
  /** Budgets as they are, each with what is left of what its controller allowed. */
  const budgets = new Map<ObjectKey, { readonly budget: PodDisruptionBudget; left: number }>();

  /** `isRecount`: its controller wrote it, and not the rebalancer, which charges it like a client. */
  function changed(isRecount: boolean, { type, key, object }: Change): void {
    const budget = object as PodDisruptionBudget, known = budgets.get(key);
    if (type === 'DELETED') return void budgets.delete(key);
    // Whoever wants something else of it has to wait until it is counted again.
    const same = known?.budget.metadata.generation === budget.metadata.generation;
    const left = isRecount ? budget.status?.disruptionsAllowed ?? 0 : same ? known?.left ?? 0 : 0;
    budgets.set(key, { budget, left });
  }

  function evicted({ key, previous, revision }: Change): void {
    const { namespace } = splitKey(key);
    for (const [place, one] of budgets) {
      if (splitKey(place).namespace !== namespace) continue;
      if (!matchesSelector(one.budget.spec?.selector, previous?.metadata.labels)) continue;
      one.left -= 1;
      if (one.left >= 0) continue;
      report('evicts-within-budget',
        `${key} was evicted at revision ${revision}, although ${place} allowed no disruption`);
    }
  }

  return {
    applied({ fence }, changes) {
      const isRecount = fence !== undefined && !changes.some(isEviction);
      for (const change of changes) {
        const { resource } = splitKey(change.key);
        if (resource === resources.podDisruptionBudgets) changed(isRecount, change);
        else if (resource === resources.pods && isEviction(change)) evicted(change);
      }
    },
  };
}

/** Of a pod that was well and was to stay. */
function isEviction({ object, previous }: Change): boolean {
  const before = previous as Pod | null, now = object as Pod;
  if (before === null || before.metadata.deletionTimestamp !== undefined) return false;
  return isReady(before) && before.status?.phase === 'Running'
    && now.status?.conditions?.some(({ reason }) => reason === 'EvictionByEvictionAPI') === true;
}
