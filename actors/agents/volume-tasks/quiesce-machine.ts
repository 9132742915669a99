// One quiesce task on this node: the pre hooks, a sync, the wait for the snapshot, and the post hooks.
//
// The log records the attempt before the first hook runs. So a peer that restarts knows that it owes the post hooks.

import { assign, fromCallback, raise, setup } from 'xstate';
import type { EventObject } from 'xstate';
import type { ObjectKey } from '../../../cluster/ids.ts';
import { volumeTaskLimits } from '../../../cluster/limits/volume-tasks.ts';
import { updateOp } from '../../../cluster/objects/objects.ts';
import { finished, volumeTasks } from '../../../cluster/objects/records/backups/volume-task.ts';
import type { QuiesceTask } from '../../../cluster/objects/records/backups/volume-task.ts';
import { get } from '../../../cluster/state/query.ts';
import type { PeerServices } from '../../core/services.ts';
import { runHooks, syncVolume } from './quiesce-steps.ts';
import type { Outcome } from './quiesce-steps.ts';

interface Input {
  readonly services: PeerServices;
  readonly key: ObjectKey;
  /** As it was when the actor started. */
  readonly task: QuiesceTask;
}

interface Context extends Input, Outcome {
  /** The pods were not quiet throughout the snapshot, so it must not count. */
  readonly isVoid: boolean;
}

type Event = { readonly type: 'review' | 'written' | 'refused' } | ({ readonly type: 'ran' } & Outcome);
type Change = (task: QuiesceTask, context: Context) => QuiesceTask;

const stored = ({ services, key }: Context): QuiesceTask | null => get<QuiesceTask>(services.state(), key);

const step = (run: (context: Context, done: (outcome: Outcome) => void) => void) =>
  fromCallback<EventObject, Context>(({ input, sendBack }) =>
    run(input, (outcome) => sendBack({ type: 'ran', ...outcome })),
  );

const write = (change: Change) =>
  fromCallback<EventObject, Context>(({ input, sendBack }) => {
    const task = stored(input);
    if (task === null) return;
    input.services.submit([updateOp(volumeTasks, task, change(task, input))], null, ({ ok }) =>
      sendBack({ type: ok ? 'written' : 'refused' }),
    );
  });

const chart = setup({
  types: { input: {} as Input, context: {} as Context, events: {} as Event },
  actors: {
    claim: write((task) => ({ ...task, attempts: 1 })),
    hold: write((task) => ({ ...task, phase: 'holding' })),
    report: write((task, { services, failures, warnings, isVoid }) => ({
      ...finished(task, null, services.wallMs()),
      phase: isVoid ? 'failed' : 'done',
      message: failures.join('; '),
      warnings,
    })),
    pre: step(({ services, task }, done) => runHooks(services, task, 'pre', done)),
    post: step(({ services, task }, done) => runHooks(services, task, 'post', done)),
    sync: step(({ services, task }, done) => syncVolume(services, task.volume, done)),
    thawGuard: fromCallback<EventObject, Context>(({ input: { services, task } }) => {
      const hooksMs = task.hooks.reduce((sum, { timeoutMs }) => sum + timeoutMs, 0);
      return services.host?.ports.volumeTasks?.guardThaw?.(task.freezable, hooksMs);
    }),
  },
  guards: {
    hasNoHooks: ({ context }) => context.task.hooks.length === 0,
    isNew: ({ context }) => context.task.attempts === 0,
    isReleased: ({ context }) => stored(context)?.phase === 'releasing' && stored(context)?.message === '',
    mustRelease: ({ context }) => stored(context)?.phase === 'releasing',
    hasFailed: ({ event }) => event.type === 'ran' && event.failures.length > 0,
  },
  actions: {
    note: assign(({ context: { failures, warnings }, event }) =>
      event.type === 'ran'
        ? { failures: [...failures, ...event.failures], warnings: [...warnings, ...event.warnings] }
        : {},
    ),
    void: assign(({ context }, why: string | null) => ({
      isVoid: true,
      failures: why === null ? context.failures : [...context.failures, why],
    })),
  },
  delays: { retry: volumeTaskLimits.retryMs, hold: volumeTaskLimits.holdMsMax },
});

const input = ({ context }: { context: Context }): Context => context;

/** Repeats a write until it commits. */
const writing = (src: 'claim' | 'hold' | 'report') =>
  chart.createStateConfig({
    initial: 'submitting',
    states: {
      submitting: { invoke: { src, input }, on: { refused: 'pausing' } },
      pausing: { after: { retry: 'submitting' } },
    },
  });

const interrupted = { type: 'void', params: 'the peer that ran the hooks was interrupted' } as const;

export const quiesceMachine = chart.createMachine({
  id: 'quiesce',
  context: ({ input: given }) => ({ ...given, failures: [], warnings: [], isVoid: false }),
  initial: 'choosing',
  states: {
    choosing: {
      always: [
        { guard: 'hasNoHooks', target: 'syncing' },
        { guard: 'isNew', target: 'claiming' },
        { target: 'hooked.post', actions: interrupted },
      ],
    },
    syncing: { invoke: { src: 'sync', input }, on: { ran: { target: 'reporting', actions: 'note' } } },
    claiming: { ...writing('claim'), on: { written: 'hooked' } },
    hooked: {
      invoke: { src: 'thawGuard', input },
      initial: 'pre',
      states: {
        pre: {
          invoke: { src: 'pre', input },
          on: {
            ran: [
              { guard: 'hasFailed', target: 'post', actions: ['note', { type: 'void', params: null }] },
              { target: 'syncing', actions: 'note' },
            ],
          },
        },
        syncing: { invoke: { src: 'sync', input }, on: { ran: { target: 'holding', actions: 'note' } } },
        holding: {
          initial: 'announcing',
          after: { hold: { target: 'post', actions: { type: 'void', params: 'the snapshot was not taken in time' } } },
          on: {
            review: [
              { guard: 'isReleased', target: 'post' },
              { guard: 'mustRelease', target: 'post', actions: interrupted },
            ],
          },
          states: {
            announcing: { ...writing('hold'), on: { written: 'waiting' } },
            waiting: { entry: raise({ type: 'review' }) },
          },
        },
        post: { invoke: { src: 'post', input }, on: { ran: { target: '#reporting', actions: 'note' } } },
      },
    },
    // The write finishes the task, so the agent stops this actor.
    reporting: { id: 'reporting', ...writing('report') },
  },
});
