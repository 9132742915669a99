// The life of a claim: Pending, Bound, expanded, Lost, and protected from deletion while a pod uses it.

import { withoutFinalizer } from '../../../../cluster/api/verbs/deletion.ts';
import { splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import type { Change } from '../../../../cluster/objects/commands.ts';
import { withAt } from '../../../../cluster/objects/fields.ts';
import { hasFinalizer, isDeleting, withFinalizer } from '../../../../cluster/objects/finalizers.ts';
import { closedVolumeMessage } from '../../../../cluster/objects/kinds/open-volumes.ts';
import { controllerOf, keyOf, resources, updateOp } from '../../../../cluster/objects/objects.ts';
import { isTerminating } from '../../../../cluster/objects/kinds/pod-state.ts';
import { compareQuantities } from '../../../../cluster/objects/quantity.ts';
import { isReplicatedVolume } from '../../../../cluster/objects/kinds/replicated-class.ts';
import { targetBytes, volumeRecords } from '../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { VolumeRecord } from '../../../../cluster/objects/records/volumes/replicated-volume.ts';
import {
  claimKey,
  claimNamesOf,
  claimProtection,
  isClaimBound,
  isReservedFor,
  localVolumeOf,
  requestedSize,
  storage,
  volumeFits,
  volumeKey,
  volumeMismatch,
  volumeSize,
} from '../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../../cluster/objects/kinds/storage.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { isUndecided } from '../../../../cluster/state/volumes/default-replication.ts';
import { deletedVolumeNamed } from '../../../../cluster/state/volumes/deleted-volumes.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation } from '../controller.ts';
import { noteOf } from '../pod-creation.ts';
import { keysOfAll, warningOf, writeOne } from '../steps.ts';
import { bindingOps } from './binding.ts';
import { rememberClaimOp } from './deleted/release.ts';
import { affectsMatching, bestVolume, mayTake, selectedNode, unboundVolumes } from './matching.ts';
import { provision } from './provisioning.ts';
import { expandReplicatedClaim } from './replicated/expansion.ts';
import { awaitsRemount } from './replicated/growth.ts';

export const volumeClaimController: ControllerDefinition = {
  name: 'volume-claims',
  component: 'persistentvolume-controller',
  keysOf: affectedClaims,
  allKeys: (state) => keysOfAll(state, storage.claims),
  reconcile,
};

function affectedClaims(state: State, change: Change): readonly string[] {
  const { resource, namespace } = splitKey(change.key);
  if (resource === storage.claims) return [change.key];
  if (resource === volumeRecords) {
    const reference = get<PersistentVolume>(state, volumeKey(change.object.metadata.name))?.spec.claimRef;
    const hasGrown = growthOf(change.object as VolumeRecord) !== growthOf(change.previous as VolumeRecord | null);
    return reference !== undefined && hasGrown ? [claimKey(reference.namespace, reference.name ?? '')] : [];
  }
  if (resource === resources.pods) {
    const pod = change.object as Pod;
    return change.type === 'DELETED' || isTerminating(pod)
      ? claimNamesOf(pod).map((one) => claimKey(namespace, one))
      : [];
  }
  const keys: string[] = [];
  if (resource === storage.volumes) {
    for (const volume of [change.object, change.previous] as (PersistentVolume | null)[]) {
      const reference = volume?.spec.claimRef;
      if (reference !== undefined) keys.push(claimKey(reference.namespace, reference.name ?? ''));
    }
  }
  if (!affectsMatching(change)) return keys;
  const unbound = list<PersistentVolumeClaim>(state, storage.claims).filter((claim) => !isClaimBound(claim));
  return [...keys, ...unbound.map((claim) => keyOf(storage.claims, claim))];
}

/** Differs whenever the claim's status may have to change. */
const growthOf = (record: VolumeRecord | null): string =>
  record === null
    ? ''
    : [record.formattedBytes, targetBytes(record), record.attachment === null, awaitsRemount(record)].join();

function reconcile(state: State, key: string, context: ReconcileContext): Reconciliation {
  const claim = get<PersistentVolumeClaim>(state, key as ObjectKey);
  if (claim === null) return nothing;
  if (isDeleting(claim)) {
    // The volume is told at once, because an impatient user may remove the finalizer.
    const removal = isInUse(state, claim) ? null : withoutFinalizer(storage.claims, claim, claimProtection);
    const ops = [rememberClaimOp(state, claim), removal].filter((op) => op !== null);
    return ops.length === 0 ? nothing : { steps: [{ ops }] };
  }
  if (!hasFinalizer(claim, claimProtection)) {
    return writeOne(updateOp(storage.claims, claim, withFinalizer(claim, claimProtection)));
  }
  if (claim.spec.volumeName) return syncBinding(state, claim, get(state, volumeKey(claim.spec.volumeName)), context);
  if (isUndecided(claim) && selectedNode(state, claim) !== null) return nothing;
  const unbound = unboundVolumes(state);
  if (bestVolume(state, claim, unbound) !== null) return nothing;
  const next = provision(state, claim, context);
  const closed = unbound.find((volume) => !mayTake(state, volume, claim) && volumeFits(volume, claim));
  if (closed === undefined || next.steps.length > 0) return next;
  return { ...next, notes: [...(next.notes ?? []), noteOf(claim, 'VolumeClosed', closedVolumeMessage(closed, claim))] };
}

/** Unscheduled pods don't count, because the scheduler won't place a pod whose claim is being deleted. */
function isInUse(state: State, claim: PersistentVolumeClaim): boolean {
  return list<Pod>(state, resources.pods, claim.metadata.namespace).some((pod) => {
    if (!pod.spec.nodeName || !claimNamesOf(pod).includes(claim.metadata.name)) return false;
    // A stopped pod that is deleted in the foreground waits for the claims it owns, so they must not wait for it.
    const hasStopped = isTerminating(pod) && pod.metadata.deletionGracePeriodSeconds === 0;
    return !(hasStopped && controllerOf(claim)?.uid === pod.metadata.uid);
  });
}

/** For a claim that names its volume, whether a user or the binder chose it. */
function syncBinding(
  state: State,
  claim: PersistentVolumeClaim,
  volume: PersistentVolume | null,
  { nowWallMs }: ReconcileContext,
): Reconciliation {
  const wasBound = claim.status?.phase === 'Bound' || claim.status?.phase === 'Lost';
  const fail = (reason: string, why: string): Reconciliation => {
    const note = warningOf(claim, reason, why);
    if (!isClaimBound(claim)) return { steps: [], notes: [note] };
    return writeOne(updateOp(storage.claims, claim, { ...claim, status: { phase: 'Lost' } }), note);
  };
  const name = claim.spec.volumeName;
  if (volume === null) {
    if (!wasBound && deletedVolumeNamed(state, name ?? '')?.phase === 'wanted') return nothing;
    return wasBound
      ? fail('ClaimLost', 'Bound claim has lost its PersistentVolume. Data on the volume is lost!')
      : fail('FailedBinding', `volume "${name}" not found`);
  }
  if (volume.spec.claimRef !== undefined && !isReservedFor(volume, claim)) {
    return fail(wasBound ? 'ClaimMisbound' : 'FailedBinding', `volume "${name}" already bound to a different claim.`);
  }
  if (!wasBound && !mayTake(state, volume, claim)) return fail('VolumeClosed', closedVolumeMessage(volume, claim));
  const mismatch = wasBound ? null : volumeMismatch(volume, claim);
  if (mismatch !== null) return fail('VolumeMismatch', `Cannot bind to requested volume "${name}": ${mismatch}`);
  const ops = bindingOps(volume, claim, nowWallMs);
  return ops.length > 0 ? { steps: [{ ops }] } : expand(state, claim, volume, nowWallMs);
}

/** A local volume is a directory, so expanding it only changes the recorded size. */
function expand(
  state: State,
  claim: PersistentVolumeClaim,
  volume: PersistentVolume,
  nowWallMs: number,
): Reconciliation {
  if (isReplicatedVolume(volume)) return expandReplicatedClaim(state, claim, volume, nowWallMs);
  const size = requestedSize(claim);
  if ((compareQuantities(size, volumeSize(volume)) ?? 0) <= 0) return nothing;
  if (localVolumeOf(volume) === null) {
    const message = 'waiting for an external controller to expand this PVC';
    return { steps: [], notes: [noteOf(claim, 'ExternalExpanding', message)] };
  }
  const ops = [
    updateOp(storage.volumes, volume, withAt(volume, 'spec.capacity.storage', size)),
    updateOp(storage.claims, claim, withAt(claim, 'status.capacity.storage', size)),
  ];
  return { steps: [{ ops, notes: [noteOf(claim, 'VolumeResizeSuccessful', `Resized the volume to ${size}`)] }] };
}
