// What each PodDisruptionBudget asks for, counted as the disruption controller does.

import { resolve } from '../../../actors/leader/controllers/deployment/rolling.ts';
import type { PodDisruptionBudget } from '../../../cluster/api/verbs/budget.ts';
import { conditionOf } from '../../../cluster/objects/conditions.ts';
import { matchesSelector } from '../../../cluster/objects/selector.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { ownersAmong } from '../copy/owners.ts';
import { ofKind } from '../copy/types.ts';
import type { Snapshot } from '../copy/types.ts';

export interface Budget {
  readonly object: PodDisruptionBudget;
  /** The ids of those whose pods it covers. */
  readonly applications: readonly string[];
  /** The ready pods that must remain. */
  readonly desired: number;
  /** It allows no eviction at all, because its pods' controller doesn't say how many there should be. */
  readonly isClosed: boolean;
}

export const covers = ({ metadata, spec }: PodDisruptionBudget, pod: Pod): boolean =>
  metadata.namespace === pod.metadata.namespace && matchesSelector(spec?.selector, pod.metadata.labels);

export function budgetsOf({ objects, applications }: Snapshot): Budget[] {
  const ownerOf = ownersAmong(objects.workloads),
    replicas = new Map(applications.map((each) => [each.id, each.replicas]));
  return ofKind<PodDisruptionBudget>(objects.limits, 'PodDisruptionBudget').map((object) => {
    const owners = [
      ...new Map(
        objects.pods
          .filter((pod) => covers(object, pod))
          .map(ownerOf)
          .map((owner) => [owner.id, owner]),
      ).values(),
    ];
    const budget = { object, applications: owners.map(({ id }) => id) };
    const { spec: { minAvailable, maxUnavailable } = {}, status } = object;
    if (typeof minAvailable === 'number') return { ...budget, desired: minAvailable, isClosed: false };
    const has = (...controllers: string[]): boolean =>
      owners.some(({ controller }) => controllers.includes(controller));
    // Only the real controller can ask an operator's resource for its scale.
    const isCounted =
      conditionOf(status?.conditions, 'DisruptionAllowed')?.reason !== 'SyncFailed' && (status?.expectedPods ?? 0) > 0;
    if (has('operator') && isCounted) return { ...budget, desired: status?.desiredHealthy ?? 0, isClosed: false };
    const expected = owners
      .filter(({ controller }) => controller !== 'none')
      .reduce((sum, { id }) => sum + (replicas.get(id) ?? 0), 0);
    const part = resolve(maxUnavailable ?? minAvailable ?? 0, expected, Math.ceil);
    return {
      ...budget,
      desired: maxUnavailable === undefined ? part : Math.max(0, expected - part),
      isClosed: has('operator', 'daemon', 'job') || expected === 0 || (maxUnavailable ?? minAvailable) === undefined,
    };
  });
}
