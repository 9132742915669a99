// Some users make objects that never settle, and delete them after the faults. A run goes on until they have.

import { resources } from '../../../../cluster/objects/objects.ts';
import { firstFinding } from './audit.ts';
import type { Audit } from './audit.ts';
import { isDeleting, nameOf } from '../facts/objects.ts';

/** On a user's namespaces and nodes: `kept` or `scratch`. */
export const lifetimeLabel = 'sim.shoal.dev/lifetime';

export function auditScratchObjects(): Audit {
  return {
    unsettled: (view) =>
      firstFinding('converges', [...view.list(resources.namespaces), ...view.list(resources.nodes)], (object) =>
        object.metadata.labels?.[lifetimeLabel] === 'scratch' && !isDeleting(object)
          ? `${object.kind} ${nameOf(object)} should have been deleted by now`
          : null,
      ),
  };
}
