// Keeps evictions from a failed node within disruption budgets, on the assumption that the node is about to return.
// A budget's own status can't tell, because it already counts the pods of that node as unhealthy.

import { budgetsOf } from '../../../cluster/api/verbs/budget.ts';
import { limits } from '../../../cluster/limits.ts';
import { conditionOf, hidesNodeLoss, isReady } from '../../../cluster/objects/conditions.ts';
import { isActive } from '../../../cluster/objects/kinds/pod-state.ts';
import { isReplaced } from '../../../cluster/objects/records/applications/outages.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import type { PeerServices } from '../../core/services.ts';
import { podsMatching } from '../../../cluster/state/pods-by-label.ts';

/** Returns whether the pod's budgets can spare it. If so, it counts as gone from now on. */
export type BudgetGuard = (pod: Pod) => boolean;

export function createBudgetGuard(services: Pick<PeerServices, 'state' | 'nowMs'>): BudgetGuard {
  /** Pods whose deletion may not have been applied yet. */
  const releasedAtMs = new Map<string, number>();

  return (pod) => {
    const state = services.state(),
      nowMs = services.nowMs(),
      budgets = budgetsOf(state, pod);
    if (budgets.length === 0 || !wouldBeHealthy(pod)) return true;
    for (const [uid, atMs] of releasedAtMs) if (nowMs - atMs > limits.commandTimeoutMs) releasedAtMs.delete(uid);
    const counts = (other: Pod): boolean =>
      other.metadata.uid !== pod.metadata.uid && !releasedAtMs.has(other.metadata.uid) && wouldBeHealthy(other);
    const isSpare = budgets.every(
      ({ spec, status }) =>
        podsMatching(state, pod.metadata.namespace ?? '', spec?.selector).filter(counts).length >=
        (status?.desiredHealthy ?? 0),
    );
    if (isSpare) releasedAtMs.set(pod.metadata.uid, nowMs);
    return isSpare;
  };
}

const wouldBeHealthy = (pod: Pod): boolean =>
  isActive(pod) &&
  !isReplaced(pod) &&
  (isReady(pod) || hidesNodeLoss(pod) || conditionOf(pod.status?.conditions, 'Ready')?.reason === 'NodeNotReady');
