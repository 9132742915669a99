// Refuses the sizes of replicated volumes for which the nodes have no room.

import { textAt } from '../../../../cluster/objects/fields.ts';
import { copySize, replicatedClassName } from '../../../../cluster/objects/kinds/replicated-class.ts';
import { bytesText } from '../../../../cluster/objects/values/amounts.ts';
import { findIn } from '../live/installed.ts';
import { isShort } from '../situation.ts';
import type { Situation } from '../situation.ts';

export function oversizedClaims({ plan, installed, sizeLimits }: Situation): string[] {
  return plan.claims.flatMap((claim) => {
    const { name } = claim.metadata;
    const existing = findIn(installed, claim);
    const isBound = textAt(existing, 'spec.volumeName') !== '';
    if (textAt(claim, 'spec.storageClassName') !== replicatedClassName || (isBound && !isShort(claim, existing)))
      return [];
    const limit = isBound ? new Map(Object.entries(sizeLimits?.ofClaims ?? {})).get(name) : sizeLimits?.ofNew;
    const size = textAt(claim, 'spec.resources.requests.storage');
    if (limit === undefined || copySize(size) <= limit.bytes) return [];
    return (
      `volumes.${name}: there is no room for ${size}, because node ${limit.node} has ${bytesText(limit.freeBytes)} ` +
      `free for copies. Set x-shoal.size below ${bytesText(limit.bytes)}, or make room.`
    );
  });
}
