// PodDisruptionBudgets, as an eviction and their controller see them: whom they are about, whether one of
// their healthy pods may go, and what is left of them once one does.
//
// What always holds: a budget lets nobody go before its controller has looked at it as it is now; what it
// allows is taken one by one, and each is remembered by the name of its pod until the controller has counted
// again.
// Source: Kubernetes, "Specifying a Disruption Budget", core/pod/storage/eviction.go, component-helpers
// apps/poddisruptionbudget.

import { limits } from '../../limits.ts';
import type { State } from '../../state/state.ts';
import { conditionOf, withCondition } from '../../objects/conditions.ts';
import { problem } from '../../protocol/status.ts';
import type { Problem } from '../../protocol/status.ts';
import { rfc3339 } from '../../objects/values/time.ts';
import type { Condition, KubeObject, LabelSelector } from '../../objects/types.ts';
import { budgetsSelecting } from '../../state/selecting.ts';

export interface BudgetStatus {
  readonly observedGeneration?: number;
  /** By the name of a pod that was let go and may still be there, when. */
  readonly disruptedPods?: Readonly<Record<string, string>>;
  readonly disruptionsAllowed: number;
  readonly currentHealthy: number;
  readonly desiredHealthy: number;
  readonly expectedPods: number;
  readonly conditions?: readonly Condition[];
}

export interface PodDisruptionBudget extends KubeObject {
  readonly spec?: {
    /** A number, or a percentage of the pods that there should be. */
    readonly minAvailable?: number | string;
    readonly maxUnavailable?: number | string;
    readonly selector?: LabelSelector;
    readonly unhealthyPodEvictionPolicy?: 'IfHealthyBudget' | 'AlwaysAllow';
  };
  readonly status?: BudgetStatus;
}

/** Those that are about this pod, by name. */
export function budgetsOf(state: State, pod: KubeObject): readonly PodDisruptionBudget[] {
  return budgetsSelecting(state, pod);
}

/** Whether a pod that is not ready may go without being counted: nobody misses it. */
export function sparesUnhealthy({ spec, status }: PodDisruptionBudget): boolean {
  if (spec?.unhealthyPodEvictionPolicy === 'AlwaysAllow') return true;
  const { currentHealthy = 0, desiredHealthy = 0 } = status ?? {};
  return currentHealthy >= desiredHealthy && desiredHealthy > 0;
}

/** Why none of its pods may go now; null: one may. */
export function budgetProblem(budget: PodDisruptionBudget): Problem | null {
  const { metadata: { name, generation = 0 }, status } = budget;
  const { observedGeneration = 0, disruptedPods = {}, disruptionsAllowed = 0 } = status ?? {};
  if (observedGeneration < generation) return stillProcessed(name, 10);
  if (Object.keys(disruptedPods).length > limits.disruptedPodsMax) {
    const why = 'DisruptedPods map too big - too many evictions not confirmed by PDB controller';
    return problem(403, 'Forbidden', `poddisruptionbudget.policy "${name}" is forbidden: ${why}`, {
      name, group: 'policy', kind: 'poddisruptionbudget',
      causes: causes(`The disruption budget ${name} ${not}: too many pending evictions not confirmed by PDB `
        + 'controller'),
    });
  }
  return disruptionsAllowed > 0 ? null : tooMany(`The disruption budget ${name} ${whyNone(budget)}`);
}

const not = 'does not allow evicting pods currently';

function whyNone({ status }: PodDisruptionBudget): string {
  const { currentHealthy = 0, desiredHealthy = 0, conditions } = status ?? {};
  const { status: allowed, reason = '', message = '' } = conditionOf(conditions, allowedType) ?? {};
  const told = allowed === 'False' && message !== '';
  // Numbers of a count that failed are those of an older one.
  if (told && reason === 'SyncFailed') return `${not} because it failed sync: ${message}`;
  if (currentHealthy <= desiredHealthy) {
    return `needs ${desiredHealthy} healthy pods and has ${currentHealthy} currently`;
  }
  return told ? `${not} (${reason}): ${message}` : not;
}

/** Its status can't be relied on yet: try again after so many seconds. */
export const stillProcessed = (name: string, retryAfterSeconds: number): Problem =>
  tooMany(`The disruption budget ${name} is still being processed by the server.`, { retryAfterSeconds });

const tooMany = (why: string, when: { readonly retryAfterSeconds?: number } = {}): Problem =>
  problem(429, 'TooManyRequests', "Cannot evict pod as it would violate the pod's disruption budget.",
    { causes: causes(why), ...when });

const causes = (message: string) => [{ reason: 'DisruptionBudget', message }] as const;

/** The budget once this pod of it is let go. */
export function withoutOne(budget: PodDisruptionBudget, pod: string, nowWallMs: number): PodDisruptionBudget {
  const { status } = budget;
  if (status === undefined) return budget;
  const now = rfc3339(nowWallMs), disruptedPods = { ...status.disruptedPods, [pod]: now };
  const next = { ...status, disruptionsAllowed: status.disruptionsAllowed - 1, disruptedPods };
  return { ...budget, status: next.disruptionsAllowed > 0 ? next : withAllowed(next, nowWallMs) };
}

const allowedType = 'DisruptionAllowed';

/** With the condition that follows from its numbers, or from what kept them from being counted. */
export function withAllowed(status: BudgetStatus, nowWallMs: number, failure = ''): BudgetStatus {
  const { observedGeneration, disruptionsAllowed } = status, allowed = disruptionsAllowed > 0;
  const reason = failure !== '' ? 'SyncFailed' : allowed ? 'SufficientPods' : 'InsufficientPods';
  const next: Condition = {
    type: allowedType, status: allowed ? 'True' : 'False', reason, message: failure,
    ...observedGeneration === undefined ? {} : { observedGeneration },
  };
  return { ...status, conditions: withCondition(status.conditions, next, rfc3339(nowWallMs)) };
}
