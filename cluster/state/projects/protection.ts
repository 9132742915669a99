// Finds out whether a project is protected, and which of its deleted volumes are kept.

import { volumeKeepingLimits } from '../../limits/kept-volumes.ts';
import { isDeleting } from '../../objects/finalizers.ts';
import { keepingOf } from '../../objects/kinds/kept-volumes.ts';
import type { KeptVolume } from '../../objects/kinds/kept-volumes.ts';
import { storage } from '../../objects/kinds/storage.ts';
import type { PersistentVolume } from '../../objects/kinds/storage.ts';
import { isDisposablePreview } from '../../objects/records/projects/protection.ts';
import { list } from '../query.ts';
import type { State } from '../state.ts';
import { namespaceNamed } from './previews.ts';
import { namespaceUidOf } from './project-runs.ts';

/** An administrator who deletes the namespace ends the protection. */
export function isProtected(state: State, name: string): boolean {
  const namespace = namespaceNamed(state, name);
  return namespace !== null && !isDeleting(namespace) && !isDisposablePreview(namespace);
}

export function keptVolumesIn(state: State, namespace: string): KeptVolume[] {
  const uid = namespaceUidOf(state, namespace);
  return list<PersistentVolume>(state, storage.volumes).flatMap((volume) => {
    const { accessModes, storageClassName, volumeMode, capacity, claimRef } = volume.spec;
    const keeping = claimRef?.namespace === namespace ? keepingOf(volume) : null;
    if (keeping === null || keeping.namespaceUid !== uid) return [];
    const volumeName = volume.metadata.name;
    return {
      at: keeping.at ?? volume.status?.lastPhaseTransitionTime ?? '',
      hoursLeft: volumeKeepingLimits.hours - keeping.hours,
      claim: {
        metadata: { ...keeping.metadata, name: claimRef?.name ?? '' },
        spec: { accessModes, storageClassName, volumeMode, volumeName, resources: { requests: capacity } },
      },
    };
  });
}
