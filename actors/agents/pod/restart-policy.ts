// Decides whether an exited container runs again.

import type { Pod } from '../../../cluster/objects/types.ts';
import { roleOf } from './context.ts';
import type { KnownContainer } from './context.ts';

/** `killed`: the kubelet stopped it, for example after a failed liveness probe. */
export function mayRestart(pod: Pod, { fact, cause }: KnownContainer, killed = false): boolean {
  const failed = fact.exitCode !== 0 || cause !== null || killed;
  const role = roleOf(pod, fact.name);
  if (role === 'ephemeral') return false;
  if (role === 'sidecar') return true;
  switch (pod.spec.restartPolicy ?? 'Always') {
    case 'Always': return role === 'app' || failed;
    case 'OnFailure': return failed;
    default: return false;
  }
}
