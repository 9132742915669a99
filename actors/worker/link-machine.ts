// The phases of a worker's link. `connection` finds a member and follows it. `contact` says for how long the worker
// has been without one, whatever it has tried meanwhile.
//
//     connection   searching → syncing → attached → searching → …
//     contact      awaited → served, or → cutOff
//
// A worker whose member is silent or slow keeps its session while it searches, and returns to it if that recovers first.
// So does one that was asked to move.

import { assign, setup } from 'xstate';
import { workerLimits } from '../../cluster/limits/workers.ts';
import { backoffMs } from '../core/backoff.ts';

export interface LinkDependencies {
  /** A random whole number below `bound`. */
  below(bound: number): number;
  /** The addresses to dial in one round, in order. */
  addresses(): readonly string[];
  approach(address: string): void;
  /** How many dials are in progress. */
  dials(): number;
  endSearch(): void;
  /** The time over which the workers of the last member spread their dials. */
  spreadMs(): number;
  /** Whether the worker has a lease to renew. It then doesn't wait for its turn. */
  isUrgent(): boolean;
  /** Whether a member is sending the worker its first objects, which takes a while if they are many. */
  isLoading(): boolean;
  cutOff(): void;
}

interface LinkEvent {
  readonly type: 'start' | 'failed' | 'accepted' | 'removed' | 'served' | 'detached' | 'lost' | 'recovered';
}

interface LinkContext {
  readonly deps: LinkDependencies;
  /** The addresses left in this round, with the one being dialled first. */
  readonly left: readonly string[];
  /** Rounds of this search in which every address has failed. */
  readonly rounds: number;
}

const spreadMs = (deps: LinkDependencies): number => (deps.isUrgent() ? 0 : deps.spreadMs());

const dialNext = { target: 'choosing', actions: 'skipAddress' } as const;

export const linkMachine = setup({
  types: { context: {} as LinkContext, input: {} as LinkDependencies, events: {} as LinkEvent },
  guards: {
    hasAddress: ({ context }) => context.left.length > 0,
    isLoading: ({ context }) => context.deps.isLoading(),
  },
  delays: {
    pause({ context: { deps, rounds } }) {
      if (rounds === 0) return deps.below(spreadMs(deps) + 1);
      const longestMs = deps.isUrgent() ? workerLimits.urgentRetryMsMax : workerLimits.retryMsMax;
      const halfMs = backoffMs(rounds, workerLimits.retryMs, longestMs) / 2;
      return halfMs + deps.below(halfMs + spreadMs(deps));
    },
    // One slow member may be hung. Several are more likely busy, and another handshake would add to that.
    dialTimeout: ({ context: { deps } }) =>
      workerLimits.dialPatienceMs * (deps.dials() > 0 && !deps.isUrgent() ? 2 : 1) + spreadMs(deps) / 4,
    grace: ({ context }) => workerLimits.cutOffMs + context.deps.spreadMs(),
  },
  actions: {
    planRound: assign({ left: ({ context }) => context.deps.addresses() }),
    skipAddress: assign({ left: ({ context }) => context.left.slice(1) }),
    countRound: assign({ rounds: ({ context }) => context.rounds + 1 }),
    dial: ({ context }) => context.deps.approach(context.left[0] ?? ''),
    endSearch: ({ context }) => context.deps.endSearch(),
    resetRounds: assign({ rounds: 0 }),
    cutOff: ({ context }) => context.deps.cutOff(),
  },
}).createMachine({
  id: 'link',
  context: ({ input }) => ({ deps: input, left: [], rounds: 0 }),
  type: 'parallel',
  states: {
    connection: {
      initial: 'joining',
      states: {
        joining: { on: { start: 'searching' } },
        searching: {
          exit: 'endSearch',
          on: { accepted: 'syncing', recovered: 'syncing', removed: 'removed' },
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
        // A member that accepts and then fails must not be asked in a tight loop.
        syncing: { on: { served: 'attached', lost: { target: 'searching', actions: 'countRound' } } },
        attached: { entry: 'resetRounds', on: { lost: 'searching' } },
        removed: {},
      },
    },
    contact: {
      initial: 'none',
      states: {
        none: { on: { start: 'awaited' } },
        awaited: {
          after: { grace: [{ guard: 'isLoading', target: 'awaited', reenter: true }, { target: 'cutOff' }] },
          on: { served: 'served' },
        },
        served: { on: { detached: 'awaited' } },
        cutOff: { entry: 'cutOff', on: { served: 'served' } },
      },
    },
  },
});
