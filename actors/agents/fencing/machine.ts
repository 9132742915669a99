// The life of one fenced pod's lease on its node.
//
//     unguarded → adopting → guarded: pending → valid ⇄ expired
//
// The watchdog guards the pod's containers before the first renewal is sent. Timers may fire late, so `valid` is only
// what the dashboard shows: a container starts by the clock.

import { assign, raise, setup } from 'xstate';

export interface LeaseDependencies {
  readonly intervalMs: number;
  nowMs(): number;
  isStale(): boolean;
  /** Whether the watchdog knows the pod's containers already, from a holder that has failed. */
  isAdopted(): boolean;
  /** Tells the watchdog of the containers that exist. Answers with `adopted` or `adoption.failed`. */
  adopt(): void;
  /** Answers with `granted` if the renewal counts. */
  sendRenewal(): void;
  /** Passes the new deadline to the watchdog, and starts the containers that wait. */
  extend(grant: Grant): void;
  reportFenced(): void;
}

export interface Grant {
  readonly deadlineMs: number;
  readonly seconds: number;
}

type LeaseEvent = { readonly type: 'renew' | 'adopted' | 'adoption.failed' } | ({ readonly type: 'granted' } & Grant);

interface LeaseContext {
  readonly deps: LeaseDependencies;
  /** Null before the first renewal. */
  readonly deadlineMs: number | null;
}

export const leaseMachine = setup({
  types: { context: {} as LeaseContext, input: {} as LeaseDependencies, events: {} as LeaseEvent },
  guards: {
    isStale: ({ context }) => context.deps.isStale(),
    isAdopted: ({ context }) => context.deps.isAdopted(),
    isLater: ({ context: { deps, deadlineMs }, event }) =>
      event.type === 'granted' && event.deadlineMs > Math.max(deadlineMs ?? -Infinity, deps.nowMs()),
  },
  delays: {
    interval: ({ context }) => context.deps.intervalMs,
    deadline: ({ context }) => (context.deadlineMs ?? 0) - context.deps.nowMs(),
  },
  actions: {
    adopt: ({ context }) => context.deps.adopt(),
    sendRenewal: ({ context }) => context.deps.sendRenewal(),
    reportIfFenced({ context: { deps, deadlineMs } }) {
      if (deadlineMs !== null && deps.nowMs() >= deadlineMs) deps.reportFenced();
    },
    noteDeadline: assign(({ event }) => (event.type === 'granted' ? { deadlineMs: event.deadlineMs } : {})),
    extend({ context, event }) {
      if (event.type === 'granted') context.deps.extend(event);
    },
  },
}).createMachine({
  id: 'lease',
  context: ({ input }) => ({ deps: input, deadlineMs: null }),
  initial: 'unguarded',
  states: {
    unguarded: {
      after: { interval: { target: 'unguarded', reenter: true, actions: raise({ type: 'renew' }) } },
      on: { renew: [{ guard: 'isStale' }, { guard: 'isAdopted', target: 'guarded' }, { target: 'adopting' }] },
    },
    adopting: { entry: 'adopt', on: { adopted: 'guarded', 'adoption.failed': 'unguarded' } },
    guarded: {
      type: 'parallel',
      states: {
        renewal: {
          initial: 'sent',
          states: {
            sent: {
              entry: 'sendRenewal',
              after: { interval: { target: 'sent', reenter: true } },
              on: { renew: { target: 'sent', reenter: true } },
            },
          },
        },
        lease: {
          initial: 'pending',
          on: {
            granted: { guard: 'isLater', target: '.valid', actions: ['reportIfFenced', 'noteDeadline', 'extend'] },
          },
          states: { pending: {}, valid: { after: { deadline: 'expired' } }, expired: {} },
        },
      },
    },
  },
});
