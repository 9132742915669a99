// The ReplicaSet controller: as many active pods of one template as it should have, adopted, made or deleted.
// Source: Kubernetes, "ReplicaSet", and pkg/controller/replicaset.
//
// What always holds: pods are made or deleted before the status is counted again, and a burst is bounded by
// `replicaSetBurstMax`; pods that are over or on their way out do not count as replicas.

import { asOperatorsSeeIt, conditionOf, isReady, withCondition } from '../../../cluster/objects/conditions.ts';
import { objectKey, splitKey } from '../../../cluster/ids.ts';
import { hasStrayDatabase } from '../../../cluster/objects/records/projects/stray-databases.ts';
import type { ObjectKey } from '../../../cluster/ids.ts';
import { controllerUser } from '../../../cluster/api/admission/own.ts';
import { controllerOf, keyOf, resources, updateOp } from '../../../cluster/objects/objects.ts';
import { isReplaced, wasLostWhileReady, withFastFailover } from '../../../cluster/objects/records/applications/outages.ts';
import { matchesSelector } from '../../../cluster/objects/selector.ts';
import { rfc3339 } from '../../../cluster/objects/values/time.ts';
import type { Condition, Deployment, Pod, ReplicaSet } from '../../../cluster/objects/types.ts';
import { workloads } from '../../../cluster/objects/kinds/workloads.ts';
import { limits } from '../../../cluster/limits.ts';
import { withSingleReplicaMark } from '../../../cluster/state/volumes/exclusive-claims.ts';
import { claimable, get, list } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import { timingsOf } from '../../../cluster/state/nodes/timings.ts';
import { sameContent } from '../../../cluster/canonical.ts';
import { claim, ownersOf, selectorOf } from './claim.ts';
import { nothing } from './controller.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation, Step } from './controller.ts';
import { withAwaitedTurn } from './lone-workers.ts';
import { creations, deletions } from './pod-creation.ts';
import type { Creation } from './pod-creation.ts';
import { availableInMs, deletionOrder, isActive } from '../../../cluster/objects/kinds/pod-state.ts';
import { podFromTemplate } from './pod-template.ts';
import { recheckMsFor, settleReplaced } from './replaced-pods.ts';
import { rejectionWaitMs, withLeakKeptInPlace } from './replacement.ts';
import { keysOfAll } from './steps.ts';
import { isFinished } from '../../../cluster/objects/records/projects/compose-annotations.ts';
import { surgesLeftMs } from '../../../cluster/objects/records/applications/surge.ts';
import { leaseTermsOf } from '../../../cluster/state/nodes/fencing.ts';

export const replicaSetController: ControllerDefinition = {
  name: 'replicaset',
  component: 'replicaset-controller',
  keysOf: (state, change) => ownersOf(state, change, resources.replicaSets, 'ReplicaSet'),
  allKeys: (state) =>
    list<ReplicaSet>(state, resources.replicaSets).map((set) => keyOf(resources.replicaSets, set)),
  reconcile: reconcileReplicaSet,
};

/** A ReplicationController is a ReplicaSet with a simpler selector. */
export const replicationController: ControllerDefinition = {
  name: 'replicationmanager',
  component: 'replication-controller',
  keysOf: (state, change) => ownersOf(state, change, workloads.replicationControllers, 'ReplicationController'),
  allKeys: (state) => keysOfAll(state, workloads.replicationControllers),
  reconcile: reconcileReplicaSet,
};

export function reconcileReplicaSet(state: State, key: string, context: ReconcileContext): Reconciliation {
  const set = get<ReplicaSet>(state, key as ObjectKey);
  if (set === null) return nothing;
  const { resource } = splitKey(key as ObjectKey);
  const candidates = claimable<Pod>(state, resources.pods, set), near = candidates.filter(isActive);
  const claimed = claim(set, selectorOf(set), near, resources.pods);
  const steps: Step[] = claimed.ops.length > 0 ? [{ ops: claimed.ops, independent: true }] : [];
  const pods = claimed.own.filter((pod) => !isReplaced(pod));
  // A pod that has finished keeps its place, so that it doesn't run again.
  const finished = finishedPodsOf(set, candidates).length;
  const replicas = Math.max(0, (set.spec.replicas ?? 1) - finished), surges = surgesLeftMs(pods, context.nowWallMs);
  const wanted = replicas + Math.min(replicas, surges.length), surplus = pods.length - wanted;
  const backoffMs = surplus < 0 ? rejectionWaitMs(candidates.filter(controllerOf), context.nowWallMs) : 0;
  if (set.metadata.deletionTimestamp === undefined && steps.length === 0) {
    steps.push(...settleReplaced(state, set, claimed.own, wanted, context));
    if (surplus < 0 && backoffMs === 0) {
      const count = Math.min(-surplus, limits.replicaSetBurstMax);
      const creation = creationOf(state, set, context);
      const newPod = (at: number): Pod =>
        (at === 0 ? withLeakKeptInPlace(creation.newPod(at), candidates, context.nowWallMs) : creation.newPod(at));
      steps.push(...creations(state, { ...creation, newPod }, count, context));
    } else if (surplus > 0) {
      const count = Math.min(surplus, limits.replicaSetBurstMax);
      steps.push(...deletions(set, firstToGo(pods, count, pods.length - surplus), context));
    }
  }
  // A rollout waits for each step of its ReplicaSets. The replacement of many lost pods is better done in batches.
  const lost = near.find(wasLostWhileReady);
  const isPaced = lost !== undefined && leaseTermsOf(state, lost) === null
    && set.status?.observedGeneration === set.metadata.generation;
  // While pods come and go without trouble the count waits for them: it would be out of date at once.
  if (steps.length > 0 && context.refusal === null) return { steps, isPaced };
  const status = statusOf(set, pods, surplus, context);
  if (!sameContent(set.status ?? {}, status)) {
    steps.push({ ops: [updateOp(resource, set, { ...set, status })] });
  }
  const waits = pods.map((pod) => availableInMs(pod, set.spec.minReadySeconds ?? 0, context.nowWallMs) ?? 0)
    .concat(backoffMs, surges, recheckMsFor(claimed.own, context))
    .filter((ms) => ms > 0);
  const again = waits.length === 0 ? {} : { requeueAfterMs: waits.reduce((a, b) => Math.min(a, b)) };
  return { steps, isPaced, canWait: isPaced && context.refusal === null && !isRollingOut(state, set), ...again };
}

/** Whether the set's Deployment needs its status for the next step of a rollout, or to meet that rollout's deadline. */
function isRollingOut(state: State, set: ReplicaSet): boolean {
  const owner = controllerOf(set);
  if (owner?.kind !== 'Deployment') return false;
  const deployment = get<Deployment>(state, objectKey(resources.deployments, set.metadata.namespace ?? '', owner.name));
  const progress = conditionOf(deployment?.status?.conditions, 'Progressing');
  return progress?.status === 'True' && progress.reason !== 'NewReplicaSetAvailable';
}

export const finishedPodsOf = (set: ReplicaSet, pods: readonly Pod[]): readonly Pod[] =>
  pods.filter((pod) => isFinished(pod) && controllerOf(pod)?.uid === set.metadata.uid);

// ── making and deleting pods ─────────────────────────────────────────────────────────────────────────────

/**
 * Sorting 100,000 pods for each burst would hold the thread. Pods without a node go first anyway, and the first `count`
 * of any `count + kept` of them can't be among those that are kept.
 */
function firstToGo(pods: readonly Pod[], count: number, kept: number): readonly Pod[] {
  const unassigned = pods.values().filter(({ spec }) => !spec.nodeName).take(count + kept).toArray();
  return deletionOrder(unassigned.length === count + kept ? unassigned : pods, hasStrayDatabase).slice(0, count);
}

export const creationOf = (state: State, set: ReplicaSet, context: ReconcileContext): Creation => ({
  owner: set, template: set.spec.template,
  user: controllerUser(set.kind === 'ReplicaSet' ? 'replicaset-controller' : 'replication-controller'),
  newPod: () => withAwaitedTurn(state, set, withSingleReplicaMark(state, set, withFastFailover(
    podFromTemplate(set, set.spec.template, context), set.spec.template, timingsOf(state).tolerationSeconds))),
});

// ── status ───────────────────────────────────────────────────────────────────────────────────────────────

type Status = NonNullable<ReplicaSet['status']>;

function statusOf(set: ReplicaSet, pods: readonly Pod[], surplus: number, context: ReconcileContext): Status {
  const ready = pods.map(asOperatorsSeeIt).filter(isReady);
  const minReady = set.spec.minReadySeconds ?? 0;
  const available = ready.filter((pod) => availableInMs(pod, minReady, context.nowWallMs) === 0);
  const template = { matchLabels: set.spec.template.metadata?.labels ?? {} };
  const labelled = pods.filter((pod) => matchesSelector(template, pod.metadata.labels));
  const shown: Record<string, number> = {};
  const counts = {
    fullyLabeledReplicas: labelled.length,
    readyReplicas: ready.length,
    availableReplicas: available.length,
  };
  for (const [name, count] of Object.entries(counts)) if (count > 0) shown[name] = count;
  const conditions = failureConditions(set, surplus, context);
  return {
    replicas: pods.length, ...shown, observedGeneration: set.metadata.generation ?? 0,
    ...(conditions.length === 0 ? {} : { conditions }),
  };
}

/** ReplicaFailure while pods can't be made or deleted, with the words of the first refusal. */
function failureConditions(
  set: ReplicaSet,
  surplus: number,
  { refusal, nowWallMs }: ReconcileContext,
): readonly Condition[] {
  const known = set.status?.conditions ?? [];
  if (refusal === null || surplus === 0) return known.filter(({ type }) => type !== 'ReplicaFailure');
  if (known.some(({ type, status }) => type === 'ReplicaFailure' && status === 'True')) return known;
  const reason = surplus < 0 ? 'FailedCreate' : 'FailedDelete';
  return withCondition(
    known,
    { type: 'ReplicaFailure', status: 'True', reason, message: refusal.message },
    rfc3339(nowWallMs),
  );
}
