// The pods of one controller, and how many of them their application needs.

import { isReady } from '../../objects/conditions.ts';
import { isActive } from '../../objects/kinds/pod-state.ts';
import { controllerOf } from '../../objects/objects.ts';
import { isReplaceable, isReplaced } from '../../objects/records/applications/outages.ts';
import type { Pod } from '../../objects/types.ts';
import { needsIn, workloadOf } from './applications.ts';
import { dependents } from '../query.ts';
import type { State } from '../state.ts';

/** The pods whose controller has the uid `owner`, sorted by name. */
export function podsControlledBy(state: State, owner: string): Pod[] {
  return dependents(state, owner)
    .map(({ object }) => object as Pod)
    .filter((pod) => isPodOf(pod, owner));
}

/** The same pods, for a caller that may need only the first few. */
export const eachPodControlledBy = (state: State, owner: string): IteratorObject<Pod> =>
  dependents(state, owner)
    .values()
    .map(({ object }) => object as Pod)
    .filter((pod) => isPodOf(pod, owner));

const isPodOf = (pod: Pod, owner: string): boolean =>
  pod.kind === 'Pod' && pod.apiVersion === 'v1' && controllerOf(pod)?.uid === owner;

/** Whether the pod's controller still counts it as a replica. */
export const isReplica = (pod: Pod): boolean => isActive(pod) && !isReplaced(pod);

export const isReadyReplica = (pod: Pod): boolean => isReplica(pod) && isReady(pod);

/** How many ready replicas the pod's workload needs in order to serve. See `Needs` for the sources of that number. */
export const neededReplicas = (state: State, pod: Pod): number =>
  needsIn(state, { workload: workloadOf(state, pod), pods: [pod] }).replicas;

/**
 * Returns a function that counts how many more ready replicas a pod's application has than it needs, or gives 0 if that
 * pod can't count as one of the surplus. The function is valid until the state changes.
 */
export function createSpareCounter(state: State): (pod: Pod) => number {
  const known = new Map<string, number>();
  return (pod) => {
    if (!isReplaceable(pod) || !isReadyReplica(pod)) return 0;
    const owner = controllerOf(pod)?.uid ?? '';
    const spares =
      known.get(owner) ?? podsControlledBy(state, owner).filter(isReadyReplica).length - neededReplicas(state, pod);
    known.set(owner, spares);
    return Math.max(0, spares);
  };
}
