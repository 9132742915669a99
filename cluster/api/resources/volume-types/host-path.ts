// hostPath: a file or directory of the node. Its ownership is left alone.

import { pathSegments } from '../../../objects/volumes.ts';
import type { VolumeSources } from '../../../objects/volumes.ts';
import { invalid, notSupported, required } from '../shared/validate.ts';
import type { VolumePlan, VolumeType } from './volume-type.ts';

const hostPathTypes = [
  '',
  'BlockDevice',
  'CharDevice',
  'Directory',
  'DirectoryOrCreate',
  'File',
  'FileOrCreate',
  'Socket',
];

export const hostPath: VolumeType<VolumeSources['hostPath']> = {
  defaults: (source) => ({ ...source, type: source.type ?? '' }),
  validate(errors, { path: onHost = '', type = '' }, path) {
    if (onHost === '') required(errors, `${path}.path`);
    if (pathSegments(onHost).includes('..')) invalid(errors, `${path}.path`, onHost, "must not contain '..'");
    if (!hostPathTypes.includes(type)) notSupported(errors, `${path}.type`, type, hostPathTypes);
  },
  plan: planHostPath,
};

export function planHostPath({ path, type = '' }: VolumeSources['hostPath']): VolumePlan {
  return { source: { kind: 'host', path, type }, readOnly: false, appliesFsGroup: false };
}
