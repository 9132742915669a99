// Pods that nobody will ever report on again are removed from the state: those of a Node that is gone, those
// that are to be deleted and were never placed, and ended ones beyond a bound, the oldest first.
// Source: Kubernetes, "Pod Lifecycle: Garbage collection of Pods", and pkg/controller/podgc.

import { disrupted, isOutOfService, isReadyNode } from '../../../cluster/objects/conditions.ts';
import { deleteOp, keyOf, resources, updateOp } from '../../../cluster/objects/objects.ts';
import { parseTime, rfc3339 } from '../../../cluster/objects/values/time.ts';
import type { Node, Pod } from '../../../cluster/objects/types.ts';
import { objectKey, splitKey } from '../../../cluster/ids.ts';
import type { ObjectKey } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';
import { get, list, podsOnNode } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Change } from '../../../cluster/state/types.ts';
import { nothing } from '../controllers/controller.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation } from '../controllers/controller.ts';
import { isEnded, isTerminating } from '../../../cluster/objects/kinds/pod-state.ts';
import { fenceLeaseKey } from '../../../cluster/objects/records/nodes/fencing.ts';
import { fencingLimits } from '../../../cluster/limits/fencing.ts';
import { isDeleting } from '../../../cluster/objects/finalizers.ts';
import { previewOf } from '../../../cluster/objects/records/previews.ts';
import { namespaceNamed } from '../../../cluster/state/projects/previews.ts';
import { deletionSteps } from '../controllers/bulk-deletion.ts';
import { isCrowded, makesRoom } from '../../../cluster/state/nodes/state-room.ts';
import { createSubset } from '../../../cluster/state/grouping.ts';

const endedKey = 'pods/ended';

export const podCollectionController: ControllerDefinition = {
  name: 'pod-collection',
  component: 'pod-garbage-collector',
  keysOf: concerned,
  *allKeys(state) {
    yield endedKey;
    for (const pod of list<Pod>(state, resources.pods)) yield keyOf(resources.pods, pod);
  },
  reconcile: collectPod,
};

const isPlaced = (pod: Pod): boolean => (pod.spec.nodeName ?? '') !== '';

function concerned(state: State, { type, key, object }: Change): readonly string[] {
  const { resource, name } = splitKey(key);
  // A pod that was already terminating doesn't change when its preview closes.
  if (resource === resources.namespaces && isDeleting(object) && previewOf(object) !== null)
    return list<Pod>(state, resources.pods, name).filter(isTerminating).map((pod) => keyOf(resources.pods, pod));
  if (resource === resources.pods && type !== 'DELETED') return mayBeGarbage(state, object as Pod) ? [key] : [];
  const gone = resource === resources.nodes && (type === 'DELETED' || isOutOfService(object));
  if (gone) return podsOnNode(state, name || object.metadata.name).map((pod) => keyOf(resources.pods, pod));
  if (resource !== resources.nodes || isReadyNode(object)) return [];
  return podsOnNode(state, name).filter((pod) => holdsUpPreview(state, pod)).map((pod) => keyOf(resources.pods, pod));
}

/** A closing preview doesn't wait for a lost node, because its data is deleted with it. */
function holdsUpPreview(state: State, pod: Pod): boolean {
  if (!isTerminating(pod)) return false;
  const namespace = namespaceNamed(state, pod.metadata.namespace ?? '');
  return namespace !== null && isDeleting(namespace) && previewOf(namespace) !== null;
}

function mayBeGarbage(state: State, pod: Pod): boolean {
  return isTerminating(pod)
    || (isPlaced(pod) && get(state, objectKey(resources.nodes, '', pod.spec.nodeName ?? '')) === null);
}

export function collectPod(state: State, key: string, context: ReconcileContext): Reconciliation {
  if (key === endedKey) return collectEnded(state);
  const pod = get<Pod>(state, key as ObjectKey);
  if (pod === null) return nothing;
  if (!isPlaced(pod)) return isTerminating(pod) ? remove(pod) : nothing;
  if (isTerminating(pod) && makesRoom(state, pod)) return remove(pod);
  const node = get<Node>(state, objectKey(resources.nodes, '', pod.spec.nodeName ?? ''));
  const isGivenUp = (lost: Node): boolean => isOutOfService(lost) || (!isReadyNode(lost) && holdsUpPreview(state, pod));
  if (node !== null && !(isTerminating(pod) && isGivenUp(node))) return nothing;
  // A fenced pod is deleted when its lease expires, in case its node was removed while it still ran.
  if (node === null && get(state, fenceLeaseKey(pod.metadata.uid)) !== null) {
    return { steps: [], requeueAfterMs: fencingLimits.collectionRetryMs };
  }
  return isEnded(pod) ? remove(pod) : { steps: [{ ops: orphanOps(pod, context) }] };
}

/** With finalizers it stays, marked as failed, until they are served. */
function orphanOps(pod: Pod, { nowWallMs }: ReconcileContext): ReturnType<typeof deleteOp>[] {
  if ((pod.metadata.finalizers?.length ?? 0) === 0) return [deleteOp(resources.pods, pod)];
  const { status } = disrupted(pod, 'DeletionByPodGC', 'PodGC: node no longer exists', nowWallMs);
  const metadata = {
    ...pod.metadata, deletionTimestamp: rfc3339(nowWallMs), deletionGracePeriodSeconds: 0,
  };
  return [updateOp(resources.pods, pod, { ...pod, metadata, status: { ...status, phase: 'Failed' } })];
}

function remove(pod: Pod): Reconciliation {
  return (pod.metadata.finalizers?.length ?? 0) > 0
    ? nothing
    : { steps: [{ ops: [deleteOp(resources.pods, pod)] }] };
}

const collectable = createSubset<Pod>(
  resources.pods, (pod) => isEnded(pod) && !isTerminating(pod) && (pod.metadata.finalizers?.length ?? 0) === 0,
);

const terminating = createSubset<Pod>(
  resources.pods, (pod) => isTerminating(pod) && (pod.metadata.finalizers?.length ?? 0) === 0,
);

function collectEnded(state: State): Reconciliation {
  // The state may have filled up since these were deleted.
  const lost = isCrowded(state) ? terminating(state).values().filter((pod) => makesRoom(state, pod)) : [];
  if (lost.length > 0) return { steps: deletionSteps(resources.pods, lost.values()) };
  const ended = collectable(state).values();
  const surplus = ended.length - limits.terminatedPodsMax;
  if (surplus <= 0) return { steps: [], requeueAfterMs: limits.podCollectionIntervalMs };
  const created = (pod: Pod): number => parseTime(pod.metadata.creationTimestamp) ?? 0;
  const oldest = [...ended].sort(
    (a, b) => created(a) - created(b) || (a.metadata.name < b.metadata.name ? -1 : 1),
  );
  return { steps: deletionSteps(resources.pods, oldest.values().take(surplus)) };
}
