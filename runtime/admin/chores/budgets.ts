// Reads the disruption budgets of the pods that a maintenance command, such as `shoal reboot`, will stop.

import type { PodDisruptionBudget } from '../../../cluster/api/verbs/budget.ts';
import { isReady } from '../../../cluster/objects/conditions.ts';
import { isServingPod } from '../../../cluster/objects/kinds/applications.ts';
import { isActive } from '../../../cluster/objects/kinds/pod-state.ts';
import { controllerOf } from '../../../cluster/objects/objects.ts';
import { matchesSelector } from '../../../cluster/objects/selector.ts';
import type { KubeObject, Pod } from '../../../cluster/objects/types.ts';
import type { Obstacle, ChoreContext } from './site.ts';

/** A disruption budget, and the ready pods that it covers among those that will be stopped. */
interface Coverage {
  readonly budget: PodDisruptionBudget;
  readonly covered: readonly Pod[];
}

/** Names a disruption budget that doesn't allow these pods to stop together. */
export async function budgetObstacle(site: ChoreContext, pods: readonly Pod[]): Promise<string | null> {
  const blocking = (await coverageOf(site, pods)).find(({ budget, covered }) => covered.length > allowanceOf(budget));
  return blocking === undefined ? null : describeRefusal(blocking);
}

/**
 * Returns a warning for each disruption budget that allows none of these pods to stop. If an operator owns the budget,
 * the warning doesn't suggest editing it, because the operator would undo the edit.
 */
export async function closedBudgetWarnings(site: ChoreContext, pods: readonly Pod[]): Promise<string[]> {
  const closed = (await coverageOf(site, pods)).filter(({ budget }) => allowanceOf(budget) === 0);
  return closed.map((coverage) => {
    const owner = controllerOf(coverage.budget);
    const advice =
      owner === null
        ? 'Add a replica or loosen the budget first.'
        : `The command waits for the operator of ${owner.kind} ${owner.name} to allow it, as by a switchover to another replica.`;
    return `warning: ${describeRefusal(coverage)}. ${advice}`;
  });
}

/**
 * Records which of these pods' disruption budgets are met now, and returns a check that names one that is no longer
 * met. This lets a command wait for the switchover that an operator starts when a node is cordoned: the old primary
 * turns unready before the new one serves, but still needs its machine.
 */
export async function watchBudgets(site: ChoreContext, pods: readonly Pod[]): Promise<Obstacle> {
  // Ignore pods that run to completion. Once such a pod finishes, its budget is never met again.
  const budgets = (await coverageOf(site, pods.filter(isServingPod))).map(({ budget }) => budget);
  const watched = new Set(budgets.filter(isMet).map(nameOf));
  return async () => {
    if (watched.size === 0) return null;
    const unmet = (await listBudgets(site)).find((budget) => watched.has(nameOf(budget)) && !isMet(budget));
    return unmet === undefined ? null : `the disruption budget ${nameOf(unmet)} has too few ready pods`;
  };
}

async function coverageOf(site: ChoreContext, pods: readonly Pod[]): Promise<Coverage[]> {
  const serving = pods.filter((pod) => isActive(pod) && isReady(pod) && controllerOf(pod)?.kind !== 'DaemonSet');
  return (await listBudgets(site))
    .map((budget) => ({ budget, covered: serving.filter((pod) => covers(budget, pod)) }))
    .filter(({ covered }) => covered.length > 0);
}

async function listBudgets({ api }: ChoreContext): Promise<readonly PodDisruptionBudget[]> {
  const { items } = await api.list<PodDisruptionBudget>({ apiVersion: 'policy/v1', kind: 'PodDisruptionBudget' });
  return items;
}

const covers = (budget: PodDisruptionBudget, { metadata }: Pod): boolean =>
  metadata.namespace === budget.metadata.namespace && matchesSelector(budget.spec?.selector, metadata.labels);

const allowanceOf = ({ status }: PodDisruptionBudget): number => status?.disruptionsAllowed ?? 0;

const isMet = ({ status }: PodDisruptionBudget): boolean =>
  (status?.currentHealthy ?? 0) >= (status?.desiredHealthy ?? 0);

const describeRefusal = ({ budget, covered }: Coverage): string =>
  `the disruption budget ${nameOf(budget)} does not allow stopping ${covered.map(nameOf).join(', ')}`;

export const nameOf = ({ metadata }: KubeObject): string => `${metadata.namespace}/${metadata.name}`;
