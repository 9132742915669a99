// What the scheduler makes of a change in the state: the view follows it, pods enter and leave the queue, and
// pods that fitted nowhere get another chance where the change may help them.
// What always holds: what the scheduler itself writes on a waiting pod (why it waits) wakes nobody.

import { csiResources } from '../../../cluster/objects/kinds/csi.ts';
import { storageNodes, volumeRecords } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { VolumeRecord } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import { nodeMemories, workloadMemories } from '../../../cluster/objects/records/memory/memory-estimates.ts';
import { spareImages } from '../../../cluster/objects/records/images/spare-images.ts';
import { storage } from '../../../cluster/objects/kinds/storage.ts';
import { controllerOf, keyOf, resources } from '../../../cluster/objects/objects.ts';
import type { Node, Pod } from '../../../cluster/objects/types.ts';
import { splitKey } from '../../../cluster/ids.ts';
import { get, list } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Change } from '../../../cluster/state/types.ts';
import { sameContent } from '../../../cluster/canonical.ts';
import { gpuNeedsAnnotation } from '../../../cluster/objects/kinds/gpu-requests.ts';
import { isEnded } from '../../../cluster/objects/kinds/pod-state.ts';
import { isForScheduler } from './bind.ts';
import type { ClusterEvent } from './plugin.ts';
import { defaultProfile } from './profile.ts';
import type { Profile } from './profile.ts';
import { drop, moveOne, moveUp, offer } from './queue.ts';
import type { PodQueue } from './queue.ts';
import { addNodes, updateView } from './view.ts';
import type { ClusterView } from './view.ts';
import { isResized } from '../../../cluster/objects/kinds/requests.ts';
import { urgencyOf } from '../node/eviction-rules.ts';
import { learnedBytes } from './memory.ts';
import { noteDeparture } from './vacated-room.ts';

const watched = [
  workloadMemories, nodeMemories,
  resources.nodes, resources.namespaces, storage.classes, storage.volumes, storage.claims, storageNodes, volumeRecords,
  ...Object.values(csiResources), spareImages, resources.pods,
];

/** Most changes are of other kinds: they need not wake the scheduler. */
export function concerns({ key }: Change): boolean {
  return watched.includes(splitKey(key).resource);
}

/** All that concerns the scheduler, as if it had just been made, and each as it is when its turn comes. */
export function* thereAlready(state: () => State): Generator<Change, void, void> {
  for (const resource of watched) {
    for (const listed of list(state(), resource)) {
      const key = keyOf(resource, listed), object = get(state(), key);
      if (object === null) continue;
      yield { type: 'ADDED', key, revision: state().revision, object, previous: null };
    }
  }
}

export function noticeChanges(
  view: ClusterView, queue: PodQueue, changes: readonly Change[], nowMs: number, profile: Profile = defaultProfile,
): void {
  const helped = new Set<string>();
  let nodeAdded = false;
  // A new leader learns of all nodes in a row. Adding each alone would copy the list of nodes every time.
  if (changes.length > 1 && changes.every((change) => isUnknownNode(view, change))) {
    addNodes(view, [...new Map(changes.map(({ key, object }) => [key, object as Node])).values()]);
  }
  for (const change of changes) {
    const event = applyChange(view, change);
    if (splitKey(change.key).resource === resources.pods) noticePod(view, queue, change, nowMs, profile);
    if (event === null || queue.unschedulable === 0) continue;
    if (event === 'nodeAdded') nodeAdded = true;
    else for (const { name, helpedBy } of profile.filters) if (helpedBy(event)) helped.add(name);
  }
  if (nodeAdded) moveUp(queue, nowMs, () => true);
  else if ([...helped].some((name) => (queue.rejections[name] ?? 0) > 0)) {
    moveUp(queue, nowMs, (filters) => filters.some((name) => helped.has(name)));
  }
}

function noticePod(
  view: ClusterView, queue: PodQueue, { type, key, object, previous }: Change, nowMs: number, { rules }: Profile,
): void {
  const pod = object as Pod;
  if (type === 'DELETED' || !isForScheduler(pod)) return drop(queue, key);
  if (rules === 'kubernetes') offer(queue, key, pod.metadata.uid, pod.spec.priority ?? 0);
  else offerByUrgency(view, queue, key, pod);
  const before = previous as Pod | null;
  const same = before === null || (sameContent(before.spec, pod.spec)
    && sameContent(before.metadata.labels ?? {}, pod.metadata.labels ?? {})
    && before.metadata.annotations?.[gpuNeedsAnnotation] === pod.metadata.annotations?.[gpuNeedsAnnotation]);
  return same ? undefined : moveOne(queue, key, nowMs);
}

/** Of a controller whose pods are all on failed nodes, one replacement goes ahead of its priority's other pods. */
function offerByUrgency(view: ClusterView, queue: PodQueue, key: string, pod: Pod): void {
  const owner = controllerOf(pod)?.uid ?? '';
  const isLast = !queue.urgentOwners.has(owner)
    && view.owners.get(owner)?.keys().every((node) => view.nodes.get(node)?.ready !== true) === true;
  const urgency = urgencyOf(pod.spec.priority ?? 0, isLast, learnedBytes(view, pod));
  offer(queue, key, pod.metadata.uid, urgency, isLast ? owner : null);
}

/** A placed pod went away, ended or was resized; or room is not kept any more for one that waits. */
function makesRoom({ type, object, previous }: Change): boolean {
  const before = previous as Pod | null, now = object as Pod;
  const kept = before?.status?.nominatedNodeName;
  if (kept !== undefined && (now.spec.nodeName ?? '') === '') {
    return type === 'DELETED' || !isForScheduler(now) || now.status?.nominatedNodeName !== kept;
  }
  const held = before !== null && (before.spec.nodeName ?? '') !== '' && !isEnded(before);
  return held && (type === 'DELETED' || isEnded(now) || isResized(before, now));
}

const isUnknownNode = (view: ClusterView, { type, key, object }: Change): boolean =>
  type !== 'DELETED' && splitKey(key).resource === resources.nodes && !view.nodes.has(object.metadata.name);

/** Applies the change to the view, and says what it means to pods that are waiting. */
function applyChange(view: ClusterView, change: Change): ClusterEvent | 'nodeAdded' | null {
  const { type, key, object, previous } = change, { resource } = splitKey(key);
  const before = view.pods.get(key);
  if (resource === resources.pods) noteDeparture(view, change);
  updateView(view, change);
  if (resource === resources.pods) {
    const after = view.pods.get(key);
    if (makesRoom(change) || (before !== undefined && before.node !== after?.node)) return { type: 'roomFreed' };
    return after === before ? null : { type: 'podChanged' };
  }
  if (resource === resources.nodes) {
    if (type === 'DELETED') return { type: 'nodeDeleted' };
    return previous === null ? 'nodeAdded' : { type: 'nodeUpdated', node: object as Node, before: previous as Node };
  }
  if (resource === workloadMemories || resource === nodeMemories) return { type: 'estimateChanged' };
  if (resource === spareImages) return null;
  if (resource === volumeRecords && sameContent((object as VolumeRecord).cutOff ?? [], (previous as VolumeRecord | null)?.cutOff ?? [])) return null;
  return { type: resource === resources.namespaces ? 'namespaceChanged' : 'storageChanged' };
}
