// The downward API's `resourceFieldRef`: a container's request or limit as a number.

import type { ResourceFieldRef } from '../../../cluster/objects/lifecycle-types.ts';
import { quantityMilli, quantityValue } from '../../../cluster/objects/quantity.ts';
import type { Container } from '../../../cluster/objects/types.ts';
import type { NodeCapacity } from '../../services.ts';

/** In units of the divisor, rounded up. A container without a limit may use all that the node can allocate. */
export function resourceValue(ref: ResourceFieldRef, container: Container, allocatable: NodeCapacity): string {
  const isLimit = ref.resource.startsWith('limits.');
  const name = ref.resource.slice(ref.resource.indexOf('.') + 1);
  const parse = name === 'cpu' ? quantityMilli : quantityValue;
  const list = isLimit ? container.resources?.limits : container.resources?.requests;
  const amount = parse(String(list?.[name] ?? 0)) || (isLimit ? nodeAmount(name, allocatable) : 0);
  const divisor = parse(String(ref.divisor ?? 0)) || (name === 'cpu' ? 1000 : 1);
  return String(Math.ceil(amount / divisor));
}

function nodeAmount(name: string, allocatable: NodeCapacity): number {
  switch (name) {
    case 'cpu': return allocatable.cpuMilli;
    case 'memory': return allocatable.memoryBytes;
    case 'ephemeral-storage': return allocatable.ephemeralStorageBytes ?? 0;
    default: return 0;
  }
}
