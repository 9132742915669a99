// Lets one command at a time change a project. The lock is a Lease in the project's namespace.

import type { KubeObject } from '../../../../cluster/objects/types.ts';
import { deployFactsPath } from '../../../../cluster/state/projects/deploy-facts.ts';
import type { DeployFacts } from '../../../../cluster/state/projects/deploy-facts.ts';
import { ApiError } from '../../../../sdk/client.ts';
import type { Client } from '../../../../sdk/client.ts';
import { sendFenced } from '../../../client/fence.ts';
import type { FenceHolder } from '../../../client/fence.ts';
import type { Endpoint } from '../../../client/kubeconfig.ts';
import { rethrowAsUnsent } from '../../../client/repeats.ts';
import type { WriteGuard } from '../../../client/transport.ts';
import { patientProjectClient, projectClient } from './client.ts';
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
  const { guard, release } = await acquireLock(client, {
    scope: namespace,
    labels: { [managedByLabel]: manager },
    holder: options.holder,
    durationMs: options.durationMs,
    hasFences: supportsFences(client, namespace),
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
 * fence, which the next holder revokes. A free lock is taken as usual. In a cluster without fences, `work` gets no guard.
 */
export async function withHoldersFence<T>(
  endpoint: Endpoint,
  namespace: string,
  options: LockOptions,
  work: (guard?: WriteGuard) => Promise<T>,
): Promise<T> {
  const client = projectClient(endpoint);
  const read = (): Promise<KubeObject | null> => client.get<KubeObject>(leaseOf(namespace));
  const [first, hasFences] = await Promise.all([read(), supportsFences(client, namespace)]);
  if (!hasFences) return work();
  const holder = holderOf(first);
  // The command of 0.7.0 holds the Lease without a count, and so has no fence to lend.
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

/** Releases before 0.6.0 lack the route. */
async function supportsFences(client: Client, namespace: string): Promise<boolean> {
  const facts = await client.request<DeployFacts>('GET', `${deployFactsPath}/${namespace}`).catch((error: unknown) => {
    if (error instanceof ApiError && [403, 404].includes(error.code)) return null;
    throw error;
  });
  return facts !== null;
}
