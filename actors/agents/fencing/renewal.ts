// The write that renews a fenced pod's Lease, and the rules for when it is sent and when it counts.

import { isReadyNode } from '../../../cluster/objects/conditions.ts';
import {
  fenceLeaseKey,
  isLeasedWorker,
  newFenceLease,
  notFencedAnnotation,
} from '../../../cluster/objects/records/nodes/fencing.ts';
import type { LeaseTerms } from '../../../cluster/objects/records/nodes/fencing.ts';
import { keyOf, resources, updateOp } from '../../../cluster/objects/objects.ts';
import { isEnded } from '../../../cluster/objects/kinds/pod-state.ts';
import type { Lease, Pod } from '../../../cluster/objects/types.ts';
import { parseTime } from '../../../cluster/objects/values/time.ts';
import { get } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Op } from '../../../cluster/state/types.ts';
import type { PeerServices, SubmitOutcome } from '../../core/services.ts';
import { currentOwnNode } from '../own-node.ts';

/**
 * A lease of fixed length expects no revision, so that a slow renewal doesn't make the next one conflict. That of a
 * replicated volume must, or a late renewal could replace the longer lease of a restart. So must an optional one, or it
 * could undo the waiver. `waiver` says why the node can't fence the pod.
 */
export function renewalOp(services: PeerServices, pod: Pod, terms?: LeaseTerms, waiver?: string): Op {
  const key = fenceLeaseKey(pod.metadata.uid),
    stored = get<Lease>(services.state(), key);
  const birth = { uid: stored?.metadata.uid ?? services.newUid(), nowWallMs: services.wallMs() };
  const lease = newFenceLease(pod, birth, terms);
  const annotations = {
    ...stored?.metadata.annotations,
    ...lease.metadata.annotations,
    ...(waiver !== undefined && { [notFencedAnnotation]: waiver }),
  };
  const object = { ...lease, metadata: { ...(stored ?? lease).metadata, annotations } };
  if (stored === null) return { op: 'create', key, object };
  const expectsRevision = terms !== undefined && mayChangeLength(terms);
  return expectsRevision ? updateOp(resources.leases, stored, object) : { op: 'update', key, object };
}

/**
 * Whether a lone worker is past its grace period on a node that isn't ready, and so may never be stopped, as when the
 * engine is down. Its lease is then left to expire: the watchdog needs no engine, and the successor gets its turn.
 */
export function isLeftToWatchdog(services: PeerServices, pod: Pod, terms: LeaseTerms): boolean {
  const current = get<Pod>(services.state(), keyOf(resources.pods, pod));
  if (terms.isOptional !== true || current === null || !isLeasedWorker(current)) return false;
  const node = currentOwnNode(services);
  const killAtMs = parseTime(current.metadata.deletionTimestamp) ?? Infinity;
  return killAtMs < services.wallMs() && node !== null && !isReadyNode(node);
}

/** Whether a restart of the peer may lengthen the lease. One whose owner has chosen its length keeps that. */
export const mayChangeLength = ({ volumes, isOptional }: LeaseTerms): boolean =>
  volumes.length > 0 || isOptional === true;

/**
 * A renewal counts if it changed the Lease, which restarts the leader's wait, and the pod was not failed over
 * before it. `state` has applied the renewal, and so every entry before it.
 */
export function isGranted(state: State, pod: Pod, outcome: SubmitOutcome): boolean {
  if (!outcome.ok || outcome.objects[0]?.metadata.resourceVersion !== String(outcome.revision)) return false;
  const current = get<Pod>(state, keyOf(resources.pods, pod));
  return current?.metadata.uid === pod.metadata.uid && !isEnded(current);
}
