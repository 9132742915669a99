// Decides which pods of a StatefulSet to create and delete next.
// An ordinal is created only when its pod is gone from the state, which happens once its node has stopped it.

import { workloadLimits } from '../../../../cluster/limits/workloads.ts';
import { isActive, isEnded } from '../../../../cluster/objects/kinds/pod-state.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import type { StatefulSet } from '../../../../cluster/objects/kinds/workloads.ts';
import { recreationWaitMs } from '../replacement.ts';
import { isAvailable, revisionOfPod } from '../workload-status.ts';
import { firstOrdinal, isBelowPartition, isWanted } from './identity.ts';
import { resolve } from '../deployment/rolling.ts';

/** A set's pods, in ascending order of ordinal. */
export type PodsByOrdinal = ReadonlyMap<number, Pod>;

export interface Plan {
  readonly create: readonly number[];
  readonly remove: readonly Pod[];
}

export function planPods(set: StatefulSet, pods: PodsByOrdinal, updateRevision: string, nowWallMs: number): Plan {
  const available = (pod: Pod): boolean => isAvailable(set, pod, nowWallMs);
  const isDue = (pod: Pod): boolean => isEnded(pod) && recreationWaitMs(set, pod, nowWallMs) === 0;
  const wanted = [...pods].filter(([ordinal]) => isWanted(set, ordinal));
  const surplus = [...pods].filter(([ordinal]) => !isWanted(set, ordinal)).map(([, pod]) => pod);
  const outdated = (): readonly Pod[] => podsToUpdate(set, new Map(wanted), updateRevision, available);

  if (set.spec.podManagementPolicy === 'Parallel') {
    const failed = wanted.map(([, pod]) => pod).filter(isDue);
    return { create: missingOrdinals(set, pods), remove: [...failed, ...surplus.toReversed(), ...outdated()] };
  }

  for (let ordinal = firstOrdinal(set); isWanted(set, ordinal); ordinal++) {
    const pod = pods.get(ordinal);
    if (pod === undefined) return { create: [ordinal], remove: [] };
    if (!available(pod)) return { create: [], remove: isDue(pod) ? [pod] : [] };
  }
  const last = surplus.at(-1);
  if (last === undefined) return { create: [], remove: outdated() };
  // An unavailable pod is removed only if every pod before it is available.
  const mayGo = available(last) || isEnded(last) || surplus.slice(0, -1).every(available);
  return { create: [], remove: mayGo ? [last] : [] };
}

function missingOrdinals(set: StatefulSet, pods: PodsByOrdinal): readonly number[] {
  const missing: number[] = [];
  for (let ordinal = firstOrdinal(set); isWanted(set, ordinal); ordinal++) {
    if (!pods.has(ordinal)) missing.push(ordinal);
    if (missing.length === workloadLimits.podsPerRoundMax) break;
  }
  return missing;
}

/** The pods that a rolling update may delete now, highest ordinal first. */
function podsToUpdate(
  set: StatefulSet,
  pods: PodsByOrdinal,
  updateRevision: string,
  available: (pod: Pod) => boolean,
): readonly Pod[] {
  const { replicas = 1, updateStrategy } = set.spec;
  if (updateStrategy?.type === 'OnDelete') return [];
  const outdated = [...pods]
    .filter(([ordinal, pod]) => !isBelowPartition(set, ordinal) && revisionOfPod(pod) !== updateRevision)
    .map(([, pod]) => pod)
    .filter(isActive)
    .reverse();
  const maxUnavailable = Math.max(1, resolve(updateStrategy?.rollingUpdate?.maxUnavailable ?? 1, replicas, Math.floor));
  const unavailable = replicas - [...pods.values()].filter(available).length;
  // Outdated pods that are already down go first. That costs no availability, and lets a fix replace a bad template.
  const broken = outdated.filter((pod) => !available(pod));
  const budget = maxUnavailable - (unavailable - broken.length);
  return [...broken, ...outdated.filter(available)].slice(0, Math.max(0, budget));
}
