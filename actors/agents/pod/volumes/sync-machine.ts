// Sequences work on volumes: one sync at a time, repeated after a change, after a failure and at intervals.

import { assign, setup } from 'xstate';
import { volumeLimits } from '../../../../cluster/limits/volumes.ts';
import { backoffMs } from '../../../core/backoff.ts';

export interface SyncEvent {
  readonly type: 'changed' | 'synced' | 'failed';
}

interface SyncInput {
  /** Starts a sync, which ends with a `synced` or `failed` event. */
  readonly sync: () => void;
}

export const syncMachine = setup({
  types: { input: {} as SyncInput, context: {} as SyncInput & { failures: number }, events: {} as SyncEvent },
  actions: {
    sync: ({ context }) => context.sync(),
    countFailure: assign({ failures: ({ context }) => context.failures + 1 }),
    clearFailures: assign({ failures: 0 }),
  },
  delays: {
    resync: volumeLimits.resyncMs,
    backOff: ({ context }) => backoffMs(context.failures, volumeLimits.retryMsMin, volumeLimits.retryMsMax),
  },
}).createMachine({
  id: 'volumes',
  context: ({ input }) => ({ ...input, failures: 0 }),
  initial: 'new',
  states: {
    new: { on: { changed: 'syncing' } },
    syncing: { entry: 'sync', on: { synced: 'upToDate', failed: 'backingOff', changed: 'outdated' } },
    // The running sync started before the latest change.
    outdated: { on: { synced: 'syncing', failed: 'syncing' } },
    upToDate: { entry: 'clearFailures', after: { resync: 'syncing' }, on: { changed: 'syncing' } },
    backingOff: { entry: 'countFailure', after: { backOff: 'syncing' }, on: { changed: 'syncing' } },
  },
});
