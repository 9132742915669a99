// Conditions of an object's status, as Kubernetes keeps them: one of each type, with the time since when it
// has been so.
// Source: Kubernetes, pkg/api/v1/pod (UpdatePodCondition).

import { rfc3339 } from './values/time.ts';
import type { Condition, Node, Pod } from './types.ts';

export function conditionOf(
  conditions: readonly Condition[] | undefined, type: string,
): Condition | null {
  return conditions?.find((condition) => condition.type === type) ?? null;
}

/**
 * On an operator's pod, from the loss of its node until that returns. See `state/applications/operated-pods.ts`. Also on
 * a global service's pod that wasn't ready then.
 */
export const nodeLostCondition = 'shoal.dev/NodeLost';

const holds = (pod: Pod, type: string): boolean => conditionOf(pod.status?.conditions, type)?.status === 'True';

export const isReady = (pod: Pod): boolean => holds(pod, 'Ready') && !holds(pod, nodeLostCondition);

/** Whether the pod is unready to Shoal, but still Ready to its operator. */
export const hidesNodeLoss = (pod: Pod): boolean => holds(pod, nodeLostCondition) && holds(pod, 'Ready');

/** Operators read the counts in a workload's status too, so those are made from pods in this form. */
export function asOperatorsSeeIt(pod: Pod): Pod {
  if (!holds(pod, nodeLostCondition)) return pod;
  const conditions = (pod.status?.conditions ?? []).filter(({ type }) => type !== nodeLostCondition);
  return { ...pod, status: { ...pod.status, conditions } };
}

/**
 * Replaces a condition, or appends it. Keeps `lastTransitionTime` where the status stays the same, and gives
 * back the very array it got where nothing changes.
 */
export function withCondition(
  conditions: readonly Condition[] | undefined, next: Condition, now: string,
): readonly Condition[] {
  const known = conditionOf(conditions, next.type);
  if (known === null || conditions === undefined) {
    return [...(conditions ?? []), { ...next, lastTransitionTime: now }];
  }
  const { status, reason, message, observedGeneration } = next;
  if (known.status === status && known.reason === reason && known.message === message
    && known.observedGeneration === observedGeneration) return conditions;
  const lastTransitionTime = known.status === status ? known.lastTransitionTime ?? now : now;
  return conditions.map((condition) =>
    condition.type === next.type ? { ...next, lastTransitionTime } : condition,
  );
}

/** The pod, saying that it is to go for something that is none of its own doing. */
export function disrupted(pod: Pod, reason: string, message: string, nowWallMs: number): Pod {
  const next = { type: 'DisruptionTarget', status: 'True', reason, message } as const;
  const conditions = withCondition(pod.status?.conditions, next, rfc3339(nowWallMs));
  return conditions === pod.status?.conditions ? pod : { ...pod, status: { ...pod.status, conditions } };
}

/** A pod that caused its own eviction may lack the condition. */
export const isDisrupted = ({ status }: Pod): boolean =>
  status?.reason === 'Evicted' || conditionOf(status?.conditions, 'DisruptionTarget')?.status === 'True';

export const isReadyNode = ({ status }: Node): boolean => conditionOf(status?.conditions, 'Ready')?.status === 'True';

/** With this taint an operator confirms that the node is powered off, so its pods have stopped. */
export const isOutOfService = (node: Node): boolean =>
  !isReadyNode(node) && (node.spec?.taints ?? []).some(({ key }) => key === 'node.kubernetes.io/out-of-service');

/** The Ready condition's whole message during a graceful shutdown. As in Kubernetes, it is the only sign of one. */
export const shuttingDownMessage = 'node is shutting down';
