// A local volume is a folder, which has no size of its own. In a namespace that asks for it, no pod may write to one that
// holds more than its claim requests.

import { objectKey } from '../../ids.ts';
import { at, listAt, textAt } from '../../objects/fields.ts';
import { shoalKey } from '../../objects/keys.ts';
import { usedBytesAnnotation } from '../../objects/kinds/local-data.ts';
import { claimKey, volumeKey } from '../../objects/kinds/storage.ts';
import { resources } from '../../objects/objects.ts';
import { quantityValue } from '../../objects/quantity.ts';
import type { Pod } from '../../objects/types.ts';
import { mebibytes } from '../../objects/values/amounts.ts';
import { get } from '../query.ts';
import type { State } from '../state.ts';

export const enforceSizesLabel = shoalKey('enforce-sizes');

export const enforcesSizes = (state: State, namespace = ''): boolean =>
  namespace !== '' &&
  get(state, objectKey(resources.namespaces, '', namespace))?.metadata.labels?.[enforceSizesLabel] === 'true';

/** Why the pod must not run, or null. */
export function overflowOf(state: State, namespace: string, pod: Pod): string | null {
  if (!enforcesSizes(state, namespace)) return null;
  for (const name of writtenClaimsOf(pod)) {
    const claim = get(state, claimKey(namespace, name));
    const size = textAt(claim, 'spec.resources.requests.storage');
    const volume = claim && get(state, volumeKey(textAt(claim, 'spec.volumeName')));
    const usedBytes = Number(volume?.metadata.annotations?.[usedBytesAnnotation]);
    if (usedBytes > (quantityValue(size) ?? Infinity))
      return `the volume ${name} holds ${mebibytes(usedBytes)}, more than its size of ${size}; raise that, or delete the volume`;
  }
  return null;
}

export function writtenClaimsOf(pod: Pod): string[] {
  return writtenVolumesOf(pod).flatMap((volume) => {
    if (at(volume, 'ephemeral') !== undefined) return `${pod.metadata.name}-${textAt(volume, 'name')}`;
    return textAt(volume, 'persistentVolumeClaim.claimName') || [];
  });
}

/** The entries of `spec.volumes` that a container mounts for writing. */
export function writtenVolumesOf({ spec }: Pod): unknown[] {
  const written = ['containers', 'initContainers', 'ephemeralContainers']
    .flatMap((key) => listAt(spec, key))
    .flatMap((container) => listAt(container, 'volumeMounts'))
    .filter((mount) => at(mount, 'readOnly') !== true)
    .map((mount) => textAt(mount, 'name'));
  return listAt(spec, 'volumes').filter((volume) => written.includes(textAt(volume, 'name')));
}
