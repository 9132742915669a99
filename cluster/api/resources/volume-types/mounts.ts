// How a pod's containers mount a volume, as far as that affects setting it up.

import type { Pod } from '../../../objects/types.ts';
import { containersOf } from '../../../objects/kinds/pod-containers.ts';

export function propagatesMounts(pod: Pod, volume: string): boolean {
  return containersOf(pod)
    .flatMap(({ volumeMounts = [] }) => volumeMounts)
    .some(({ name, mountPropagation = 'None' }) => name === volume && mountPropagation !== 'None');
}

/** Why a container can't use the volume in the way that it asks for, or null. */
export function modeMismatch(pod: Pod, volume: string, isBlock: boolean): string | null {
  const field = isBlock ? 'volumeMounts' : 'volumeDevices';
  const isMisused = containersOf(pod).some((container) => container[field]?.some(({ name }) => name === volume));
  return isMisused
    ? `volume ${volume} has volumeMode ${isBlock ? 'Block' : 'Filesystem'}, but is specified in ${field}`
    : null;
}
