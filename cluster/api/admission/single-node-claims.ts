// SingleNodeClaims: warns of a new ReadWriteMany claim whose volume will be a directory on one node.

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
      `claim "${claim.metadata.name}" asks for ReadWriteMany, but its volume is a directory on one node, so all its ` +
        'pods will run there; to share files between nodes, use NFS or a CSI driver that offers ReadWriteMany',
    );
  }
  return null;
}

function bindsToOneNode(state: State, claim: PersistentVolumeClaim): boolean {
  const { volumeName } = claim.spec;
  const volume = volumeName ? get<PersistentVolume>(state, volumeKey(volumeName)) : null;
  if (volume !== null) return localVolumeOf(volume) !== null || 'local' in volume.spec;
  return get<StorageClass>(state, classKey(classNameOf(claim)))?.provisioner === localProvisioner;
}
