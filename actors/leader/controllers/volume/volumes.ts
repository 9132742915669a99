// The life of a PersistentVolume outside its binding: Available, Released, reclaimed and deleted.
// Data is deleted only by the node that holds it, and only once the volume is Released under the Delete policy.
// Usually it is kept for a while even then (see deleted/).

import { deletion, withoutFinalizer } from '../../../../cluster/api/verbs/deletion.ts';
import { objectKey, splitKey } from '../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../cluster/ids.ts';
import type { Change } from '../../../../cluster/objects/commands.ts';
import { withoutAt } from '../../../../cluster/objects/fields.ts';
import { isDeleting } from '../../../../cluster/objects/finalizers.ts';
import { resources, updateOp } from '../../../../cluster/objects/objects.ts';
import {
  awaitsCopyDeletion,
  isReplicatedVolume,
  replicatedDataFinalizer,
} from '../../../../cluster/objects/kinds/replicated-class.ts';
import {
  awaitsDataDeletion,
  claimKey,
  localDataFinalizer,
  localVolumeOf,
  storage,
  volumeKey,
  volumeProtection,
} from '../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../../cluster/objects/kinds/storage.ts';
import { get, list } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { nothing } from '../controller.ts';
import type { ControllerDefinition, Note, ReconcileContext, Reconciliation } from '../controller.ts';
import { keysOfAll, warningOf, writeOne } from '../steps.ts';
import { withPhase, withProtection } from './binding.ts';
import { keepingOps } from './deleted/release.ts';
import { provisionedByAnnotation } from '../../../../cluster/objects/kinds/local-data.ts';

export const persistentVolumeController: ControllerDefinition = {
  name: 'volumes',
  component: 'persistentvolume-controller',
  keysOf: affectedVolumes,
  allKeys: (state) => keysOfAll(state, storage.volumes),
  reconcile,
};

function affectedVolumes(state: State, { type, key, object }: Change): readonly string[] {
  const { resource, name } = splitKey(key);
  const keysWhere = (matches: (volume: PersistentVolume) => boolean): string[] =>
    list<PersistentVolume>(state, storage.volumes)
      .filter(matches)
      .map(({ metadata }) => volumeKey(metadata.name));
  if (resource === storage.volumes) return [key];
  if (resource === storage.claims) {
    const { metadata, spec } = object as PersistentVolumeClaim;
    return keysWhere((each) => each.spec.claimRef?.uid === metadata.uid || each.metadata.name === spec.volumeName);
  }
  if (resource !== resources.nodes || type !== 'DELETED') return [];
  return keysWhere((volume) => localVolumeOf(volume)?.node === name);
}

const update = (volume: PersistentVolume, next: PersistentVolume, ...notes: readonly Note[]): Reconciliation =>
  writeOne(next === volume ? null : updateOp(storage.volumes, volume, next), ...notes);

function reconcile(state: State, key: string, context: ReconcileContext): Reconciliation {
  const volume = get<PersistentVolume>(state, key as ObjectKey);
  if (volume === null) return nothing;
  const keeping = keepingOps(state, volume, context);
  if (keeping.length > 0) return { steps: [{ ops: keeping }] };
  const { namespace, name = '', uid = '' } = volume.spec.claimRef ?? {};
  if (uid === '') {
    if (isDeleting(volume)) return removeFinalizers(volume);
    return update(volume, withPhase(withProtection(volume), 'Available', context.nowWallMs));
  }
  const claim = get<PersistentVolumeClaim>(state, claimKey(namespace, name));
  if (claim?.metadata.uid !== uid) return reclaim(state, volume, context);

  if (claim.spec.volumeName === volume.metadata.name) return update(volume, withProtection(volume));
  if (isDeleting(volume)) return removeFinalizers(volume);
  if (!claim.spec.volumeName) return update(volume, withPhase(volume, 'Available', context.nowWallMs));
  // The claim was bound elsewhere, so it never used this volume. The reservation stays for a later claim of its name.
  return update(volume, withoutAt(volume, 'spec.claimRef.uid'));
}

const removeFinalizers = (volume: PersistentVolume): Reconciliation =>
  writeOne(
    withoutFinalizer(storage.volumes, volume, localDataFinalizer) ??
      withoutFinalizer(storage.volumes, volume, replicatedDataFinalizer) ??
      withoutFinalizer(storage.volumes, volume, volumeProtection),
  );

function reclaim(state: State, volume: PersistentVolume, { nowWallMs }: ReconcileContext): Reconciliation {
  const failure = reclaimFailure(volume);
  const next = withPhase(volume, failure === null ? 'Released' : 'Failed', nowWallMs, failure?.message);
  if (next !== volume) return update(volume, next, ...(failure === null ? [] : [failure]));

  if (awaitsCopyDeletion(volume)) return nothing;
  const local = localVolumeOf(volume);
  if (local !== null && awaitsDataDeletion(volume)) {
    if (get(state, objectKey(resources.nodes, '', local.node)) !== null) return nothing;
    const message = `node ${local.node} has left the cluster; delete the directory ${local.handle} from its disk`;
    const note = warningOf(volume, 'VolumeFailedDelete', message);
    return writeOne(withoutFinalizer(storage.volumes, volume, localDataFinalizer), note);
  }
  if (isDeleting(volume)) return removeFinalizers(volume);
  // An external provisioner deletes its own volumes.
  const isErased =
    (local !== null || isReplicatedVolume(volume)) && volume.spec.persistentVolumeReclaimPolicy === 'Delete';
  return isErased ? writeOne(deletion(storage.volumes, volume, { nowWallMs })) : nothing;
}

function reclaimFailure(volume: PersistentVolume): Note | null {
  const policy = volume.spec.persistentVolumeReclaimPolicy;
  const advice = 'remove its data yourself, then delete the volume or clear its spec.claimRef';
  if (policy === 'Recycle') return warningOf(volume, 'VolumeFailedRecycle', `Recycle is not supported; ${advice}`);
  const hasProvisioner =
    localVolumeOf(volume) !== null ||
    isReplicatedVolume(volume) ||
    volume.metadata.annotations?.[provisionedByAnnotation] !== undefined;
  if (policy !== 'Delete' || hasProvisioner) return null;
  return warningOf(volume, 'VolumeFailedDelete', `no provisioner can delete this volume; ${advice}`);
}
