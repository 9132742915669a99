// nfs: an export that the node mounts for the pod. Only a PersistentVolume can give it mount options.

import { invalid, required } from '../shared/validate.ts';
import type { VolumePlan, VolumeType } from './volume-type.ts';

interface NfsSource {
  readonly server: string;
  readonly path: string;
  readonly readOnly?: boolean;
}

export const nfs: VolumeType<NfsSource> = {
  validate(errors, { server, path: exported = '' }, path) {
    if (!server) required(errors, `${path}.server`);
    if (exported === '') required(errors, `${path}.path`);
    if (!exported.startsWith('/')) invalid(errors, `${path}.path`, exported, 'must be an absolute path');
  },
  plan: planNfs,
};

export function planNfs(spec: NfsSource & { readonly mountOptions?: readonly string[] }): VolumePlan {
  const { server, path, readOnly = false, mountOptions = [] } = spec;
  const options = readOnly ? [...mountOptions, 'ro'] : mountOptions;
  return { source: { kind: 'nfs', server, path, options }, readOnly, appliesFsGroup: false };
}
