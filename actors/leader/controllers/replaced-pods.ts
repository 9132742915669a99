// A replica on an unreachable node is marked as replaced, not deleted, because a deletion can't be taken back. Its
// ReplicaSet then starts another pod, and keeps whichever of the two is ready first.

import { objectKey } from '../../../cluster/ids.ts';
import { failoverLimits } from '../../../cluster/limits/failover.ts';
import { conditionOf, isReady, isReadyNode } from '../../../cluster/objects/conditions.ts';
import { availableInMs, deletionOrder } from '../../../cluster/objects/kinds/pod-state.ts';
import { resources, updateOp } from '../../../cluster/objects/objects.ts';
import {
  evictedForTaint,
  isReplaced,
  replacedCondition,
} from '../../../cluster/objects/records/applications/outages.ts';
import type { Node, Pod, ReplicaSet } from '../../../cluster/objects/types.ts';
import { isAhead, parseTime } from '../../../cluster/objects/values/time.ts';
import { get } from '../../../cluster/state/query.ts';
import { quotasIn } from '../../../cluster/state/quota.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { ReconcileContext, Step } from './controller.ts';
import { deletions, noteOf } from './pod-creation.ts';
import { paceOf } from '../../../cluster/state/nodes/eviction-pace.ts';
import { isHealingOnReserve } from '../../../cluster/state/nodes/state-room.ts';

/** Takes back the replaced pods that serve again, or else deletes those that the set no longer needs. */
export function settleReplaced(
  state: State,
  set: ReplicaSet,
  pods: readonly Pod[],
  wanted: number,
  context: ReconcileContext,
): readonly Step[] {
  const replaced = pods.filter(isReplaced);
  if (replaced.length === 0) return [];
  const { nowWallMs, refusal } = context;
  const available = pods.filter(
    (pod) => !isReplaced(pod) && availableInMs(pod, set.spec.minReadySeconds ?? 0, nowWallMs) === 0,
  );
  const back = replaced.filter((pod) => isBack(state, pod));
  if (back.length > 0) return back.map((pod) => reinstatement(set, pod));

  const mayHoldQuota = refusal !== null && quotasIn(state, set.metadata.namespace ?? '').length > 0;
  const keptMs = mayHoldQuota ? failoverLimits.replacedOverQuotaMs : failoverLimits.replacedKeptMs;
  const surplus = isHealingOnReserve(state) ? Infinity : available.length + replaced.length - wanted;
  const leaving = deletionOrder(replaced)
    .filter((pod, rank) => rank < surplus || replacedForMs(pod, nowWallMs) >= keptMs)
    .filter((pod) => wanted === 0 || paceOf(state, pod.spec.nodeName ?? '') !== 'stopped')
    .map((pod) => evictedForTaint(pod, nowWallMs));
  return deletions(set, leaving, context);
}

/** When to look at the replaced ones among these pods again. 0 if there are none. */
export function recheckMsFor(pods: readonly Pod[], { isBacklogged }: ReconcileContext): number {
  const replaced = pods.filter(isReplaced);
  if (replaced.length === 0) return 0;
  const canWait = isBacklogged === true && !replaced.some(isReady);
  return canWait ? failoverLimits.replacedBacklogRecheckMs : failoverLimits.replacedRecheckMs;
}

/** A kubelet may report before its node's taint is removed, and the pod would then be marked again. */
function isBack(state: State, pod: Pod): boolean {
  const node = get<Node>(state, objectKey(resources.nodes, '', pod.spec.nodeName ?? ''));
  return isReady(pod) && node !== null && isReadyNode(node);
}

function reinstatement(set: ReplicaSet, pod: Pod): Step {
  const conditions = (pod.status?.conditions ?? []).filter(({ type }) => type !== replacedCondition);
  return {
    ops: [updateOp(resources.pods, pod, { ...pod, status: { ...pod.status, conditions } })],
    notes: [noteOf(set, 'PodReturned', `Pod ${pod.metadata.name} is ready again, and needs no replacement`)],
  };
}

/** A mark from a leader whose clock was ahead counts as expired. */
function replacedForMs({ status }: Pod, nowWallMs: number): number {
  const sinceMs = parseTime(conditionOf(status?.conditions, replacedCondition)?.lastTransitionTime) ?? 0;
  return isAhead(sinceMs, nowWallMs) ? Infinity : nowWallMs - sinceMs;
}
