// One floating address on the node that is elected for it.
//
//     checking → holding ⇄ yielding → released

import { assign, setup } from 'xstate';
import { floatingIpLimits } from '../../../cluster/limits/floating-ip.ts';

/** `yield`: go on answering for a moment, so that there is no gap before the next holder has noticed. */
export type Duty = 'check' | 'hold' | 'yield';

export interface AddressDependencies {
  nowMs(): number;
  isReady(): boolean;
  /** Looks for another host with the address, and records the result. Answers with `checked`. */
  check(): void;
  announce(): void;
  release(): void;
}

interface AddressContext {
  readonly deps: AddressDependencies;
  /** The announcements to come, in ascending order. */
  readonly announceAtMs: readonly number[];
}

const { announceAfterMs, inspectMs, overlapMs, refreshMs } = floatingIpLimits;
const quietMs = refreshMs - Math.max(...announceAfterMs);

export const addressMachine = setup({
  types: {
    context: {} as AddressContext,
    input: {} as AddressDependencies,
    events: {} as { readonly type: Duty | 'checked' | 'contested' },
  },
  guards: {
    isReady: ({ context }) => context.deps.isReady(),
    hasAnnouncements: ({ context }) => context.announceAtMs.length > 0,
    // Changes come in bursts. One that follows another closely waits for the announcement that is due next.
    announcesSoon: ({ context }) => untilNextMs(context) <= announceAfterMs[1],
  },
  delays: { pause: ({ context }) => untilNextMs(context) },
  actions: {
    check: ({ context }) => context.deps.check(),
    announce: ({ context }) => context.deps.announce(),
    release: ({ context }) => context.deps.release(),
    planSeries: assign({ announceAtMs: ({ context }) => series(context) }),
    extendSeries: assign({
      announceAtMs: ({ context }) => [...context.announceAtMs.slice(0, 1), ...series(context).slice(1)],
    }),
    countAnnouncement: assign({
      announceAtMs: ({ context }) => context.announceAtMs.slice(1).filter((atMs) => atMs > context.deps.nowMs()),
    }),
  },
}).createMachine({
  id: 'address',
  context: ({ input }) => ({ deps: input, announceAtMs: [] }),
  initial: 'elected',
  on: { check: '.checking', hold: '.holding', yield: '.yielding' },
  states: {
    elected: {},
    checking: {
      initial: 'probing',
      states: {
        probing: { entry: 'check', on: { checked: 'resting' } },
        // A result that was recorded ends the duty before this.
        resting: { after: { [inspectMs]: 'probing' } },
      },
    },
    holding: {
      entry: 'planSeries',
      initial: 'announcing',
      // Another node may have claimed the address in the meantime.
      on: {
        contested: [
          { guard: 'announcesSoon', actions: 'extendSeries' },
          { target: '.announcing', actions: 'planSeries' },
        ],
      },
      states: {
        announcing: {
          entry: ['announce', 'countAnnouncement'],
          always: [{ guard: 'hasAnnouncements', target: 'pausing' }, { target: 'quiet' }],
        },
        pausing: { after: { pause: 'announcing' } },
        quiet: {
          after: {
            [quietMs]: [
              { guard: 'isReady', target: 'announcing', actions: 'planSeries' },
              { target: 'quiet', reenter: true },
            ],
          },
        },
      },
    },
    yielding: { after: { [overlapMs]: 'released' } },
    released: { entry: 'release' },
  },
});

const series = ({ deps }: AddressContext): readonly number[] => announceAfterMs.map((ms) => deps.nowMs() + ms);

const untilNextMs = ({ deps, announceAtMs: [nextMs = Infinity] }: AddressContext): number => nextMs - deps.nowMs();
