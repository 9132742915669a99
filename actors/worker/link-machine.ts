// The phases of a worker's link. `connection` finds a member and follows it. `contact` says for how long the worker
// has been without one, whatever it has tried meanwhile.
//
//     connection   searching → syncing → attached → searching → …
//     contact      awaited → served, or → cutOff

import { assign, raise, setup } from 'xstate';
import { workerLimits } from '../../cluster/limits/workers.ts';
import { backoffMs } from '../core/backoff.ts';

export interface LinkDependencies {
  /** A random whole number below `bound`. */
  below(bound: number): number;
  /** The addresses to dial in one round, in order. */
  addresses(): readonly string[];
  dial(address: string): void;
  /** Closes the connections to members that were asked and haven't accepted. */
  endSearch(): void;
  /** Whether a member is sending the worker its first objects, which takes a while if they are many. */
  isLoading(): boolean;
  cutOff(): void;
}

type LinkEvent =
  | { readonly type: 'start' | 'failed' | 'accepted' | 'removed' | 'updated' | 'detached' }
  /** `spreadMs` keeps the workers of one member from all dialling at once. */
  | { readonly type: 'lost'; readonly spreadMs: number; readonly isUrgent: boolean };

interface LinkContext {
  readonly deps: LinkDependencies;
  /** The addresses left in this round, with the one being dialled first. */
  readonly left: readonly string[];
  /** Rounds of this search in which every address has failed. */
  readonly rounds: number;
  readonly searchSpreadMs: number;
  readonly spreadMs: number;
}

const dialNext = { target: 'choosing', actions: 'skipAddress' } as const;

export const linkMachine = setup({
  types: { context: {} as LinkContext, input: {} as LinkDependencies, events: {} as LinkEvent },
  guards: {
    hasAddress: ({ context }) => context.left.length > 0,
    isLoading: ({ context }) => context.deps.isLoading(),
  },
  delays: {
    pause({ context: { deps, rounds, searchSpreadMs } }) {
      if (rounds === 0) return deps.below(searchSpreadMs + 1);
      const halfMs = backoffMs(rounds, workerLimits.retryMs, workerLimits.retryMsMax) / 2;
      return halfMs + deps.below(halfMs + searchSpreadMs);
    },
    dialTimeout: ({ context }) => workerLimits.dialPatienceMs + context.searchSpreadMs / 4,
    grace: ({ context }) => workerLimits.cutOffMs + 2 * context.spreadMs,
  },
  actions: {
    planRound: assign({ left: ({ context }) => context.deps.addresses() }),
    skipAddress: assign({ left: ({ context }) => context.left.slice(1) }),
    countRound: assign({ rounds: ({ context }) => context.rounds + 1 }),
    dial: ({ context }) => context.deps.dial(context.left[0] ?? ''),
    endSearch: ({ context }) => context.deps.endSearch(),
    // A member that accepts and then fails must not be dialled in a tight loop.
    searchLater: assign(({ event }) =>
      event.type === 'lost' ? { rounds: 0, searchSpreadMs: Math.ceil(event.spreadMs + workerLimits.retryMs) } : {},
    ),
    searchAgain: assign(({ event }) =>
      event.type === 'lost'
        ? { rounds: 0, spreadMs: event.spreadMs, searchSpreadMs: event.isUrgent ? 0 : Math.ceil(event.spreadMs) }
        : {},
    ),
    cutOff: ({ context }) => context.deps.cutOff(),
  },
}).createMachine({
  id: 'link',
  context: ({ input }) => ({ deps: input, left: [], rounds: 0, searchSpreadMs: 0, spreadMs: 0 }),
  type: 'parallel',
  states: {
    connection: {
      initial: 'joining',
      states: {
        joining: { on: { start: 'searching' } },
        searching: {
          exit: 'endSearch',
          on: { accepted: 'syncing', removed: 'removed' },
          initial: 'pausing',
          states: {
            pausing: { after: { pause: { target: 'choosing', actions: 'planRound' } } },
            choosing: {
              always: [
                { guard: 'hasAddress', target: 'dialling' },
                { target: 'pausing', actions: 'countRound' },
              ],
            },
            dialling: { entry: 'dial', after: { dialTimeout: dialNext }, on: { failed: dialNext } },
          },
        },
        syncing: { on: { updated: 'attached', lost: { target: 'searching', actions: 'searchLater' } } },
        attached: { on: { lost: { target: 'searching', actions: ['searchAgain', raise({ type: 'detached' })] } } },
        removed: {},
      },
    },
    contact: {
      initial: 'none',
      states: {
        none: { on: { start: 'awaited' } },
        awaited: {
          after: { grace: [{ guard: 'isLoading', target: 'awaited', reenter: true }, { target: 'cutOff' }] },
          on: { updated: 'served' },
        },
        served: { on: { detached: 'awaited' } },
        cutOff: { entry: 'cutOff', on: { updated: 'served' } },
      },
    },
  },
});
