// Decides which pods a peer may run from its stored state, before a leader has confirmed that state.

import type { Pod } from '../../../cluster/objects/types.ts';
import type { ContainerFact, SandboxFact } from '../../../cluster/ports.ts';

/**
 * A pod with nothing left on the node may have been deleted, and reported as stopped, after the state was stored.
 * One with only a sandbox left may have finished.
 * Starting that again is harmless for a replica, but would repeat a Job's work or duplicate a StatefulSet's identity.
 */
export function mayResume(
  { metadata, spec }: Pod,
  sandboxes: readonly SandboxFact[],
  containers: readonly ContainerFact[],
): boolean {
  if (containers.some(({ pod }) => pod.uid === metadata.uid)) return true;
  if (!sandboxes.some(({ pod }) => pod.uid === metadata.uid)) return false;
  const hasIdentity = metadata.ownerReferences?.some(({ kind }) => kind === 'StatefulSet') ?? false;
  return (
    spec.containers.every(({ restartPolicy = spec.restartPolicy ?? 'Always' }) => restartPolicy === 'Always') &&
    !hasIdentity
  );
}
