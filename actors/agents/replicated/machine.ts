// The cycle that keeps one replicated volume on this node in line with its record: ask the engine what runs, start the
// tasks that are due, and report the outcome. It holds no step of the protocol, so a successor adopts whatever runs.

import { assertEvent, assign, enqueueActions, setup } from 'xstate';
import { replicatedLimits } from '../../../cluster/limits/replicated-volumes.ts';
import type { VolumeRecord } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { StorageReply, StorageStatus } from '../../../cluster/ports/replicated-storage.ts';
import { review, withOutcome } from './review.ts';
import type { Agenda } from './review.ts';
import type { Memory, Task } from './view.ts';

export interface VolumeEffects {
  readonly node: string;
  record(): VolumeRecord | null;
  isRestoring(): boolean;
  nowMs(): number;
  /** Ends with `answered` or `unanswered`. */
  askEngine(): void;
  /** Ends with `ended`. */
  run(task: Task): void;
  /** Ends with `reported`. */
  report(record: VolumeRecord, next: VolumeRecord): void;
  /** Nothing of the volume is left on this node. */
  finished(): void;
}

type VolumeEvent =
  /** The record or the engine may have changed. */
  | { readonly type: 'changed' }
  | { readonly type: 'answered'; readonly status: StorageStatus }
  | { readonly type: 'unanswered' }
  | { readonly type: 'ended'; readonly task: Task; readonly reply: StorageReply }
  | { readonly type: 'news'; readonly record: VolumeRecord; readonly next: VolumeRecord }
  | { readonly type: 'reported' }
  | { readonly type: 'gone' };

interface Context {
  readonly effects: VolumeEffects;
  readonly agenda: Agenda;
  readonly restMs: number;
}

export const nodeVolumeMachine = setup({
  types: {
    input: {} as { readonly effects: VolumeEffects; readonly memory: Memory },
    context: {} as Context,
    events: {} as VolumeEvent,
  },
  actions: {
    askEngine: ({ context }) => context.effects.askEngine(),
    act: enqueueActions(({ context: { effects, agenda }, event, enqueue }) => {
      assertEvent(event, 'answered');
      const record = effects.record();
      const seen = { node: effects.node, record, status: event.status, nowMs: effects.nowMs() };
      const decided = review(agenda, { ...seen, isRestoring: effects.isRestoring() });
      if (decided === null) return enqueue.raise({ type: 'gone' });
      enqueue.assign({ agenda: decided.agenda, restMs: decided.restMs });
      if (record !== null && decided.reported !== null) enqueue.raise({ type: 'news', record, next: decided.reported });
      for (const task of decided.starting) enqueue(() => effects.run(task));
    }),
    noteOutcome: enqueueActions(({ context: { effects, agenda }, event, enqueue }) => {
      assertEvent(event, 'ended');
      enqueue.assign({ agenda: withOutcome(agenda, event.task, event.reply, effects.nowMs()) });
      enqueue.raise({ type: 'changed' });
    }),
    askSoon: assign({ restMs: replicatedLimits.activePollMs }),
    report: ({ context, event }) => {
      assertEvent(event, 'news');
      context.effects.report(event.record, event.next);
    },
    finish: ({ context }) => context.effects.finished(),
  },
  delays: { rest: ({ context }) => context.restMs },
}).createMachine({
  id: 'node-volume',
  context: ({ input: { effects, memory } }) => ({ effects, agenda: { memory, running: [], pauses: {} }, restMs: 0 }),
  initial: 'present',
  states: {
    present: {
      type: 'parallel',
      on: { ended: { actions: 'noteOutcome' }, gone: 'gone' },
      states: {
        engine: {
          initial: 'asking',
          states: {
            asking: {
              entry: 'askEngine',
              on: {
                answered: { target: 'resting', actions: 'act' },
                unanswered: { target: 'resting', actions: 'askSoon' },
                changed: 'outdated',
              },
            },
            // Something has happened since the engine was asked, so its answer must not be acted on.
            outdated: { on: { answered: 'asking', unanswered: 'asking' } },
            resting: { after: { rest: 'asking' }, on: { changed: 'asking' } },
          },
        },
        // One report at a time. The review that follows it finds whatever it has missed.
        report: {
          initial: 'idle',
          states: {
            idle: { on: { news: { target: 'submitting', actions: 'report' } } },
            submitting: { on: { reported: 'idle' } },
          },
        },
      },
    },
    gone: { type: 'final', entry: 'finish' },
  },
});
