// Decides which pods a peer may run from its stored state, before a leader has confirmed that state.

import type { Pod } from '../../../cluster/objects/types.ts';
import type { ContainerFact } from '../../../cluster/ports.ts';

/**
 * A pod with no container left on the node may have finished, or been deleted, after the state was stored. Starting
 * it again is harmless for a replica, but would repeat a Job's work or duplicate a StatefulSet's identity.
 */
export function mayResume({ metadata, spec }: Pod, containers: readonly ContainerFact[]): boolean {
  if (containers.some(({ pod }) => pod.uid === metadata.uid)) return true;
  const hasIdentity = metadata.ownerReferences?.some(({ kind }) => kind === 'StatefulSet') ?? false;
  return (spec.restartPolicy ?? 'Always') === 'Always' && !hasIdentity;
}
