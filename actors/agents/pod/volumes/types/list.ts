// The volume types, by their field in a pod's volume.

import type { VolumeSources } from '../../../../../cluster/objects/volumes.ts';
import { ephemeral, persistentVolumeClaim } from './claim.ts';
import { configMap } from './config-map.ts';
import { downwardAPI } from './downward-api.ts';
import { emptyDir } from './empty-dir.ts';
import { hostPath } from './host-path.ts';
import { nfs } from './nfs.ts';
import { projected } from './projected.ts';
import { secret } from './secret.ts';
import type { Unavailable, VolumeContext, VolumePlan, VolumeType } from './volume-type.ts';

const volumeTypes: { readonly [Name in keyof VolumeSources]: VolumeType<Name> } = {
  configMap,
  downwardAPI,
  emptyDir,
  ephemeral,
  hostPath,
  nfs,
  persistentVolumeClaim,
  projected,
  secret,
};

export function planVolume(context: VolumeContext): VolumePlan | Unavailable {
  for (const name of Object.keys(volumeTypes) as (keyof VolumeSources)[]) {
    const spec = context.volume[name];
    if (spec !== undefined) return (volumeTypes[name] as VolumeType<typeof name>)(spec, context);
  }
  return { error: 'this node does not support the type of the volume; upgrade its peer' };
}
