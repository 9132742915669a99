// Which pods run under a lease on Shoal, and so stop by themselves and can be replaced without their node's word.

import { isLeasedWorker, leaseSecondsOf, volumeLeaseSeconds } from '../../../cluster/objects/records/nodes/fencing.ts';
import { isReplicatedVolume } from '../../../cluster/objects/kinds/replicated-class.ts';
import { isLone } from '../../../cluster/objects/records/applications/lone-workers.ts';
import type { Deployment } from '../../../cluster/objects/types.ts';
import { pinnedNodeOf } from '../../../cluster/state/mobility.ts';
import type { Member, Model } from './model.ts';
import { canReach, volumesOf } from './volumes.ts';

/** The length of a pod's fencing lease. Null if the pod is not fenced. One that a volume ties to its node never is. */
export function leaseOf({ snapshot, placer: { view } }: Model, { pod, app }: Member): number | null {
  if (snapshot.platform !== 'shoal') return null;
  const volumes = volumesOf(pod, view.storage).map(({ volume }) => volume);
  const isWorker = isLeasedWorker(pod) || (snapshot.voters.length >= 3 && isMovableLoneWorker({ pod, app }));
  const seconds =
    (app.controller === 'ordinals' ? leaseSecondsOf(pod) : null) ??
    (volumes.some(isReplicatedVolume) || isWorker ? volumeLeaseSeconds() : null);
  const isTied = (): boolean =>
    volumes.some((volume) => view.ordered.filter(({ node }) => canReach(volume, node)).length < 2);
  return seconds === null || isTied() ? null : seconds;
}

/** A pod that the model has made from a manifest lacks the mark that the leader would give it. */
const isMovableLoneWorker = ({ pod, app: { workload } }: Pick<Member, 'pod' | 'app'>): boolean =>
  workload?.kind === 'Deployment' &&
  isLone(workload as Deployment) &&
  pinnedNodeOf({ ...pod.spec, nodeName: '' }) === null;
