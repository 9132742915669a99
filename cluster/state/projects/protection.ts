// Finds out whether a project is protected, and which of its deleted volumes are kept.

import { objectKey } from '../../ids.ts';
import { volumeKeepingLimits } from '../../limits/kept-volumes.ts';
import { isDeleting } from '../../objects/finalizers.ts';
import { keepingOf } from '../../objects/kinds/kept-volumes.ts';
import type { KeptVolume } from '../../objects/kinds/kept-volumes.ts';
import { storage } from '../../objects/kinds/storage.ts';
import type { PersistentVolume } from '../../objects/kinds/storage.ts';
import { resources } from '../../objects/objects.ts';
import { choicesIn, choicesRecordName, protectorOf } from '../../objects/records/projects/protection.ts';
import type { Protector } from '../../objects/records/projects/protection.ts';
import { get, list } from '../query.ts';
import type { State } from '../state.ts';
import { namespaceNamed } from './previews.ts';
import { namespaceUidOf } from './project-runs.ts';

/** Who has protected a project. Null if the project isn't protected. */
export function protectorIn(state: State, namespace: string): Protector | null {
  const choices = choicesIn(get(state, objectKey(resources.configMaps, namespace, choicesRecordName)));
  return protectorOf(namespaceNamed(state, namespace), choices);
}

/** Whether the cluster itself enforces the protection. An administrator who deletes the namespace ends it. */
export function isProtectedByAdministrator(state: State, name: string): boolean {
  const namespace = namespaceNamed(state, name);
  if (namespace === null || isDeleting(namespace)) return false;
  return protectorOf(namespace) === 'administrator';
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
