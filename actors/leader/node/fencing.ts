// The leader's side of fenced failover: deletes a pod once its node is down and its lease has certainly expired,
// so that its controller replaces it. docs/internals/fencing.md has the safety argument.
//
// Time stamps are never read. Each peer measures, on its own monotonic clock, how long a Lease stays unchanged.

import { deletion } from '../../../cluster/api/verbs/deletion.ts';
import { objectKey, splitKey } from '../../../cluster/ids.ts';
import type { ObjectKey } from '../../../cluster/ids.ts';
import { disrupted, hidesNodeLoss, isReadyNode } from '../../../cluster/objects/conditions.ts';
import {
  alwaysFencedAnnotation,
  failoverWaitMs,
  failsOver,
  fencedPodAnnotation,
  fenceLeaseKey,
  fenceLeaseNamespace,
  hasOptionalLease,
  isWaivedLease,
  leasedVolumesOf,
  leaseSecondsOf,
  newFenceLease,
} from '../../../cluster/objects/records/nodes/fencing.ts';
import { owningPeer } from '../../../cluster/objects/network/node-network.ts';
import { createOp, deleteOp, keyOf, resources, updateOp } from '../../../cluster/objects/objects.ts';
import { isEnded, isTerminating } from '../../../cluster/objects/kinds/pod-state.ts';
import { rfc3339 } from '../../../cluster/objects/values/time.ts';
import type { KubeObject, Lease, Node, Pod } from '../../../cluster/objects/types.ts';
import { leaseTermsOf } from '../../../cluster/state/nodes/fencing.ts';
import { mobilityOf } from '../../../cluster/state/mobility.ts';
import { get, list, podsOnNode } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Change } from '../../../cluster/state/types.ts';
import type { PeerServices } from '../../core/services.ts';
import { nothing } from '../controllers/controller.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation, Step } from '../controllers/controller.ts';
import { warningOf } from '../controllers/steps.ts';
import { createLeaseAges } from './lease-ages.ts';
import type { LeaseAges } from './lease-ages.ts';
import { notReady } from './lifecycle.ts';
import { revealLoss } from './operator-delays.ts';

export function createFencingController(
  services: Pick<PeerServices, 'nowMs'>,
  ages: LeaseAges = createLeaseAges(() => services.nowMs()),
): ControllerDefinition {
  function reconcile(state: State, key: string, context: ReconcileContext): Reconciliation {
    if (splitKey(key as ObjectKey).resource === resources.pods)
      return removeEndedPod(state, key, context) ?? leaseForStrandedPod(state, key, context);
    const lease = get<Lease>(state, key as ObjectKey);
    if (lease === null) return nothing;
    const pod = podOf(state, lease),
      holdsVolumes = leasedVolumesOf(lease).length > 0;
    const seconds = Math.max((pod && leaseSecondsOf(pod)) ?? 0, lease.spec?.leaseDurationSeconds ?? 0);
    const leftMs = failoverWaitMs(seconds) - ages.unchangedMs(key as ObjectKey, lease);
    if (pod === null || isEnded(pod) || !(holdsVolumes || needsLease(state, pod, lease))) {
      // A pod that was deleted by force may still run, so no other node gets its volumes until the lease has expired.
      const isOver = leftMs <= 0 || !holdsVolumes;
      return isOver ? { steps: [{ ops: [deleteOp(resources.leases, lease)] }] } : { steps: [], requeueAfterMs: leftMs };
    }
    const node = nodeOf(state, pod);
    // The scheduler could put the replacement right back on a node that still counts as ready.
    if (node !== null && isReadyNode(node)) return nothing;
    // Nothing stops a pod whose node can't fence it.
    if (isWaivedLease(lease)) return nothing;
    const stays = node !== null && !isTerminating(pod) && !failsOver(pod);
    if (stays && !hidesNodeLoss(pod)) return nothing;
    if (leftMs > 0) return { steps: [], requeueAfterMs: leftMs };
    const step = stays ? revealLoss(pod, context.nowWallMs) : failOver(pod, lease, context);
    return { steps: [step] };
  }

  return { name: 'fencing', component: 'fencing-controller', keysOf, allKeys, reconcile };
}

const isFenceLease = ({ metadata }: KubeObject): boolean =>
  metadata.namespace === fenceLeaseNamespace && metadata.annotations?.[fencedPodAnnotation] !== undefined;

const nodeOf = (state: State, pod: Pod): Node | null =>
  get<Node>(state, objectKey(resources.nodes, '', pod.spec.nodeName ?? ''));

/** A pod without a fence gives up its Lease once its node is removed, and is then collected like any other pod. */
function needsLease(state: State, pod: Pod, lease: Lease): boolean {
  if (isWaivedLease(lease)) return nodeOf(state, pod) !== null;
  return leaseSecondsOf(pod) !== null || hasOptionalLease(pod);
}

const keysOfPod = (state: State, pod: Pod): readonly string[] =>
  leaseTermsOf(state, pod) === null && !hasOptionalLease(pod)
    ? []
    : [keyOf(resources.pods, pod), fenceLeaseKey(pod.metadata.uid)];

function* allKeys(state: State): Iterable<string> {
  yield* list(state, resources.leases, fenceLeaseNamespace)
    .filter(isFenceLease)
    .map((lease) => keyOf(resources.leases, lease));
  for (const node of list<Node>(state, resources.nodes)) {
    if (!isReadyNode(node)) yield* podsOnNode(state, node.metadata.name).flatMap((pod) => keysOfPod(state, pod));
  }
}

function keysOf(state: State, { type, key, object }: Change): readonly string[] {
  const { resource, name } = splitKey(key);
  if (resource === resources.leases) return isFenceLease(object) ? [key] : [];
  if (resource === resources.pods) return keysOfPod(state, object as Pod);
  const isDown = resource === resources.nodes && (type === 'DELETED' || !isReadyNode(object));
  return isDown ? podsOnNode(state, name).flatMap((pod) => keysOfPod(state, pod)) : [];
}

/** A node may fail after it has reported a deleted pod's end. The Lease stays, and guards the volumes until it expires. */
function removeEndedPod(state: State, key: string, { nowWallMs }: ReconcileContext): Reconciliation | null {
  const pod = get<Pod>(state, key as ObjectKey);
  if (pod === null || !isEnded(pod) || !isTerminating(pod) || leaseTermsOf(state, pod) === null) return null;
  const node = nodeOf(state, pod);
  const op = node === null || isReadyNode(node) ? null : deletion(resources.pods, pod, { nowWallMs, graceSeconds: 0 });
  return op === null ? null : { steps: [{ ops: [op] }] };
}

/** A node may fail before its first renewal. The leader then creates the Lease, which expires like any other. */
function leaseForStrandedPod(state: State, key: string, { newUid, nowWallMs }: ReconcileContext): Reconciliation {
  const pod = get<Pod>(state, key as ObjectKey);
  const terms = pod && leaseTermsOf(state, pod);
  if (pod === null || terms === null) return nothing;
  // No release without fencing can mount a replicated volume.
  if (terms.volumes.length === 0 && pod.metadata.annotations?.[alwaysFencedAnnotation] === undefined) return nothing;
  if (isEnded(pod) || mobilityOf(state, pod) !== 'movable') return nothing;
  const node = nodeOf(state, pod);
  if (node === null || isReadyNode(node) || owningPeer(node) === null) return nothing;
  if (get(state, fenceLeaseKey(pod.metadata.uid)) !== null) return nothing;
  return { steps: [{ ops: [createOp(resources.leases, newFenceLease(pod, { uid: newUid(), nowWallMs }, terms))] }] };
}

function podOf(state: State, lease: Lease): Pod | null {
  const [namespace = '', name = ''] = lease.metadata.annotations?.[fencedPodAnnotation]?.split('/') ?? [];
  const pod = get<Pod>(state, objectKey(resources.pods, namespace, name));
  return pod !== null && fenceLeaseKey(pod.metadata.uid) === keyOf(resources.leases, lease) ? pod : null;
}

/** One command, so a renewal that commits first makes all of it fail. A pod with finalizers stays, as Failed. */
function failOver(pod: Pod, lease: Lease, { nowWallMs }: ReconcileContext): Step {
  const reason = 'FencedFailover',
    message = `The pod has stopped: its lease on node ${pod.spec.nodeName} expired`;
  const { generation = 1, deletionTimestamp = rfc3339(nowWallMs) } = pod.metadata;
  const unready = hidesNodeLoss(pod) ? notReady(pod, nowWallMs) : pod;
  const failed: Pod = {
    ...pod,
    metadata: {
      ...pod.metadata,
      deletionTimestamp,
      deletionGracePeriodSeconds: 0,
      generation: isTerminating(pod) ? generation : generation + 1,
    },
    status: { ...disrupted(unready, reason, message, nowWallMs).status, phase: 'Failed', reason, message },
  };
  return {
    ops: [deleteOp(resources.leases, lease), updateOp(resources.pods, pod, failed)],
    notes: [warningOf(pod, reason, message)],
  };
}
