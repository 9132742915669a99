// One loop of the eviction manager: measure, evict, wait until the victims' resources are free, measure again.
// Waiting keeps one shortage from costing more pods than it needs to.

import { assertEvent, assign, setup } from 'xstate';
import { pressureLimits } from '../../../cluster/limits/pressure.ts';
import type { Victim } from './victims.ts';

export interface EvictionLoop {
  /** Always leads to one `measured` event. */
  measure(): void;
  evict(victim: Victim): void;
  isCleanedUp(victim: Victim): boolean;
}

export const evictionMachine = setup({
  types: {
    input: {} as EvictionLoop,
    context: {} as { readonly loop: EvictionLoop; readonly victims: readonly Victim[] },
    events: {} as { readonly type: 'start' } | { readonly type: 'measured'; readonly victims: readonly Victim[] },
  },
  guards: { cleanedUp: ({ context }) => context.victims.every(context.loop.isCleanedUp) },
  delays: { interval: pressureLimits.intervalMs, cleanupTimeout: pressureLimits.cleanupTimeoutMs },
  actions: {
    measure: ({ context }) => context.loop.measure(),
    noteVictims: assign(({ event }) => {
      assertEvent(event, 'measured');
      return { victims: event.victims };
    }),
    evict: ({ context }) => context.victims.forEach(context.loop.evict),
  },
}).createMachine({
  id: 'eviction',
  context: ({ input }) => ({ loop: input, victims: [] }),
  initial: 'idle',
  states: {
    idle: { on: { start: 'measuring' } },
    measuring: { entry: 'measure', on: { measured: { target: 'evicting', actions: ['noteVictims', 'evict'] } } },
    evicting: {
      always: { guard: 'cleanedUp', target: 'waiting' },
      after: { cleanupTimeout: 'measuring' },
      initial: 'polling',
      states: { polling: { after: { interval: { target: 'polling', reenter: true } } } },
    },
    waiting: { after: { interval: 'measuring' } },
  },
});
