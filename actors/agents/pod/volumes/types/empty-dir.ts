// emptyDir: scratch space on disk or in memory that lasts as long as the pod.

import { memoryBytes, quantityValue } from '../../../../../cluster/objects/quantity.ts';
import type { Pod } from '../../../../../cluster/objects/types.ts';
import { propagatesMounts } from './mounts.ts';
import type { VolumeType } from './volume-type.ts';

export const emptyDir: VolumeType<'emptyDir'> = ({ medium, sizeLimit = '0' }, { pod, volume, node }) => {
  const memory = medium === 'Memory';
  const sizeBytes = Math.min(quantityValue(sizeLimit) || Infinity, memoryLimit(pod), node.capacity.memoryBytes);
  return {
    source: { kind: 'empty', memory, shared: propagatesMounts(pod, volume.name), ...memory ? { sizeBytes } : {} },
    readOnly: false,
    appliesFsGroup: true,
  };
};

function memoryLimit({ spec }: Pod): number {
  return [...spec.initContainers ?? [], ...spec.containers]
    .reduce((sum, { resources }) => sum + (memoryBytes(resources?.limits) || Infinity), 0);
}
