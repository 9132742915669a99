// The disruption controller: how many pods of each PodDisruptionBudget are healthy, how many should be, and
// so how many may be evicted now. It also takes back what was said of a pod that was to go and did not.
// Source: Kubernetes, "Disruptions", "Specifying a Disruption Budget", and pkg/controller/disruption.
//
// What always holds: a count is written only if no pod was evicted since the budget was looked at; where it
// can't be told how many pods there should be, none may be evicted; what is as it should be is not written.

import { withAllowed } from '../../../cluster/api/verbs/budget.ts';
import type { BudgetStatus, PodDisruptionBudget } from '../../../cluster/api/verbs/budget.ts';
import { conditionOf, isReady, withCondition } from '../../../cluster/objects/conditions.ts';
import { keyOf, resources, updateOp } from '../../../cluster/objects/objects.ts';
import { formatSelector } from '../../../cluster/objects/selector.ts';
import { parseTime, rfc3339 } from '../../../cluster/objects/values/time.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { sameContent } from '../../../cluster/canonical.ts';
import { splitKey } from '../../../cluster/ids.ts';
import type { ObjectKey } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';
import { podsMatching } from '../../../cluster/state/pods-by-label.ts';
import { dependents, get, list } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Change } from '../../../cluster/state/types.ts';
import { nothing } from './controller.ts';
import type { ControllerDefinition, Note, ReconcileContext, Reconciliation } from './controller.ts';
import { expectedPods, replicasOf } from './expected.ts';
import type { Expected } from './expected.ts';
import { isEnded, isTerminating } from '../../../cluster/objects/kinds/pod-state.ts';
import { resolve } from './deployment/rolling.ts';
import { int32Max } from '../../../cluster/api/resources/shared/validate.ts';
import { budgetsSelecting } from '../../../cluster/state/selecting.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';

const budgets = resources.podDisruptionBudgets;

export const disruptionController: ControllerDefinition = {
  name: 'disruption',
  component: 'controllermanager',
  isPaced: true,
  keysOf: concerned,
  *allKeys(state) {
    for (const budget of list(state, budgets)) yield keyOf(budgets, budget);
    for (const pod of list<Pod>(state, resources.pods)) yield isTarget(pod) ? keyOf(resources.pods, pod) : '';
  },
  reconcile: (state, key, context) => splitKey(key as ObjectKey).resource === budgets
    ? countBudget(state, key, context) : spare(state, key, context),
};

function concerned(state: State, { type, key, object, previous }: Change): readonly string[] {
  const { resource, namespace } = splitKey(key);
  if (resource === budgets) return type === 'DELETED' ? [] : [key];
  const keysOver = (pods: readonly KubeObject[]): readonly string[] =>
    [...new Set(pods.flatMap((pod) => budgetsSelecting(state, pod)))].map((budget) => keyOf(budgets, budget)).sort();
  if (resource === resources.pods) {
    return [...keysOver(previous === null ? [object] : [object, previous]), ...isTarget(object as Pod) ? [key] : []];
  }
  // Pods may be slow to follow what there should be of them.
  const scaled = previous !== null && list(state, budgets, namespace).length > 0
    && replicasOf(state, object) !== replicasOf(state, previous);
  if (!scaled) return [];
  const ownedBy = ({ metadata }: KubeObject): KubeObject[] => dependents(state, metadata.uid).map((each) => each.object);
  return keysOver(ownedBy(object).flatMap((each) => (each.kind === 'ReplicaSet' ? ownedBy(each) : [each])));
}

// ── budgets ──────────────────────────────────────────────────────────────────────────────────────────────

export function countBudget(state: State, key: string, { nowWallMs }: ReconcileContext): Reconciliation {
  const budget = get<PodDisruptionBudget>(state, key as ObjectKey);
  if (budget === null) return nothing;
  const pods = podsMatching(state, budget.metadata.namespace ?? '', budget.spec?.selector);
  const wanted = wantedOf(state, budget, pods);
  if (typeof wanted === 'string') return written(budget, failed(budget, wanted, nowWallMs), [{
    object: budget, type: 'Warning', reason: 'CalculateExpectedPodCountFailed',
    message: `Failed to calculate the number of expected pods: ${wanted}`,
  }]) ?? nothing;
  const awaited = awaitedOf(budget, pods, nowWallMs), { expected, desired } = wanted;
  const healthy = pods.filter((pod) =>
    isReady(pod) && !isTerminating(pod) && !awaited.names.includes(pod.metadata.name)).length;
  const { disruptedPods = {}, conditions } = budget.status ?? {};
  const left = Object.fromEntries(awaited.names.map((name) => [name, disruptedPods[name] ?? '']));
  const status = withAllowed({
    observedGeneration: budget.metadata.generation ?? 0,
    ...awaited.names.length === 0 ? {} : { disruptedPods: left },
    // Without any pod it stays closed, for the first ones that come before they are counted.
    disruptionsAllowed: expected.count > 0 ? Math.max(0, healthy - desired) : 0,
    currentHealthy: healthy, desiredHealthy: Math.min(desired, int32Max), expectedPods: Math.min(expected.count, int32Max),
    ...conditions === undefined ? {} : { conditions },
  }, nowWallMs);
  return written(budget, status, [...notesOf(budget, pods, expected), ...awaited.notes])
    ?? { steps: [], ...awaited.againMs === null ? {} : { requeueAfterMs: awaited.againMs } };
}

/** Null where there is nothing new. */
function written(
  budget: PodDisruptionBudget, status: BudgetStatus, notes: readonly Note[],
): Reconciliation | null {
  if (sameContent(budget.status ?? {}, status)) return null;
  const canWait = budget.status !== undefined && isNoStricter(budget.status, status);
  return { steps: [{ ops: [updateOp(budgets, budget, { ...budget, status })], notes }], canWait };
}

/** Whether the new status allows every eviction that the old one does, and no eviction under way depends on it. */
function isNoStricter(old: BudgetStatus, next: BudgetStatus): boolean {
  const isMet = ({ currentHealthy, desiredHealthy }: BudgetStatus): boolean => currentHealthy >= desiredHealthy;
  if (old.observedGeneration !== next.observedGeneration || old.desiredHealthy !== next.desiredHealthy) return false;
  if (old.disruptedPods !== undefined || (isMet(old) && !isMet(next))) return false;
  return next.disruptionsAllowed >= old.disruptionsAllowed;
}

/** Nobody may go; the numbers are those of the last count. */
function failed({ status }: PodDisruptionBudget, why: string, nowWallMs: number): BudgetStatus {
  const known = { currentHealthy: 0, desiredHealthy: 0, expectedPods: 0, ...status, disruptionsAllowed: 0 };
  return withAllowed(known, nowWallMs, why);
}

interface Wanted { readonly expected: Expected; readonly desired: number }

/** Text: why it can't be told. */
function wantedOf(state: State, { spec }: PodDisruptionBudget, pods: readonly Pod[]): Wanted | string {
  const { minAvailable, maxUnavailable } = spec ?? {};
  if (typeof minAvailable === 'number') {
    return { expected: { count: pods.length, unmanaged: 0 }, desired: minAvailable };
  }
  if (minAvailable === undefined && maxUnavailable === undefined) {
    return { expected: { count: 0, unmanaged: 0 }, desired: 0 };
  }
  const expected = expectedPods(state, pods);
  if (typeof expected === 'string') return expected;
  const part = resolve(maxUnavailable ?? minAvailable ?? 0, expected.count, Math.ceil);
  return { expected, desired: maxUnavailable === undefined ? part : Math.max(0, expected.count - part) };
}

interface Awaited {
  /** Pods that were let go and are still to be told to, sorted. */
  readonly names: readonly string[];
  /** When the next of them counts again; null: there is none. */
  readonly againMs: number | null;
  readonly notes: readonly Note[];
}

function awaitedOf(
  { metadata, status }: PodDisruptionBudget, pods: readonly Pod[], nowWallMs: number,
): Awaited {
  const names: string[] = [], notes: Note[] = [];
  let againMs: number | null = null;
  for (const pod of pods) {
    const { name } = pod.metadata, since = parseTime(status?.disruptedPods?.[name]);
    if (since === null || isTerminating(pod)) continue;
    const leftMs = since + limits.disruptionTimeoutMs - nowWallMs;
    if (leftMs > 0) {
      names.push(name);
      againMs = Math.min(againMs ?? leftMs, leftMs);
    } else {
      const by = `${metadata.namespace}/${metadata.name}`;
      notes.push({
        object: pod, type: 'Warning', reason: 'NotDeleted',
        message: `Pod was expected by PDB ${by} to be deleted but it wasn't`,
      });
    }
  }
  return { names, againMs, notes };
}

function notesOf(
  budget: PodDisruptionBudget, pods: readonly Pod[], { unmanaged }: Expected,
): readonly Note[] {
  if (pods.length === 0) {
    return [{ object: budget, type: 'Normal', reason: 'NoPods', message: 'No matching pods found' }];
  }
  if (unmanaged === 0) return [];
  return [{
    object: budget, type: 'Warning', reason: 'UnmanagedPods',
    message: `Pods selected by this PodDisruptionBudget (selector: ${formatSelector(budget.spec?.selector)}) `
      + 'were found to be unmanaged. As a result, the status of the PDB cannot be calculated correctly, '
      + 'which may result in undefined behavior. To account for these pods please set ".spec.minAvailable" '
      + 'field of the PDB to an integer value.',
  }];
}

// ── pods that were to go ─────────────────────────────────────────────────────────────────────────────────

/** Somebody said that it is to go, and nobody told it to. What the kubelet ends may take its time. */
function isTarget(pod: Pod): boolean {
  const target = conditionOf(pod.status?.conditions, 'DisruptionTarget');
  return target?.status === 'True' && target.reason !== 'TerminationByKubelet'
    && !isTerminating(pod) && !isEnded(pod);
}

function spare(state: State, key: string, { nowWallMs }: ReconcileContext): Reconciliation {
  const pod = get<Pod>(state, key as ObjectKey);
  if (pod === null || !isTarget(pod)) return nothing;
  const since = parseTime(conditionOf(pod.status?.conditions, 'DisruptionTarget')?.lastTransitionTime) ?? 0;
  const leftMs = since + limits.disruptionTimeoutMs - nowWallMs;
  if (leftMs > 0) return { steps: [], requeueAfterMs: leftMs };
  const conditions = withCondition(pod.status?.conditions, { type: 'DisruptionTarget', status: 'False' },
    rfc3339(nowWallMs));
  const next = { ...pod, status: { ...pod.status, conditions } };
  return { steps: [{ ops: [updateOp(resources.pods, pod, next)] }] };
}
