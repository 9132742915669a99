// Names that have left this module.

import { containersOf } from '../../../../../../../cluster/objects/kinds/pod-containers.ts';
import type { Pod } from '../../../../../../../cluster/objects/types.ts';
import { mountTarget } from '../../../../../../../cluster/objects/volumes.ts';

/** The paths inside the volume at which a container mounts another whole volume. */
export function nestedMountPoints(pod: Pod, volume: string): readonly string[] {
  return containersOf(pod).flatMap(({ volumeMounts = [] }) => {
    const whole = volumeMounts.filter(({ subPath, subPathExpr }) => !subPath && !subPathExpr);
    const targets = whole.map(({ mountPath }) => mountTarget(mountPath));
    return whole
      .filter(({ name }) => name === volume)
      .flatMap(({ mountPath }) => {
        const prefix = `${mountTarget(mountPath)}/`;
        return targets.filter((target) => target.startsWith(prefix)).map((target) => target.slice(prefix.length));
      });
  });
}
