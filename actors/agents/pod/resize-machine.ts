// Applies a pod's allocated resources to its running containers, one at a time. It runs only during a resize.
// A container whose policy asks for a restart is restarted by its own machine; this one waits for it.
//
//     choosing → (measuring) → updating → choosing → … → done
//                     └───────────┴─────→ backOff

import { assertEvent, assign, fromCallback, setup } from 'xstate';
import type { EventObject } from 'xstate';
import { assert } from '../../../cluster/assert.ts';
import { retryDelayMs } from './backoff.ts';
import type { PodDependencies } from './dependencies.ts';
import { changedResources, differences, dueDifferences } from './resize.ts';
import type { Difference } from './resize.ts';

interface Context {
  readonly deps: PodDependencies;
  readonly current: Difference | null;
  readonly failures: number;
  /** For the PodResizeInProgress condition. */
  readonly error: string | null;
}

type ResizeEvent =
  | { readonly type: 'facts.changed' | 'allocated' | 'step.done' }
  | { readonly type: 'step.failed'; readonly error: string };

type Step = (deps: PodDependencies, difference: Difference, done: (error: string | null) => void) => void;

/** A limit below what the container uses would get it killed. */
const checkMemory: Step = (deps, { id, name, allocated: { memoryLimitBytes: limit } }, done) =>
  deps.call({ call: 'usage' }, (result) => {
    const used = result.ok ? result.usage?.containers.find((each) => each.id === id)?.memoryBytes : undefined;
    if (used === undefined) return done(`cannot decrease memory limits: missing container "${name}" memory usage`);
    done(
      used < limit
        ? null
        : `cannot decrease memory limits: attempting to set container "${name}" ` +
            `memory limit (${limit}) below current usage (${used})`,
    );
  });

const update: Step = (deps, { id, name, allocated }, done) =>
  deps.call({ call: 'update-container', id, resources: allocated }, (result) => {
    if (!result.ok) return done(`cannot resize container "${name}": ${result.failure.message}`);
    const ignored = changedResources(result.container?.resources ?? allocated, allocated).join(' and ');
    done(ignored === '' ? null : `the container runtime did not change the ${ignored} of container "${name}"`);
  });

const stepActor = (step: Step) =>
  fromCallback<EventObject, Context>(({ input: { deps, current }, sendBack }) => {
    assert(current !== null, 'a container is chosen before it is resized');
    step(deps, current, (error) => sendBack(error === null ? { type: 'step.done' } : { type: 'step.failed', error }));
  });

/** Each failure moves on to the next container, so that one that is stuck doesn't hold up the others. */
function nextUpdate({ deps, failures }: Context): Difference | null {
  const open = dueDifferences(deps.facts).filter(({ needsRestart }) => !needsRestart);
  return open[failures % open.length] ?? null;
}

function lowersMemory(difference: Difference | null): boolean {
  if (difference === null) return false;
  return (difference.allocated.memoryLimitBytes || Infinity) < (difference.actual.memoryLimitBytes || Infinity);
}

export const resizeMachine = setup({
  types: { context: {} as Context, input: {} as PodDependencies, events: {} as ResizeEvent },
  actors: { checkMemory: stepActor(checkMemory), update: stepActor(update) },
  guards: {
    isComplete: ({ context }) => differences(context.deps.facts).length === 0,
    hasUpdate: ({ context }) => nextUpdate(context) !== null,
    nextLowersMemory: ({ context }) => lowersMemory(nextUpdate(context)),
  },
  delays: { retry: ({ context }) => retryDelayMs(context.failures) },
  actions: {
    choose: assign({ current: ({ context }) => nextUpdate(context) }),
    clearFailure: assign({ error: null, failures: 0 }),
    noteFailure: assign(({ context, event }) => {
      assertEvent(event, 'step.failed');
      return { error: event.error, failures: context.failures + 1 };
    }),
    reportFailure: ({ context }) => context.deps.event('Warning', 'ResizeError', `Pod resize error: ${context.error}`),
    reportCompleted: ({ context }) => context.deps.event('Normal', 'ResizeCompleted', 'Pod resize completed'),
  },
}).createMachine({
  id: 'resize',
  context: ({ input }) => ({ deps: input, current: null, failures: 0, error: null }),
  initial: 'choosing',
  states: {
    choosing: {
      always: [
        { guard: 'isComplete', target: 'done' },
        { guard: 'nextLowersMemory', target: 'measuring', actions: 'choose' },
        { guard: 'hasUpdate', target: 'updating', actions: 'choose' },
      ],
    },
    measuring: {
      invoke: { src: 'checkMemory', input: ({ context }) => context },
      on: { 'step.done': 'updating', 'step.failed': 'backOff', allocated: 'choosing' },
    },
    updating: {
      invoke: { src: 'update', input: ({ context }) => context },
      on: { 'step.done': 'choosing', 'step.failed': 'backOff' },
    },
    backOff: {
      entry: ['noteFailure', 'reportFailure'],
      always: { guard: 'isComplete', target: 'done' },
      after: { retry: 'choosing' },
      on: { allocated: { target: 'choosing', actions: 'clearFailure' } },
    },
    done: { type: 'final', entry: ['clearFailure', 'reportCompleted'] },
  },
});
