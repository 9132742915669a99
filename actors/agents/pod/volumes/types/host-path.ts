// hostPath: a file or directory of the node. Its ownership is left alone.

import type { VolumeSources } from '../../../../../cluster/objects/volumes.ts';
import type { VolumePlan } from './volume-type.ts';

export function hostPath({ path, type = '' }: VolumeSources['hostPath']): VolumePlan {
  return { source: { kind: 'host', path, type }, readOnly: false, appliesFsGroup: false };
}
