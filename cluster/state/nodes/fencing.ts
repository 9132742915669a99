// Which pods run under a lease, and which replicated volumes those leases still hold.

import { fencingLimits } from '../../limits/fencing.ts';
import {
  fenceLeaseKey,
  fenceLeaseNamespace,
  hasOptionalLease,
  isLeasedRun,
  isWaivedLease,
  leasedVolumesOf,
  leaseSecondsOf,
  volumeLeaseSeconds,
} from '../../objects/records/nodes/fencing.ts';
import type { LeaseTerms } from '../../objects/records/nodes/fencing.ts';
import { resources } from '../../objects/objects.ts';
import { isReplicatedVolume } from '../../objects/kinds/replicated-class.ts';
import type { Lease, Pod } from '../../objects/types.ts';
import { mobilityOf, persistentVolumesOf } from '../mobility.ts';
import { get, list, podsOnNode } from '../query.ts';
import type { State } from '../state.ts';

/**
 * The terms of a pod's fencing lease. Null unless the pod has the annotation or a replicated volume, or is a scheduled
 * run or a lone worker. The first of these sets the length.
 */
export function leaseTermsOf(state: State, pod: Pod, electionTimeoutMs?: number): LeaseTerms | null {
  const volumes = replicatedHandlesOf(state, pod);
  const seconds = leaseSecondsOf(pod) ?? (volumes.length > 0 ? volumeLeaseSeconds(electionTimeoutMs) : null);
  return seconds === null ? optionalTermsOf(state, pod, electionTimeoutMs) : { seconds, volumes };
}

function optionalTermsOf(state: State, pod: Pod, electionTimeoutMs: number | undefined): LeaseTerms | null {
  if (!hasOptionalLease(pod) || mobilityOf(state, pod) === 'local') return null;
  if (isWaivedLease(get<Lease>(state, fenceLeaseKey(pod.metadata.uid)))) return null;
  const seconds = isLeasedRun(pod) ? fencingLimits.runLeaseSeconds : volumeLeaseSeconds(electionTimeoutMs);
  return { seconds, volumes: [], isOptional: true };
}

/** Whether a pod on the node may still use the volume, even one that has been deleted by force. */
export const isLeased = (state: State, handle: string, nodeName: string): boolean =>
  list<Lease>(state, resources.leases, fenceLeaseNamespace).some(
    (lease) => lease.spec?.holderIdentity === nodeName && leasedVolumesOf(lease).includes(handle),
  );

function replicatedHandlesOf(state: State, pod: Pod): readonly string[] {
  const volumes = persistentVolumesOf(state, pod);
  if (volumes.length === 0) return [];
  // A pod stays fenced even if someone deletes its claim by force.
  const lease = get<Lease>(state, fenceLeaseKey(pod.metadata.uid));
  const bound = volumes.flatMap((volume) =>
    volume !== null && isReplicatedVolume(volume) ? volume.metadata.name : [],
  );
  return [...new Set([...bound, ...(lease === null ? [] : leasedVolumesOf(lease))])].sort();
}

export const holdsFencingLease = (state: State, node: string): boolean =>
  podsOnNode(state, node).some(({ metadata }) => get(state, fenceLeaseKey(metadata.uid)) !== null);
