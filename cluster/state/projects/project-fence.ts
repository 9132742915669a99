// Checks a write's fence against its project's Lease (protocol/project-fence.ts).

import type { ProjectFence, Refusal } from '../../objects/commands.ts';
import { at } from '../../objects/fields.ts';
import { lockKey } from '../../protocol/project-fence.ts';
import type { Contents } from '../state.ts';

/** Refuses a write whose author no longer holds the project's lock. Null while the fence is current. */
export function fenceRefusal({ objects }: Contents, { namespace, holder, transitions }: ProjectFence): Refusal | null {
  const lease = objects.get(lockKey(namespace));
  if (at(lease, 'spec.holderIdentity') === holder && at(lease, 'spec.leaseTransitions') === transitions) return null;
  return { reason: 'Fenced', message: `the command has given up this write, or lost the lock of ${namespace}` };
}
