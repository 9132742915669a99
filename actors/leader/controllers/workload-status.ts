// Pod availability and status updates, as StatefulSets and DaemonSets share them.

import { sameContent } from '../../../cluster/canonical.ts';
import type { ResourceName } from '../../../cluster/ids.ts';
import { updateOp } from '../../../cluster/objects/objects.ts';
import { availableInMs, isActive, isEnded } from '../../../cluster/objects/kinds/pod-state.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { revisionLabel } from '../../../cluster/objects/kinds/workloads.ts';
import type { Revisioned } from '../../../cluster/objects/kinds/workloads.ts';
import type { Step } from './controller.ts';
import { recreationWaitMs } from './replacement.ts';

export const isAvailable = (owner: Revisioned, pod: Pod, nowWallMs: number): boolean =>
  isActive(pod) && availableInMs(pod, owner.spec.minReadySeconds ?? 0, nowWallMs) === 0;

export const revisionOfPod = (pod: Pod): string => pod.metadata.labels?.[revisionLabel] ?? '';

/** Kubernetes leaves optional counters out while they are zero. */
export const withoutZeros = (counts: Readonly<Record<string, number>>): Record<string, number> =>
  Object.fromEntries(Object.entries(counts).filter(([, count]) => count > 0));

/** Replaces the counters in the owner's status if they changed. Conditions belong to other writers and are kept. */
export function statusSteps(resource: ResourceName, owner: Revisioned, counts: object): readonly Step[] {
  const { collisionCount, conditions } = owner.status ?? {};
  const status = {
    ...counts,
    observedGeneration: owner.metadata.generation ?? 0,
    ...(collisionCount === undefined ? {} : { collisionCount }),
    ...(conditions === undefined ? {} : { conditions }),
  };
  return sameContent(owner.status, status) ? [] : [{ ops: [updateOp(resource, owner, { ...owner, status })] }];
}

/** Asks for another round when the next pod becomes available or is due to be recreated. */
export function requeueFor(owner: Revisioned, pods: readonly Pod[], nowWallMs: number): { requeueAfterMs?: number } {
  let soonestMs = Infinity;
  for (const pod of pods) {
    const waitMs = isEnded(pod)
      ? recreationWaitMs(owner, pod, nowWallMs)
      : (availableInMs(pod, owner.spec.minReadySeconds ?? 0, nowWallMs) ?? 0);
    if (waitMs > 0) soonestMs = Math.min(soonestMs, waitMs);
  }
  return soonestMs === Infinity ? {} : { requeueAfterMs: soonestMs };
}
