// Reads what the planner must know about applications and nodes from the state.

import { budgetProblem, budgetsOf } from '../../../cluster/api/verbs/budget.ts';
import { objectKey } from '../../../cluster/ids.ts';
import { plannerLimits } from '../../../cluster/limits/planner.ts';
import { conditionOf, isReadyNode } from '../../../cluster/objects/conditions.ts';
import { at, numberAt, textAt } from '../../../cluster/objects/fields.ts';
import { shoalKey } from '../../../cluster/objects/keys.ts';
import { directController, isBuiltIn } from '../../../cluster/objects/kinds/applications.ts';
import { localDataAnnotation, localDataOf } from '../../../cluster/objects/kinds/pod-data.ts';
import { isTerminating } from '../../../cluster/objects/kinds/pod-state.ts';
import { claimNamesOf } from '../../../cluster/objects/kinds/storage.ts';
import { controllerOf, resources } from '../../../cluster/objects/objects.ts';
import { destinationOf, predecessorOf } from '../../../cluster/objects/records/applications/moves.ts';
import {
  isInMaintenance,
  isReplaceable,
  isRestarting,
  wasLostWhileReady,
} from '../../../cluster/objects/records/applications/outages.ts';
import { isLone } from '../../../cluster/objects/records/applications/lone-workers.ts';
import { surgeAnnotation } from '../../../cluster/objects/records/applications/surge.ts';
import { hasStrayDatabase } from '../../../cluster/objects/records/projects/stray-databases.ts';
import type { Deployment, Node, Pod, ReplicaSet } from '../../../cluster/objects/types.ts';
import { parseTime } from '../../../cluster/objects/values/time.ts';
import { findController, workloadOf } from '../../../cluster/state/applications/applications.ts';
import { leaseTermsOf } from '../../../cluster/state/nodes/fencing.ts';
import { keepsKubernetesTimings } from '../../../cluster/state/applications/operated-pods.ts';
import { dependents, get } from '../../../cluster/state/query.ts';
import {
  isReadyReplica,
  isReplica,
  neededReplicas,
  podsControlledBy,
} from '../../../cluster/state/applications/replicas.ts';
import type { State } from '../../../cluster/state/state.ts';
import { schedulerName } from '../scheduler/bind.ts';
import type { Application } from './types.ts';

const optOutAnnotation = shoalKey('rebalance');

/**
 * Describes one controller's pods for the planner. Pods that moved after `restedWallMs` may not move again. Null for a
 * controller without replicas, such as a Job.
 */
export function observeApplication(state: State, owner: string, restedWallMs: number): Application | null {
  const pods = podsControlledBy(state, owner);
  const replicas = pods.filter(isReplica);
  const [sample] = replicas;
  const set = sample === undefined ? null : setOf(state, sample);
  const wanted = numberAt(set, 'spec.replicas') ?? 0;
  if (sample === undefined || set === null || wanted === 0) return null;
  const ready = replicas.filter((pod) => isReadyReplica(pod) && isOnReadyNode(state, pod));
  const budgets = [...new Set(ready.flatMap((pod) => budgetsOf(state, pod)))];
  const isSettled = replicas.length === wanted && replicas.every((pod) => destinationOf(pod) === undefined);
  // Leave the application alone if several disruption budgets cover it, because the eviction API refuses such pods.
  const isOpen = isBuiltIn(set) && isSettled && budgets.length <= 1 && !isRollingOut(state, set, sample);
  const stoppable = isOpen ? ready.filter((pod) => mayLeave(state, set, pod) && movedWallMs(pod) <= restedWallMs) : [];
  const [budget] = budgets;
  const allowed = budget === undefined || budgetProblem(budget) !== null ? 0 : (budget.status?.disruptionsAllowed ?? 0);
  return {
    wanted,
    needed: neededReplicas(state, sample),
    ready,
    stoppable,
    movable: maySurge(state, sample) ? stoppable : [],
    ranBefore: pods.some(wasLostWhileReady),
    ...(budget && { budget: { id: budget.metadata.uid, allowed } }),
  };
}

/** Whether the node has been Ready for this long, and isn't about to restart. */
export function isStableNode(
  state: State,
  name: string,
  nowWallMs: number,
  forMs: number = plannerLimits.stableMs,
): boolean {
  const node = get<Node>(state, objectKey(resources.nodes, '', name));
  if (node === null || !isReadyNode(node) || isRestarting(node) || isInMaintenance(node, nowWallMs)) return false;
  const sinceMs = parseTime(conditionOf(node.status?.conditions, 'Ready')?.lastTransitionTime) ?? 0;
  return forMs === 0 || nowWallMs - sinceMs >= forMs;
}

export function setOf(state: State, pod: Pod): ReplicaSet | null {
  const set = findController(state, directController(pod));
  return set !== null && set.metadata.uid === controllerOf(pod)?.uid ? (set as ReplicaSet) : null;
}

export function isRollingOut(state: State, set: ReplicaSet, pod: Pod): boolean {
  const workload = findController(state, workloadOf(state, pod));
  const isUnseen =
    workload?.kind === 'Deployment' && workload.metadata.generation !== numberAt(workload, 'status.observedGeneration');
  const hasOtherRevision = dependents(state, controllerOf(set)?.uid ?? '').some(
    ({ object }) => object.metadata.uid !== set.metadata.uid && (numberAt(object, 'spec.replicas') ?? 0) > 0,
  );
  return isUnseen || hasOtherRevision || set.metadata.deletionTimestamp !== undefined;
}

export function isOnReadyNode(state: State, { spec }: Pod): boolean {
  const node = get<Node>(state, objectKey(resources.nodes, '', spec.nodeName ?? ''));
  return node !== null && isReadyNode(node);
}

/** Whether the pod is unschedulable, and no node is being cleared for it. */
export const isStranded = (pod: Pod): boolean =>
  !pod.spec.nodeName &&
  !pod.status?.nominatedNodeName &&
  !isTerminating(pod) &&
  conditionOf(pod.status?.conditions, 'PodScheduled')?.reason === 'Unschedulable';

function mayLeave(state: State, set: ReplicaSet, pod: Pod): boolean {
  const { annotations } = pod.metadata;
  if (!isReplaceable(pod) || annotations?.[optOutAnnotation] === 'false') return false;
  if (set.spec.template.spec.nodeName || (pod.spec.schedulerName || schedulerName) !== schedulerName) return false;
  if (hasStrayDatabase(pod)) return false;
  const declared = set.metadata.annotations?.[localDataAnnotation] ?? annotations?.[localDataAnnotation];
  const hasData = claimNamesOf(pod).length > 0 || localDataOf(pod.spec, declared, () => undefined).length > 0;
  return !hasData && leaseTermsOf(state, pod) === null && !keepsKubernetesTimings(state, pod);
}

/**
 * Whether a move may briefly run an extra replica. If the workload's rollouts never surge, it may not tolerate an extra
 * pod, so moves don't surge either.
 */
function maySurge(state: State, pod: Pod): boolean {
  const workload = findController(state, workloadOf(state, pod));
  if (workload?.kind === 'Deployment' && isLone(workload as Deployment)) return false;
  const strategy = at(workload, 'spec.strategy');
  return textAt(strategy, 'type') !== 'Recreate' && Number.parseInt(`${at(strategy, 'rollingUpdate.maxSurge')}`) !== 0;
}

/** When the pod last took part in a move: when a move created it, or when an attempt to move it was cancelled. */
function movedWallMs(pod: Pod): number {
  const { annotations, creationTimestamp } = pod.metadata;
  const cameMs = predecessorOf(pod) === undefined ? null : parseTime(creationTimestamp);
  return parseTime(annotations?.[surgeAnnotation]) ?? cameMs ?? -Infinity;
}
