// SingleNodeClaims: warns of a new ReadWriteMany claim whose volume is mounted on one node at a time.

import { isReplicatedVolume, replicatedProvisioner } from '../../objects/kinds/replicated-class.ts';
import {
  classKey,
  classNameOf,
  localProvisioner,
  localVolumeOf,
  storage,
  volumeKey,
} from '../../objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim, StorageClass } from '../../objects/kinds/storage.ts';
import { get } from '../../state/query.ts';
import type { State } from '../../state/state.ts';
import type { Admission } from '../policy/attributes.ts';

export function warnOfSingleNodeClaim({ writing: { route, state }, object, old, warnings }: Admission): null {
  if (route.resourceName !== storage.claims || object === null || old !== null) return null;
  const claim = object as PersistentVolumeClaim;
  if (claim.spec.accessModes?.includes('ReadWriteMany') && bindsToOneNode(state, claim)) {
    warnings.push(
      `claim "${claim.metadata.name}" asks for ReadWriteMany, but its volume is mounted on one node at a time, so all its ` +
        'pods will run there; to share files between nodes, use NFS or a CSI driver that offers ReadWriteMany',
    );
  }
  return null;
}

function bindsToOneNode(state: State, claim: PersistentVolumeClaim): boolean {
  const { volumeName } = claim.spec;
  const volume = volumeName ? get<PersistentVolume>(state, volumeKey(volumeName)) : null;
  if (volume !== null) return localVolumeOf(volume) !== null || isReplicatedVolume(volume) || 'local' in volume.spec;
  const provisioner = get<StorageClass>(state, classKey(classNameOf(claim)))?.provisioner;
  return provisioner === localProvisioner || provisioner === replicatedProvisioner;
}
