// The StatefulSet controller: numbered pods with stable names and storage.

import { sameContent } from '../../../../cluster/canonical.ts';
import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import { workloadLimits } from '../../../../cluster/limits/workloads.ts';
import type { Change, Op } from '../../../../cluster/objects/commands.ts';
import { asOperatorsSeeIt, isReady } from '../../../../cluster/objects/conditions.ts';
import { isDeleting } from '../../../../cluster/objects/finalizers.ts';
import { keyOf, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import { isTerminating } from '../../../../cluster/objects/kinds/pod-state.ts';
import { storage } from '../../../../cluster/objects/kinds/storage.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { workloads } from '../../../../cluster/objects/kinds/workloads.ts';
import type { StatefulSet, StatefulSetStatus } from '../../../../cluster/objects/kinds/workloads.ts';
import { claimable, get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { claim } from '../claim.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation, Step } from '../controller.ts';
import { deletions } from '../pod-creation.ts';
import { pruneHistory, revisionOwners, syncHistory } from '../revisions.ts';
import { keysOfAll, separateSteps } from '../steps.ts';
import { isAvailable, requeueFor, revisionOfPod, statusSteps, withoutZeros } from '../workload-status.ts';
import { retentionOps } from './claims.ts';
import { claimSteps, podCreationSteps } from './creation.ts';
import { identityLabels, ordinalOf } from './identity.ts';
import { planPods } from './plan.ts';
import type { PodsByOrdinal } from './plan.ts';
import { versionsOf } from './versions.ts';
import type { Versions } from './versions.ts';

const { statefulSets } = workloads;

export const statefulSetController: ControllerDefinition = {
  name: 'statefulset',
  component: 'statefulset-controller',
  keysOf: affectedSets,
  allKeys: (state) => keysOfAll(state, statefulSets),
  reconcile,
};

function affectedSets(state: State, change: Change): readonly string[] {
  const { resource, namespace, name } = splitKey(change.key);
  if (resource === statefulSets) return [change.key];
  if (resource === workloads.revisions) return revisionOwners(state, change, statefulSets, 'StatefulSet');
  if (resource !== resources.pods && resource !== storage.claims) return [];
  // Match by name rather than by owner, since a set also waits for foreign pods that hold one of its names.
  const stem = name.slice(0, name.lastIndexOf('-'));
  if (resource === resources.pods) {
    const key = objectKey(statefulSets, namespace, stem);
    return get(state, key) === null ? [] : [key];
  }
  return list(state, statefulSets, namespace)
    .filter((set) => stem.endsWith(`-${set.metadata.name}`))
    .map((set) => keyOf(statefulSets, set));
}

function reconcile(state: State, key: string, context: ReconcileContext): Reconciliation {
  const set = get<StatefulSet>(state, key as ObjectKey);
  if (set === null) return nothing;
  const candidates = claimable<Pod>(state, resources.pods, set).filter((pod) => ordinalOf(set, pod) !== null);
  const { own, ops } = claim(set, set.spec.selector, candidates, resources.pods);
  if (ops.length > 0) return { steps: separateSteps(ops) };
  const history = syncHistory(state, statefulSets, set, 'controller.kubernetes.io/hash', context);
  if ('steps' in history) return history;

  const versions = versionsOf(set, history);
  const pods = new Map(own.map((pod) => [ordinalOf(set, pod) ?? 0, pod] as const).sort(([a], [b]) => a - b));
  const inUse = new Set([versions.current.name, ...own.map(revisionOfPod)]);
  const steps = [
    ...statusSteps(statefulSets, set, { collisionCount: 0, ...countPods(set, own, versions, context.nowWallMs) }),
    ...(isDeleting(set) ? [] : podSteps(state, set, pods, versions, context)),
    ...pruneHistory(set, history, ({ metadata }) => inUse.has(metadata.name), context),
  ];
  return { steps, ...requeueFor(set, own, context.nowWallMs) };
}

function podSteps(
  state: State,
  set: StatefulSet,
  pods: PodsByOrdinal,
  versions: Versions,
  context: ReconcileContext,
): readonly Step[] {
  // Claims must have the right owners before a pod is deleted, or the garbage collector would take the wrong ones.
  const repairs = [...retentionOps(state, set, pods), ...labelOps(set, pods)];
  if (repairs.length > 0) return separateSteps(repairs);
  const plan = planPods(set, pods, versions.update.name, context.nowWallMs);
  const doomed = plan.remove.filter((pod) => !isTerminating(pod)).slice(0, workloadLimits.podsPerRoundMax);
  const describe = (pod: Pod): string =>
    `delete Pod ${pod.metadata.name} in StatefulSet ${set.metadata.name} successful`;
  return [
    ...deletions(set, doomed, context, describe),
    ...claimSteps(state, set, pods, plan.create, context),
    ...podCreationSteps(state, set, plan.create, versions, context, countOn([...pods.values()], versions.current.name)),
  ];
}

/** Restores identity labels, which adopted pods may lack. */
function labelOps(set: StatefulSet, pods: PodsByOrdinal): readonly Op[] {
  return [...pods].flatMap(([ordinal, pod]) => {
    const labels = { ...pod.metadata.labels, ...identityLabels(set, ordinal) };
    if (sameContent(labels, pod.metadata.labels)) return [];
    return updateOp(resources.pods, pod, { ...pod, metadata: { ...pod.metadata, labels } });
  });
}

const countOn = (pods: readonly Pod[], revision: string): number =>
  pods.filter((pod) => !isTerminating(pod) && revisionOfPod(pod) === revision).length;

function countPods(set: StatefulSet, pods: readonly Pod[], versions: Versions, nowWallMs: number): StatefulSetStatus {
  const shown = pods.map(asOperatorsSeeIt);
  const readyReplicas = shown.filter(isReady).length;
  const updateRevision = versions.update.name;
  const updatedReplicas = countOn(pods, updateRevision);
  const isRolledOut = [pods.length, readyReplicas, updatedReplicas].every((count) => count === set.spec.replicas);
  const currentRevision = isRolledOut ? updateRevision : versions.current.name;
  return {
    replicas: pods.length,
    availableReplicas: shown.filter((pod) => isAvailable(set, pod, nowWallMs)).length,
    ...withoutZeros({ readyReplicas, updatedReplicas, currentReplicas: countOn(pods, currentRevision) }),
    currentRevision,
    updateRevision,
  };
}
