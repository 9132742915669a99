// Prepares a new claim that has got the class `local` by default for the leader's choice between that and `replicated`.

import { withAt } from '../../objects/fields.ts';
import { isReplicatedVolume, replicatedClassName } from '../../objects/kinds/replicated-class.ts';
import { classKey, classNameOf, isReservedFor, storage, volumeKey } from '../../objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim, StorageClass } from '../../objects/kinds/storage.ts';
import { supports } from '../../state/level.ts';
import { hasThreeVoters } from '../../state/nodes/servers.ts';
import { get, list } from '../../state/query.ts';
import type { State } from '../../state/state.ts';
import {
  areStockClasses,
  asReplicatedClaim,
  replicationAnnotation,
  takesAnyVolume,
} from '../../state/volumes/default-replication.ts';
import { deletedVolumeNamed } from '../../state/volumes/deleted-volumes.ts';

export function withReplicationOpen(state: State, claim: PersistentVolumeClaim): PersistentVolumeClaim {
  const classNamed = (name: string): StorageClass | null => get<StorageClass>(state, classKey(name));
  if (!areStockClasses(classNamed(classNameOf(claim)), classNamed(replicatedClassName))) return claim;
  const volume = volumeMeantFor(state, claim);
  if (volume !== null) {
    // A manifest without a class must be able to get its replicated volume back.
    const isReplicated = isReplicatedVolume(volume) && classNameOf(volume) === replicatedClassName;
    return isReplicated ? asReplicatedClaim(claim) : claim;
  }
  if (!takesAnyVolume(claim) || !supports(state, 'default-replication') || !hasThreeVoters(state)) return claim;
  return withAt(claim, 'metadata.annotations', { ...claim.metadata.annotations, [replicationAnnotation]: 'undecided' });
}

/** The volume that the claim names, even a deleted one, or that is reserved for it. */
function volumeMeantFor(state: State, claim: PersistentVolumeClaim): PersistentVolume | null {
  const name = claim.spec.volumeName;
  if (name) return get<PersistentVolume>(state, volumeKey(name)) ?? deletedVolumeNamed(state, name)?.volume ?? null;
  return list<PersistentVolume>(state, storage.volumes).find((volume) => isReservedFor(volume, claim)) ?? null;
}
