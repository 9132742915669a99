// Taint based eviction: a pod that does not tolerate its node's NoExecute taints goes, at once or when its
// tolerationSeconds are over.
// Source: Kubernetes, "Taints and Tolerations: Taint based Evictions", and pkg/controller/tainteviction.
//
// Deadlines count from when the pod met the taint, which the state tells, so they outlive a leader. While too
// many nodes are down (`evictionPaces`), no pod is deleted for it, and only last replicas are replaced.

import { conditionOf, withCondition } from '../../../cluster/objects/conditions.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import { keyOf, updateOp } from '../../../cluster/objects/objects.ts';
import { deletion } from '../../../cluster/api/verbs/deletion.ts';
import { tolerates } from '../../../cluster/objects/kinds/taints.ts';
import { parseTime, rfc3339 } from '../../../cluster/objects/values/time.ts';
import type { Node, Pod, Taint } from '../../../cluster/objects/types.ts';
import { objectKey, splitKey } from '../../../cluster/ids.ts';
import type { ObjectKey } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';
import { failoverLimits } from '../../../cluster/limits/failover.ts';
import { get, list, podsOnNode } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Change } from '../../../cluster/state/types.ts';
import { nothing } from '../controllers/controller.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation } from '../controllers/controller.ts';
import { isEnded, isTerminating } from '../../../cluster/objects/kinds/pod-state.ts';
import { sameContent } from '../../../cluster/canonical.ts';
import { fenceLeaseKey } from '../../../cluster/objects/records/nodes/fencing.ts';
import {
  evictedForTaint, isReplaceable, isReplaced, isRestarting, replacedCondition,
} from '../../../cluster/objects/records/applications/outages.ts';
import { timingsKey, timingsOf } from '../../../cluster/state/nodes/timings.ts';
import type { PeerServices } from '../../core/services.ts';
import { noteOf } from '../controllers/pod-creation.ts';
import { defaultTolerationsOf } from './default-tolerations.ts';
import { paceOf } from '../../../cluster/state/nodes/eviction-pace.ts';
import { urgencyIn } from './mass-outage.ts';
import { createFailover } from './failover.ts';
import type { Failover } from './failover.ts';
import { taintNotReady, taintUnreachable } from './lifecycle.ts';
import { staysForOperator } from './operator-delays.ts';
import { replacesFirst, toleratedSeconds } from './eviction-rules.ts';

export { tolerates };

export const evictionController: ControllerDefinition = {
  name: 'taint-eviction',
  component: 'taint-eviction-controller',
  keysOf: threatened,
  allKeys: (state) => list<Node>(state, resources.nodes).filter((node) => noExecute(node).length > 0)
    .flatMap((node) => podsOnNode(state, node.metadata.name).map((pod) => keyOf(resources.pods, pod))),
  reconcile: evict,
};

/** The controller as a leader runs it, with default tolerations extended as `failover.ts` decides. */
export function createEvictionController(services: PeerServices): ControllerDefinition {
  const failover = createFailover(services), arrivalOf = createArrivals();
  return { ...evictionController, reconcile: (state, key, context) => evict(state, key, context, failover, arrivalOf) };
}

/** When the pod came to its node; 0 if a leader whose clock was ahead wrote that down. */
function arrivalMs(pod: Pod, nowWallMs: number): number {
  const boundMs = parseTime(conditionOf(pod.status?.conditions, 'PodScheduled')?.lastTransitionTime)
    ?? parseTime(pod.metadata.creationTimestamp) ?? 0;
  return boundMs > nowWallMs ? 0 : boundMs;
}

/** Keeps ignoring a time from the future once this clock has passed it, or the toleration would start over then. */
function createArrivals(): typeof arrivalMs {
  const boundAhead = new Set<string>();
  return (pod, nowWallMs) => {
    const cameMs = boundAhead.has(pod.metadata.uid) ? 0 : arrivalMs(pod, nowWallMs);
    if (cameMs === 0) boundAhead.add(pod.metadata.uid);
    const [oldest = ''] = boundAhead;
    if (boundAhead.size > failoverLimits.boundAheadPodsMax) boundAhead.delete(oldest);
    return cameMs;
  };
}

const noExecute = (node: Node): readonly Taint[] =>
  (node.spec?.taints ?? []).filter(({ effect }) => effect === 'NoExecute');

const nodeOf = (state: State, pod: Pod): Node | null =>
  get<Node>(state, objectKey(resources.nodes, '', pod.spec.nodeName ?? ''));

function threatened(state: State, { type, key, object, previous }: Change): readonly string[] {
  const { resource, name } = splitKey(key);
  if (key === timingsKey) return [...evictionController.allKeys(state)];
  if (type === 'DELETED') return [];
  if (resource === resources.pods) {
    const node = isTerminating(object as Pod) ? null : nodeOf(state, object as Pod);
    return node !== null && noExecute(node).length > 0 ? [key] : [];
  }
  if (resource !== resources.nodes) return [];
  const taints = noExecute(object as Node), before = previous === null ? [] : noExecute(previous as Node);
  const isSameNotice = previous !== null && isRestarting(previous) === isRestarting(object);
  if (taints.length === 0 || (sameContent(taints, before) && isSameNotice)) return [];
  return podsOnNode(state, name).map((pod) => ({ pod, urgency: urgencyIn(state, pod) }))
    .sort((a, b) => b.urgency - a.urgency).map(({ pod }) => keyOf(resources.pods, pod));
}

export function evict(
  state: State, key: string, { nowWallMs, wake }: ReconcileContext, failover?: Failover, arrivalOf: typeof arrivalMs = arrivalMs,
): Reconciliation {
  const pod = get<Pod>(state, key as ObjectKey);
  if (pod === null || isTerminating(pod) || isEnded(pod)) return nothing;
  const node = nodeOf(state, pod);
  const taints = node === null ? [] : noExecute(node);
  const cameMs = arrivalOf(pod, nowWallMs), dueMs = evictionDueMs(pod, taints, nowWallMs, cameMs);
  if (node === null || dueMs === null) return nothing;
  if (dueMs > nowWallMs) return { steps: [], requeueAfterMs: dueMs - nowWallMs };
  if (staysForOperator(state, pod, taints, nowWallMs)) return { steps: [], requeueAfterMs: limits.evictionRetryMs };
  const forSilence = taints.every((taint) => taint.key === taintNotReady || taint.key === taintUnreachable);
  const isHeld = forSilence && (failover?.isHeld?.(node) ?? paceOf(state, node.metadata.name) !== 'normal');
  if ((isHeld && failover?.replacesAnyway?.(pod, node) !== true) || (forSilence && failover?.sharesFault(node) === true)) {
    return { steps: [], requeueAfterMs: limits.evictionRetryMs };
  }
  const mayReturn = isHeld || (failover !== undefined && isKeptUntilReplaced(state, pod, taints));
  if (mayReturn && isReplaced(pod)) return nothing;
  const extraMs = failover === undefined ? 0 : extensionMs(state, pod, node, nowWallMs, cameMs, failover);
  if (extraMs > 0) return { steps: [], requeueAfterMs: extraMs };
  if (wake !== undefined && failover?.hasTurn?.(pod, wake) === false) return nothing;
  if (mayReturn) return markReplaced(pod, nowWallMs);
  const leaving = evictedForTaint(pod, nowWallMs);
  const op = deletion(resources.pods, leaving, { nowWallMs });
  if (op === null) return nothing;
  const name = `${pod.metadata.namespace}/${pod.metadata.name}`;
  const note = {
    object: pod,
    type: 'Normal',
    reason: 'TaintManagerEviction',
    message: `Marking for deletion Pod ${name}`,
  } as const;
  return { steps: [{ ops: [op], notes: [note] }] };
}

/** Whether the pod is only leaving because of Shoal's short default toleration of a silent node. */
function isKeptUntilReplaced(state: State, pod: Pod, taints: readonly Taint[]): boolean {
  if (!replacesFirst(timingsOf(state))) return false;
  if (!isReplaceable(pod) || get(state, fenceLeaseKey(pod.metadata.uid)) !== null) return false;
  const defaults = defaultTolerationsOf(state, pod);
  const own = pod.spec.tolerations?.filter((toleration) => !defaults.includes(toleration));
  return taints.every((taint) => taint.key === taintUnreachable
    ? toleratedSeconds(own, taint) === null && toleratedSeconds(defaults, taint) !== null
    : toleratedSeconds(own, taint) === Infinity);
}

/** From here on its ReplicaSet decides: see `replaced-pods.ts`. */
function markReplaced(pod: Pod, nowWallMs: number): Reconciliation {
  const { namespace, name } = pod.metadata;
  const message = `Replacing Pod ${namespace}/${name}, which stays if it is ready again before its replacement`;
  const conditions = withCondition(pod.status?.conditions,
    { type: replacedCondition, status: 'True', reason: 'NodeUnreachable', message }, rfc3339(nowWallMs));
  const op = updateOp(resources.pods, pod, { ...pod, status: { ...pod.status, conditions } });
  return { steps: [{ ops: [op], notes: [noteOf(pod, 'TaintManagerEviction', message)] }] };
}

/** How much longer a pod stays whose tolerations have run out. Explicit tolerations are never extended. */
function extensionMs(state: State, pod: Pod, node: Node, nowWallMs: number, cameMs: number, failover: Failover): number {
  const defaults = defaultTolerationsOf(state, pod);
  const leftMsWith = (tolerationSeconds: number): number => {
    const tolerations = (pod.spec.tolerations ?? [])
      .map((one) => defaults.includes(one) ? { ...one, tolerationSeconds } : one);
    const dueMs = evictionDueMs({ ...pod, spec: { ...pod.spec, tolerations } }, noExecute(node), nowWallMs, cameMs);
    return (dueMs ?? Infinity) - nowWallMs;
  };
  const explicitMs = leftMsWith(Infinity);
  if (explicitMs <= 0) return 0;
  const extendedMs = leftMsWith(failover.toleratedSeconds(pod, node));
  // The reason for an extension can pass, as when a node with a dead engine loses power too.
  if (extendedMs > 0) return Math.min(extendedMs, limits.evictionRetryMs);
  const holdMs = failover.holdMs(node);
  if (holdMs > 0) return Math.min(explicitMs, holdMs);
  const budgetMs = leftMsWith(failoverLimits.briefOutageSeconds);
  return budgetMs <= 0 || failover.fitsBudget(pod) ? 0 : Math.min(budgetMs, failoverLimits.budgetRetryMs);
}

/**
 * When the pod has to go, in wall-clock milliseconds; null: never, as things are. A pod that came after the taint
 * gets its whole toleration too.
 */
export function evictionDueMs(
  pod: Pod, taints: readonly Taint[], nowWallMs: number, cameMs: number = arrivalMs(pod, nowWallMs),
): number | null {
  let due: number | null = null;
  for (const taint of taints) {
    const shortest = toleratedSeconds(pod.spec.tolerations, taint);
    if (shortest === null) return nowWallMs;
    if (shortest === Infinity) continue;
    // A taint without its time is being stamped by the node's own controller.
    const until = Math.max(parseTime(taint.timeAdded) ?? nowWallMs, cameMs) + shortest * 1000;
    due = due === null ? until : Math.min(due, until);
  }
  return due;
}
