// Lets one command at a time change a project. The lock is a Lease in the project's namespace.

import type { KubeObject } from '../../../../cluster/objects/types.ts';
import { ahead } from '../../../client/at-once.ts';
import { sendFenced } from '../../../client/fence.ts';
import type { FenceHolder } from '../../../client/fence.ts';
import type { Endpoint } from '../../../client/kubeconfig.ts';
import { rethrowAsUnsent } from '../../../client/repeats.ts';
import { checkLevel } from '../../../client/transport.ts';
import type { WriteGuard } from '../../../client/transport.ts';
import { patientProjectClient, projectClient, projectTransport } from './client.ts';
import type { PatientClient } from './client.ts';
import { managedByLabel, manager } from '../translate/context.ts';
import { acquireLock, holderOf, leaseOf, transitionsOf } from '../../../client/lock.ts';

export interface LockOptions {
  /** The command, as others who wait for it will see it. */
  readonly holder: string;
  /**
   * Prints why this command is waiting: once for each other holder of the lock, and when the cluster is unavailable.
   */
  waiting(text: string): void;
  readonly durationMs?: number;
}

/**
 * Acquires the project's lock, and runs `work`. The client passed to `work` retries through outages, and refuses to
 * write once the lock is lost. Any other client that `work` writes with needs `guard`.
 */
export async function withProjectLock<T>(
  endpoint: Endpoint,
  namespace: string,
  options: LockOptions,
  work: (locked: PatientClient, guard: WriteGuard) => Promise<T>,
): Promise<T> {
  const client = projectClient(endpoint);
  const leases = await client.pathOf(leaseOf(namespace), namespace);
  void ahead(checkLevel(endpoint, { method: 'POST', path: leases }, projectTransport));
  const { guard, release } = await acquireLock(client, {
    scope: namespace,
    labels: { [managedByLabel]: manager },
    holder: options.holder,
    durationMs: options.durationMs,
    lostText: `another command has taken over the project ${namespace}, so this one has stopped`,
    waitingFor: (holder) => options.waiting(`waiting for ${holder}, which is changing ${namespace}`),
  });
  try {
    return await work(patientProjectClient(endpoint, guard, options.waiting), guard);
  } finally {
    await release();
  }
}

/**
 * Runs `work` that cancels what the lock's holder is doing, and so can't wait for the lock. Its writes carry the holder's
 * fence, which the next holder revokes. A free lock is taken as usual.
 */
export async function withHoldersFence<T>(
  endpoint: Endpoint,
  namespace: string,
  options: LockOptions,
  work: (guard: WriteGuard) => Promise<T>,
): Promise<T> {
  const client = projectClient(endpoint);
  const read = (): Promise<KubeObject | null> => client.get<KubeObject>(leaseOf(namespace));
  const first = await read();
  const holder = holderOf(first);
  // An old command may have left the Lease without a count, and so without a fence to lend.
  if (holder === '' || transitionsOf(first) === 0)
    return withProjectLock(endpoint, namespace, options, (_locked, guard) => work(guard));
  const lender: FenceHolder = {
    async current() {
      const lease = await read().catch(rethrowAsUnsent);
      if (holderOf(lease) !== holder) throw new Error(`${holder} has ended meanwhile; run this again`);
      return { namespace, holder, transitions: transitionsOf(lease) };
    },
    revoke: () => undefined,
  };
  return work({ prepare: async () => undefined, write: (request, attempt) => sendFenced(lender, request, attempt) });
}
