// nfs: an export that the node mounts for the pod. Only a PersistentVolume can give it mount options.

import type { VolumeSources } from '../../../../../cluster/objects/volumes.ts';
import type { VolumePlan } from './volume-type.ts';

export function nfs(spec: VolumeSources['nfs'] & { readonly mountOptions?: readonly string[] }): VolumePlan {
  const { server, path, readOnly = false, mountOptions = [] } = spec;
  const options = readOnly ? [...mountOptions, 'ro'] : mountOptions;
  return { source: { kind: 'nfs', server, path, options }, readOnly, appliesFsGroup: false };
}
