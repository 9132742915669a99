// How a pod's containers mount a volume, as far as that affects setting it up.

import type { Pod } from '../../../objects/types.ts';
import { containersOf } from '../../../objects/pod-containers.ts';

export function propagatesMounts(pod: Pod, volume: string): boolean {
  return containersOf(pod).flatMap(({ volumeMounts = [] }) => volumeMounts)
    .some(({ name, mountPropagation = 'None' }) => name === volume && mountPropagation !== 'None');
}
