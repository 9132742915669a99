// Keeps the volume of a deleted claim for a day if the claim asked for that or its project is protected,
// and gives it to a claim that wants it back.

import { splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import { volumeKeepingLimits } from '../../../../cluster/limits/kept-volumes.ts';
import type { Change, Op } from '../../../../cluster/objects/commands.ts';
import { withAt } from '../../../../cluster/objects/fields.ts';
import { isDeleting } from '../../../../cluster/objects/finalizers.ts';
import {
  keepingOf,
  keepVolumeAnnotation,
  keptAnnotation,
  keptAtAnnotation,
  lastingMetadataOf,
} from '../../../../cluster/objects/kinds/kept-volumes.ts';
import type { Keeping } from '../../../../cluster/objects/kinds/kept-volumes.ts';
import { claimKey, storage, volumeKey } from '../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../../cluster/objects/kinds/storage.ts';
import { updateOp } from '../../../../cluster/objects/objects.ts';
import { isOfProject } from '../../../../cluster/objects/records/projects/project-runs.ts';
import { namespaceUidOf } from '../../../../cluster/state/projects/project-runs.ts';
import { isProtected } from '../../../../cluster/state/projects/protection.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition, Reconciliation } from '../controller.ts';
import { writeOne } from '../steps.ts';
import { annotated } from './binding.ts';
import { createStepTimers } from '../../../../cluster/stopwatches.ts';

const hourMs = 3_600_000;
const policyPath = 'spec.persistentVolumeReclaimPolicy';

/** The write that must come before a deleted claim goes. Null if it needs none. */
export function keepVolumeOp(state: State, claim: PersistentVolumeClaim): Op | null {
  const { annotations, namespace = '', uid, deletionTimestamp } = claim.metadata;
  const isGuarded = isOfProject(claim) && isProtected(state, namespace);
  if (annotations?.[keepVolumeAnnotation] !== 'true' && !isGuarded) return null;
  const volume = get<PersistentVolume>(state, volumeKey(claim.spec.volumeName ?? ''));
  if (volume === null || volume.spec.claimRef?.uid !== uid || keepingOf(volume) !== null) return null;
  const policy = volume.spec.persistentVolumeReclaimPolicy ?? 'Retain';
  const keeping = {
    namespaceUid: namespaceUidOf(state, namespace) ?? '',
    policy,
    hours: 0,
    at: annotations?.[keptAtAnnotation] ?? deletionTimestamp,
    metadata: lastingMetadataOf(claim),
  };
  return updateOp(storage.volumes, volume, withAt(withKeeping(volume, keeping), policyPath, 'Retain'));
}

/** Hours are counted by the monotonic clock, so a wall clock that jumps deletes nothing. */
export function createKeptVolumesController({ nowMs }: { nowMs(): number }): ControllerDefinition {
  const timers = createStepTimers(nowMs);

  function reconcile(state: State, key: string): Reconciliation {
    const volume = get<PersistentVolume>(state, key as ObjectKey);
    const keeping = volume && keepingOf(volume);
    if (volume === null || keeping === null) {
      timers.forget(key);
      return nothing;
    }
    const write = (next: PersistentVolume): Reconciliation => writeOne(updateOp(storage.volumes, volume, next));
    const ended = endOf(state, volume, keeping);
    if (ended !== null) return write(ended);
    const leftMs = hourMs - timers.elapsedMs(key, keeping.hours);
    return leftMs > 0
      ? { steps: [], requeueAfterMs: leftMs }
      : write(withKeeping(volume, { ...keeping, hours: keeping.hours + 1 }));
  }

  return {
    name: 'kept-volumes',
    component: 'persistentvolume-controller',
    keysOf: affectedVolumes,
    allKeys: (state) => keptVolumes(state).map(keyOfVolume),
    startsIdle: (state) => keptVolumes(state).length === 0,
    reconcile,
    forget: timers.forget,
  };
}

const keyOfVolume = ({ metadata }: PersistentVolume): string => volumeKey(metadata.name);
const isKept = ({ metadata }: PersistentVolume): boolean => metadata.annotations?.[keptAnnotation] !== undefined;
const keptVolumes = (state: State): PersistentVolume[] => list<PersistentVolume>(state, storage.volumes).filter(isKept);

const keptBeside = (state: State, { spec }: PersistentVolume): PersistentVolume[] =>
  keptVolumes(state).filter((each) => each.spec.claimRef?.namespace === spec.claimRef?.namespace);

function affectedVolumes(state: State, { key, object, previous }: Change): readonly string[] {
  const { resource } = splitKey(key);
  if (resource === storage.claims) {
    const volume = get<PersistentVolume>(state, volumeKey((object as PersistentVolumeClaim).spec.volumeName ?? ''));
    return volume !== null && isKept(volume) ? [keyOfVolume(volume)] : [];
  }
  if (resource !== storage.volumes) return [];
  const volume = object as PersistentVolume;
  if (!isKept(volume) && !isKept((previous ?? object) as PersistentVolume)) return [];
  return [key, ...keptBeside(state, volume).map(keyOfVolume)];
}

/** The volume as it is to be once it is no longer kept. Null while it is. */
function endOf(state: State, volume: PersistentVolume, keeping: Keeping): PersistentVolume | null {
  const { [keptAnnotation]: _, ...annotations } = volume.metadata.annotations ?? {};
  const unmarked = { ...volume, metadata: { ...volume.metadata, annotations } };
  const { namespace = '', name = '', uid = '' } = volume.spec.claimRef ?? {};
  const claim = get<PersistentVolumeClaim>(state, claimKey(namespace, name));
  // An administrator has put it to another use.
  if (uid === '' || (claim?.metadata.uid === uid && !isDeleting(claim))) return unmarked;
  if (claim?.metadata.uid === uid) return null;
  const asBefore = withAt(unmarked, policyPath, keeping.policy);
  const isWantedBack =
    claim?.spec.volumeName === volume.metadata.name &&
    !isDeleting(claim) &&
    namespaceUidOf(state, namespace) === keeping.namespaceUid;
  if (isWantedBack) return withAt(asBefore, 'spec.claimRef.uid', claim.metadata.uid);
  return keeping.hours >= volumeKeepingLimits.hours || isCrowdedOut(state, volume) ? asBefore : null;
}

function isCrowdedOut(state: State, volume: PersistentVolume): boolean {
  // One that isn't released yet is the newest.
  const releasedAt = ({ status }: PersistentVolume): string =>
    (status?.phase === 'Released' && status.lastPhaseTransitionTime) || '~';
  const rankOf = (each: PersistentVolume): string => `${releasedAt(each)} ${each.metadata.name}`;
  const newer = keptBeside(state, volume).filter((each) => rankOf(each) > rankOf(volume));
  return newer.length >= volumeKeepingLimits.perNamespaceMax;
}

const withKeeping = (volume: PersistentVolume, keeping: Keeping): PersistentVolume =>
  annotated(volume, { [keptAnnotation]: JSON.stringify(keeping) });
