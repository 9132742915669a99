// The downward API's `resourceFieldRef`: a container's request or limit as a number.

import type { ResourceFieldRef } from '../lifecycle-types.ts';
import { quantityMilli, quantityValue } from '../quantity.ts';
import type { Container } from '../types.ts';

export interface Allocatable {
  readonly cpuMilli: number;
  readonly memoryBytes: number;
  readonly ephemeralStorageBytes?: number | undefined;
}

/** In units of the divisor, rounded up. A container without a limit may use all that the node can allocate. */
export function resourceValue(ref: ResourceFieldRef, container: Container, allocatable: Allocatable): string {
  const isLimit = ref.resource.startsWith('limits.');
  const name = ref.resource.slice(ref.resource.indexOf('.') + 1);
  const parse = name === 'cpu' ? quantityMilli : quantityValue;
  const list = isLimit ? container.resources?.limits : container.resources?.requests;
  const amount = parse(String(list?.[name] ?? 0)) || (isLimit ? nodeAmount(name, allocatable) : 0);
  const divisor = parse(String(ref.divisor ?? 0)) || (name === 'cpu' ? 1000 : 1);
  return String(Math.ceil(amount / divisor));
}

function nodeAmount(name: string, allocatable: Allocatable): number {
  switch (name) {
    case 'cpu':
      return allocatable.cpuMilli;
    case 'memory':
      return allocatable.memoryBytes;
    case 'ephemeral-storage':
      return allocatable.ephemeralStorageBytes ?? 0;
    default:
      return 0;
  }
}
