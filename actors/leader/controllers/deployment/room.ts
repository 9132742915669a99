// Decides when a single replica must stop before its new pod is placed: that pod fits nowhere beside it, but somewhere
// without it. This concerns only pods that take turns anyway, or that share a volume and so a node. For any other
// Deployment, a gap is its owner's to allow.

import { withDefaultLimits } from '../../../../cluster/api/admission/limitranger.ts';
import { conditionOf } from '../../../../cluster/objects/conditions.ts';
import { isActive } from '../../../../cluster/objects/kinds/pod-state.ts';
import { keyOf, resources } from '../../../../cluster/objects/objects.ts';
import { awaitsTurn, isLone } from '../../../../cluster/objects/records/applications/lone-workers.ts';
import type { Deployment, Pod, ReplicaSet } from '../../../../cluster/objects/types.ts';
import { dependents } from '../../../../cluster/state/query.ts';
import { quotaRefusal } from '../../../../cluster/state/quota.ts';
import type { State } from '../../../../cluster/state/state.ts';
import {
  allowsConcurrentWriters,
  hasSingleWriter,
  isSingleReplica,
} from '../../../../cluster/state/volumes/exclusive-claims.ts';
import type { ReconcileContext } from '../controller.ts';
import { podFromTemplate } from '../pod-template.ts';

/** A new pod that has no node, or that a quota keeps from being created. */
export interface Blocked {
  readonly pod: Pod;
  /** Where it would run without the old pod. Null if stopping that would only take the service down, or isn't needed. */
  readonly node: string | null;
}

/** Where the scheduler would place the pod, if these others were gone. Null if nowhere. */
export type Predict = (pod: Pod, without?: readonly Pod[]) => string | null;

interface Update {
  readonly deployment: Deployment;
  readonly newSet: ReplicaSet;
  readonly oldSets: readonly ReplicaSet[];
}

/** Null if the update isn't held up in this way, or must keep Kubernetes' rules. */
export function blockedPodOf(
  state: State,
  { deployment, newSet, oldSets }: Update,
  predict: Predict,
  context: ReconcileContext,
): Blocked | null {
  if (!mayStopFirst(state, deployment)) return null;
  const olds = oldSets.flatMap((set) => podsOf(state, set)).filter(isActive);
  const refusal = conditionOf(newSet.status?.conditions, 'ReplicaFailure');
  if (refusal !== null) {
    // The condition has no code for this, only Kubernetes' wording.
    if (refusal.message?.includes('exceeded quota') !== true) return null;
    const pod = withDefaultLimits(state, podFromTemplate(newSet, newSet.spec.template, context));
    const isAllowed = olds.some((old) => quotaRefusal(state, keyOf(resources.pods, pod), old, pod) === null);
    return { pod, node: isAllowed ? predict(pod, olds) : null };
  }
  const pod = podsOf(state, newSet).find(isUnschedulable);
  if (pod === undefined) return null;
  // The scheduler may be making room for it, or its condition may be out of date.
  const isBeingPlaced = pod.status?.nominatedNodeName !== undefined || predict(pod) !== null;
  return { pod, node: isBeingPlaced ? null : predict(pod, olds) };
}

export const awaitsRoom = (pod: Pod): boolean =>
  (isSingleReplica(pod) || allowsConcurrentWriters(pod) || awaitsTurn(pod)) && isUnschedulable(pod);

function mayStopFirst(state: State, deployment: Deployment): boolean {
  if ((deployment.spec.replicas ?? 1) > 1) return false;
  return isLone(deployment) || hasSingleWriter(state, deployment) || allowsConcurrentWriters(deployment.spec.template);
}

const isUnschedulable = (pod: Pod): boolean =>
  isActive(pod) && conditionOf(pod.status?.conditions, 'PodScheduled')?.reason === 'Unschedulable';

const podsOf = (state: State, set: ReplicaSet): Pod[] =>
  dependents(state, set.metadata.uid).flatMap(({ object }) => (object.kind === 'Pod' ? [object as Pod] : []));
