// How a pod's containers mount a volume, as far as that affects setting it up.

import type { Pod } from '../../../objects/types.ts';
import { mountTarget } from '../../../objects/volumes.ts';
import { containersOf } from '../../../objects/pod-containers.ts';

export function propagatesMounts(pod: Pod, volume: string): boolean {
  return containersOf(pod).flatMap(({ volumeMounts = [] }) => volumeMounts)
    .some(({ name, mountPropagation = 'None' }) => name === volume && mountPropagation !== 'None');
}

/** The paths inside the volume at which a container mounts another whole volume. */
export function nestedMountPoints(pod: Pod, volume: string): readonly string[] {
  return containersOf(pod).flatMap(({ volumeMounts = [] }) => {
    const whole = volumeMounts.filter(({ subPath, subPathExpr }) => !subPath && !subPathExpr);
    const targets = whole.map(({ mountPath }) => mountTarget(mountPath));
    return whole.filter(({ name }) => name === volume).flatMap(({ mountPath }) => {
      const prefix = `${mountTarget(mountPath)}/`;
      return targets.filter((target) => target.startsWith(prefix)).map((target) => target.slice(prefix.length));
    });
  });
}
