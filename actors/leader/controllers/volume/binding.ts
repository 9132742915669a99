// The two halves of a binding. They are written in one command that expects the versions seen,
// so a volume never goes to two claims, nor a claim to two volumes.

import { sameContent } from '../../../../cluster/canonical.ts';
import type { Op } from '../../../../cluster/objects/commands.ts';
import { updateOp } from '../../../../cluster/objects/objects.ts';
import { isDeleting, withFinalizer } from '../../../../cluster/objects/finalizers.ts';
import { isReplicatedVolume, replicatedDataFinalizer } from '../../../../cluster/objects/kinds/replicated-class.ts';
import {
  isClaimBound,
  localDataFinalizer,
  localVolumeOf,
  storage,
  volumeProtection,
} from '../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../../cluster/objects/kinds/storage.ts';
import { rfc3339 } from '../../../../cluster/objects/values/time.ts';
import type { KubeObject } from '../../../../cluster/objects/types.ts';

const boundByController = { 'pv.kubernetes.io/bound-by-controller': 'yes' };

/** The updates that complete a binding; none if it is complete. */
export function bindingOps(volume: PersistentVolume, claim: PersistentVolumeClaim, nowWallMs: number): readonly Op[] {
  const nextVolume = boundVolume(volume, claim, nowWallMs),
    nextClaim = boundClaim(claim, volume);
  return [
    ...(sameContent(volume, nextVolume) ? [] : [updateOp(storage.volumes, volume, nextVolume)]),
    ...(sameContent(claim, nextClaim) ? [] : [updateOp(storage.claims, claim, nextClaim)]),
  ];
}

export function boundVolume(
  volume: PersistentVolume,
  claim: PersistentVolumeClaim,
  nowWallMs: number,
): PersistentVolume {
  const { name, namespace = '', uid, resourceVersion } = claim.metadata;
  const bound = withPhase(volume, 'Bound', nowWallMs);
  if (volume.spec.claimRef?.uid === uid) return bound;
  const claimRef = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', namespace, name, uid, resourceVersion };
  const next = { ...bound, spec: { ...volume.spec, claimRef } };
  return volume.spec.claimRef === undefined ? annotated(next, boundByController) : next;
}

export function boundClaim(claim: PersistentVolumeClaim, volume: PersistentVolume): PersistentVolumeClaim {
  const { accessModes = [], capacity = {}, volumeAttributesClassName: attributes } = volume.spec;
  // After binding, only a resizer changes these.
  const size = isClaimBound(claim)
    ? {}
    : { capacity, ...(attributes && { currentVolumeAttributesClassName: attributes }) };
  return {
    ...annotated(claim, {
      'pv.kubernetes.io/bind-completed': 'yes',
      ...(claim.spec.volumeName ? {} : boundByController),
    }),
    spec: { ...claim.spec, volumeName: volume.metadata.name },
    status: { ...claim.status, phase: 'Bound', accessModes, ...size },
  };
}

export function withProtection(volume: PersistentVolume): PersistentVolume {
  if (isDeleting(volume)) return volume;
  const next = withFinalizer(volume, volumeProtection);
  if (isReplicatedVolume(volume)) return withFinalizer(next, replicatedDataFinalizer);
  return localVolumeOf(volume) === null ? next : withFinalizer(next, localDataFinalizer);
}

type Phase = NonNullable<NonNullable<PersistentVolume['status']>['phase']>;

/** Returns the same object if it is already in that phase. */
export function withPhase(volume: PersistentVolume, phase: Phase, nowWallMs: number, message = ''): PersistentVolume {
  if (volume.status?.phase === phase) return volume;
  const status = { phase, lastPhaseTransitionTime: rfc3339(nowWallMs), ...(message === '' ? {} : { message }) };
  return { ...volume, status };
}

export function annotated<T extends KubeObject>(object: T, added: Readonly<Record<string, string>>): T {
  return { ...object, metadata: { ...object.metadata, annotations: { ...object.metadata.annotations, ...added } } };
}
