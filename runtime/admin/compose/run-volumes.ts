// Decides which of a service's volumes the pod of `shoal compose run` mounts. As in Compose, the pod shares the
// service's named volumes, but not its unnamed (anonymous) volumes.

import { at, listAt, textAt } from '../../../cluster/objects/fields.ts';
import type { ObjectInput } from '../../../sdk/client.ts';
import { sourceAnnotation } from '../deploy/translate/context.ts';
import { containerIn, volumesPath } from '../deploy/translate/deployed.ts';
import type { ComposeService } from '../deploy/translate/project.ts';
import { unnamedTargetsOf } from '../deploy/translate/volumes.ts';

export interface RunVolumes {
  readonly volumes: readonly unknown[];
  readonly volumeMounts: readonly unknown[];
}

export interface VolumeFacts {
  /** The service's definition, or undefined if the command runs without the compose file. */
  readonly service: ComposeService | undefined;
  /** The project's existing claims, plus those that are about to be created. */
  readonly claims: readonly ObjectInput[];
  /** Whether an init container copies the image's files into new volumes. */
  readonly isSeeded: boolean;
}

export function runVolumesOf(workload: unknown, { service, claims, isSeeded }: VolumeFacts): RunVolumes {
  const unnamedClaims = claims.filter(isUnnamedClaim).map(({ metadata }) => metadata.name);
  const volumes = listAt(workload, volumesPath).flatMap((volume) => {
    if (!unnamedClaims.includes(textAt(volume, 'persistentVolumeClaim.claimName'))) return [volume];
    return isSeeded ? [{ name: textAt(volume, 'name'), emptyDir: {} }] : [];
  });
  // Drop the mounts that the compose file lists as unnamed volumes, but keep their claims in `volumes`. Such a claim
  // may come from a named volume in an earlier version of the file, and may still be mounted at another path.
  const unnamedTargets = unnamedTargetsOf(service, workload);
  const volumeMounts = listAt(containerIn(workload), 'volumeMounts').filter((mount) => {
    const volume = volumes.find((each) => textAt(each, 'name') === textAt(mount, 'name'));
    if (volume === undefined) return false;
    const isClaim = at(volume, 'persistentVolumeClaim') !== undefined;
    return !isClaim || !unnamedTargets.includes(textAt(mount, 'mountPath'));
  });
  return { volumes, volumeMounts };
}

export const isUnnamedClaim = ({ metadata }: ObjectInput): boolean =>
  metadata.annotations?.[sourceAnnotation]?.startsWith('anonymous:') === true;
