// Finds the containers that may write to claims, and tells whether one has run that a pause didn't cover.

import { claimNamesOf } from '../../../cluster/objects/kinds/storage.ts';
import { isEnded } from '../../../cluster/objects/kinds/pod-state.ts';
import { resources } from '../../../cluster/objects/objects.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import type { ContainerFact } from '../../../cluster/ports.ts';
import { list } from '../../../cluster/state/query.ts';
import type { PeerServices } from '../../core/services.ts';

export interface Claims {
  readonly namespace: string;
  readonly names: readonly string[];
}

/** What this node knew of the claims' pods when it chose the containers to pause, and has seen since. */
export interface Writers {
  /** Those that had been started, whether or not they still ran. */
  readonly containers: readonly ContainerFact[];
  /** The uids of the pods that could have started a container, but ran none. */
  readonly idlePods: readonly string[];
  /** The uids of the pods that had ended before the pause began. */
  readonly endedPods: readonly string[];
}

export const noWriters: Writers = { containers: [], idlePods: [], endedPods: [] };

/** Includes the pods that have ended, because a Job may start and end within one snapshot. */
export const podsOf = ({ state, self }: PeerServices, { namespace, names }: Claims): readonly Pod[] =>
  list<Pod>(state(), resources.pods, namespace).filter(
    (pod) => pod.spec.nodeName === self.name && claimNamesOf(pod).some((name) => names.includes(name)),
  );

export const runningIds = ({ containers }: Pick<Writers, 'containers'>): string[] =>
  containers.filter(({ state }) => state === 'running').map(({ id }) => id);

/** Call it at each change of the state, because a pod that is deleted takes its containers along. */
export function withIdlePods(writers: Writers, pods: readonly Pod[]): Writers {
  const busy = writers.containers.filter(({ state }) => state === 'running').map(({ pod }) => pod.uid);
  const added = pods
    .filter((pod) => !isEnded(pod))
    .map(({ metadata }) => metadata.uid)
    .filter((uid) => !busy.includes(uid) && !writers.idlePods.includes(uid));
  return added.length === 0 ? writers : { ...writers, idlePods: [...writers.idlePods, ...added] };
}

/** Call it only before the pause. That may come hours after the listing, so a frequent Job would void every try. */
export function withoutEndedPods(writers: Writers, pods: readonly Pod[]): Writers {
  const endedPods = pods.filter(isEnded).map(({ metadata }) => metadata.uid);
  const isLive = (uid: string): boolean => !endedPods.includes(uid);
  return { ...writers, idlePods: writers.idlePods.filter(isLive), endedPods };
}

/** Whether a container may have started since `before`, given the pods and their containers now. */
export function hasNewWriter(before: Writers, pods: readonly Pod[], containers: readonly ContainerFact[]): boolean {
  const suspects = containers.filter(({ pod }) => !before.endedPods.includes(pod.uid));
  if (suspects.some(({ id }) => !before.containers.some((old) => old.id === id))) return true;
  return before.idlePods.some((uid) => !pods.some((pod) => pod.metadata.uid === uid && !isEnded(pod)));
}
