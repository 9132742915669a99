// Lets one command at a time change a project, or do a chore. The lock is a Lease.
//
// No two clocks are compared. A waiter takes over once it has seen the Lease unchanged for its whole duration, and a
// holder that hasn't renewed it lately, because it was suspended or cut off, must do so before its next write.
//
// The Lease's holder and its count of transitions are also the fence of the holder's writes (fence.ts).

import { at, textAt } from '../../cluster/objects/fields.ts';
import type { KubeObject } from '../../cluster/objects/types.ts';
import { lockOf } from '../../cluster/protocol/project-fence.ts';
import { ApiError, nullIfMissing } from '../../sdk/client.ts';
import type { Client, ObjectInput } from '../../sdk/client.ts';
import { computer } from './computer.ts';
import { sendFenced } from './fence.ts';
import type { FenceHolder } from './fence.ts';
import { rethrowAsUnsent, createOnce } from './repeats.ts';
import type { WriteGuard } from './transport.ts';
import { until } from './waiting.ts';

export interface LockRequest {
  /** A project's namespace, or `choresScope`. */
  readonly scope: string;
  readonly labels?: Readonly<Record<string, string>>;
  /** The command, as others who wait for it will see it. */
  readonly holder: string;
  /** Takes the lock from its holder instead of waiting. */
  readonly preempts?: boolean;
  readonly durationMs?: number | undefined;
  /** The message of `LockLost`. */
  readonly lostText: string;
  /** Whether the holder could renew the lock now. An administrator can read the Lease even without a quorum. */
  isRenewable?(): Promise<boolean>;
  /** Called once for each other holder that this command waits for. */
  waitingFor(holder: string): void;
}

export interface Lock {
  /** The Lease's `holderIdentity`. */
  readonly identity: string;
  /** For every client that writes under the lock. */
  readonly guard: WriteGuard;
  /** Rejects unless this command still holds the lock. */
  renew(): Promise<void>;
  /** Throws if a renewal has found the lock lost. */
  throwIfLost(): void;
  /** Lets the lock expire, without a request. */
  stopRenewing(): void;
  release(): Promise<void>;
}

export class LockLost extends Error {}

/** How long a killed command blocks the next one. */
const durationMsDefault = 15_000;

/** How often a renewal reads the Lease again after a conflict with its own repeated write. */
const rereadsMax = 3;

/** `client` must have no guard. */
export async function acquireLock(client: Client, options: LockRequest): Promise<Lock> {
  const { scope, labels = {}, durationMs = durationMsDefault } = options;
  const identity = `${options.holder} on ${computer().hostname()} (${computer().randomUUID().slice(0, 8)})`;
  const lease = leaseOf(scope, labels);
  let renewedMs = 0;
  let renewal: Promise<void> | undefined;
  let isLost = false;
  /** The Lease as this command last wrote it. */
  let written: KubeObject | null = null;
  /** The count that the Lease must have before the next request. */
  let transitions = 0;

  /** False if another command wrote first. */
  async function claim(seen: KubeObject | null, holderIdentity: string): Promise<boolean> {
    const sentMs = computer().nowMs();
    const renewTime = new Date(computer().wallMs()).toISOString().replace('Z', '000Z');
    const leaseDurationSeconds = Math.ceil(durationMs / 1000);
    const spec = { holderIdentity, renewTime, leaseDurationSeconds, leaseTransitions: transitions };
    const create = (): Promise<KubeObject> =>
      createOnce<KubeObject>(
        () => client.create({ ...lease, spec }),
        () => client.get(lease),
      );
    try {
      written = await (seen === null ? create() : client.update({ ...seen, spec }));
    } catch (error) {
      if (error instanceof ApiError && error.code === 409) return false;
      throw error;
    }
    renewedMs = sentMs;
    // Check the holder: if the response was lost, `create` returns the existing Lease, which may be another command's.
    return holderOf(written) === holderIdentity;
  }

  async function acquire(): Promise<void> {
    let last: KubeObject | null = null;
    let sinceMs = 0;
    await until({ pollMs: durationMs / 30 }, async () => {
      const askedMs = computer().nowMs();
      const seen = await client.get<KubeObject>(lease);
      const holder = holderOf(seen);
      const isUnchanged = seen?.metadata.resourceVersion === last?.metadata.resourceVersion;
      const isSilent = isUnchanged && holder !== '' && (await options.isRenewable?.()) !== false;
      // A read that had to wait for the cluster says nothing about the holder, who had to wait too.
      const outageMs = Math.max(0, computer().nowMs() - askedMs - durationMs / 5);
      sinceMs = isSilent ? sinceMs + outageMs : computer().nowMs();
      const isFree = holder === '' || holder === identity || computer().nowMs() - sinceMs > durationMs;
      if (isFree || options.preempts === true) {
        transitions = transitionsOf(seen) + 1;
        if (await claim(seen, identity)) return true;
      } else if (holder !== holderOf(last)) options.waitingFor(holder);
      last = seen;
      return false;
    });
  }

  async function handTo(next: string): Promise<void> {
    if (holderOf(written) === identity && (await claim(written, next).catch(nullIfMissing))) return;
    // Read the Lease again and retry: an earlier renewal may have taken effect although its response was lost.
    for (let attempt = 1; attempt <= rereadsMax; attempt++) {
      const seen = await client.get(lease);
      isLost = holderOf(seen) !== identity;
      if (isLost) break;
      if (await claim(seen, next)) return;
    }
    renewedMs = -Infinity;
    throw new LockLost(options.lostText);
  }

  const renew = (): Promise<void> => (renewal ??= handTo(identity).finally(() => (renewal = undefined)));
  async function storeFence(): Promise<void> {
    // A renewal that was already under way has the earlier count.
    while (transitionsOf(written) < transitions) await renew().catch(rethrowAsUnsent);
  }
  async function beforeWrite(): Promise<void> {
    if (computer().nowMs() - renewedMs > durationMs / 2) await renew().catch(rethrowAsUnsent);
    await storeFence();
  }
  const fenceHolder: FenceHolder = {
    async current() {
      await storeFence();
      return { namespace: scope, holder: identity, transitions: transitionsOf(written) };
    },
    revoke(used) {
      transitions = Math.max(transitions, used.transitions + 1);
    },
  };

  await acquire();
  const guard: WriteGuard = {
    // Store the new fence before a read too, so that no unanswered write can land after it.
    prepare: ({ method }) => (method === 'GET' ? storeFence() : beforeWrite()),
    write: (request, attempt) => sendFenced(fenceHolder, request, attempt),
  };
  const stopRenewing = computer().every(durationMs / 5, () => void renew().catch(() => undefined));
  return {
    identity,
    guard,
    renew,
    stopRenewing,
    throwIfLost() {
      if (isLost) throw new LockLost(options.lostText);
    },
    async release() {
      stopRenewing();
      await renewal?.catch(() => undefined);
      // If this fails, the lock expires.
      await handTo('').catch(() => undefined);
      renewedMs = -Infinity;
    },
  };
}

export const leaseOf = (scope: string, labels: Readonly<Record<string, string>> = {}): ObjectInput => ({
  apiVersion: 'coordination.k8s.io/v1',
  kind: 'Lease',
  metadata: { ...lockOf(scope), labels },
});

export const holderOf = (lease: KubeObject | null): string => textAt(lease, 'spec.holderIdentity');
export const transitionsOf = (lease: KubeObject | null): number => Number(at(lease, 'spec.leaseTransitions') ?? 0);
