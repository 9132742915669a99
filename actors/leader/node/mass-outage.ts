// Decides which pods are evicted first when many nodes are down, and which are replaced even while evictions are
// suspended.

import { objectKey } from '../../../cluster/ids.ts';
import { isReadyNode } from '../../../cluster/objects/conditions.ts';
import { numberAt } from '../../../cluster/objects/fields.ts';
import { directController } from '../../../cluster/objects/kinds/applications.ts';
import { controllerOf, resources } from '../../../cluster/objects/objects.ts';
import { fenceLeaseKey } from '../../../cluster/objects/records/nodes/fencing.ts';
import { isReplaceable } from '../../../cluster/objects/records/applications/outages.ts';
import type { Node, Pod } from '../../../cluster/objects/types.ts';
import { findController } from '../../../cluster/state/applications/applications.ts';
import { learnedPeakOf } from '../../../cluster/state/memory-estimates.ts';
import { dependents, get } from '../../../cluster/state/query.ts';
import { eachPodControlledBy, isReplica, neededReplicas } from '../../../cluster/state/applications/replicas.ts';
import type { State } from '../../../cluster/state/state.ts';
import { urgencyOf } from './eviction-rules.ts';
import { readyStatus } from './lifecycle.ts';
import { serversIn } from '../../../cluster/state/nodes/servers.ts';

/**
 * Whether this pod of a failed node gets a replacement even while evictions are suspended because too many nodes are
 * down.
 */
export function isReplacedAnyway(state: State, pod: Pod): boolean {
  if (get(state, fenceLeaseKey(pod.metadata.uid)) !== null) return false;
  return isLastReplica(state, pod) && serversIn(state).some(isReadyNode);
}

export const urgencyIn = (state: State, pod: Pod): number =>
  urgencyOf(pod.spec.priority ?? 0, isLastReplica(state, pod), learnedPeakOf(state, pod));

/** Whether this pod of a failed node is one of the few that must be replaced for its application to serve. */
function isLastReplica(state: State, pod: Pod): boolean {
  if (!isReplaceable(pod)) return false;
  const siblings = dependents(state, controllerOf(pod)?.uid ?? '');
  let known = lastReplicas.get(siblings);
  if (known?.revision !== state.revision) {
    known = { revision: state.revision, uids: findLastReplicas(state, pod) };
    lastReplicas.set(siblings, known);
  }
  return known.uids.has(pod.metadata.uid);
}

/** Caches `findLastReplicas` by the owner's list of dependents. Otherwise each pod would scan all its siblings. */
const lastReplicas = new WeakMap<object, { readonly revision: number; readonly uids: ReadonlySet<string> }>();

function findLastReplicas(state: State, pod: Pod): Set<string> {
  const owner = controllerOf(pod)?.uid ?? '';
  const needed = neededReplicas(state, pod);
  const isLost = (each: Pod): boolean => (readyStatusAt(state, each) ?? 'True') !== 'True';
  // Most workloads need one replica, and a look at the first few finds it.
  const survivors = eachPodControlledBy(state, owner)
    .filter((each) => isReplica(each) && !isLost(each))
    .take(needed);
  if (survivors.toArray().length === needed) return new Set();
  const replicas = eachPodControlledBy(state, owner).filter(isReplica).toArray();
  const lost = replicas.filter(isLost);
  // Use the desired replica count, so that replacements that the controller has yet to create count as surviving
  // replicas.
  const wanted = numberAt(findController(state, directController(pod)), 'spec.replicas') ?? 0;
  const left = Math.max(wanted, replicas.length) - lost.length;
  const missing = Math.max(0, needed - left);
  // Prefer pods on unreachable nodes. A pod on a live but failing node is never replaced while evictions are suspended.
  const isSilent = (each: Pod): number => Number(readyStatusAt(state, each) === 'Unknown');
  lost.sort((a, b) => isSilent(b) - isSilent(a));
  return new Set(lost.slice(0, missing).map(({ metadata }) => metadata.uid));
}

function readyStatusAt(state: State, { spec }: Pod): string | null {
  const node = get<Node>(state, objectKey(resources.nodes, '', spec.nodeName ?? ''));
  return node && readyStatus(node);
}
