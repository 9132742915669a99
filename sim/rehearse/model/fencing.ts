// Which pods run under a lease on Shoal, and so stop by themselves and can be replaced without their node's word.

import { isLeasedWorker, leaseSecondsOf, volumeLeaseSeconds } from '../../../cluster/objects/records/nodes/fencing.ts';
import { isReplicatedVolume } from '../../../cluster/objects/kinds/replicated-class.ts';
import type { Member, Model } from './model.ts';
import { canReach, volumesOf } from './volumes.ts';

/** The length of a pod's fencing lease. Null if the pod is not fenced. One that a volume ties to its node never is. */
export function leaseOf({ snapshot, placer: { view } }: Model, { pod, app }: Member): number | null {
  if (snapshot.platform !== 'shoal') return null;
  const volumes = volumesOf(pod, view.storage).map(({ volume }) => volume);
  const seconds =
    (app.controller === 'ordinals' ? leaseSecondsOf(pod) : null) ??
    (volumes.some(isReplicatedVolume) || isLeasedWorker(pod) ? volumeLeaseSeconds() : null);
  const isTied = (): boolean =>
    volumes.some((volume) => view.ordered.filter(({ node }) => canReach(volume, node)).length < 2);
  return seconds === null || isTied() ? null : seconds;
}
