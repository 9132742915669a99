// This node's pause for a joint snapshot: it stops every writer of the claims, writes out the replicated ones, and holds
// until the leader has seen all instants fixed.
//
// The task is `done` only if no writer ran from `holding` until `releasing`. The session ends the pause at its limit,
// whatever becomes of this peer or of the leader.

import { assertEvent, assign, fromCallback, raise, setup } from 'xstate';
import type { EventObject } from 'xstate';
import type { ObjectKey } from '../../../cluster/ids.ts';
import { volumeTaskLimits } from '../../../cluster/limits/volume-tasks.ts';
import { updateOp } from '../../../cluster/objects/objects.ts';
import { finished, volumeTasks } from '../../../cluster/objects/records/backups/volume-task.ts';
import type { PauseTask } from '../../../cluster/objects/records/backups/volume-task.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import type { TaskCall } from '../../../cluster/ports/volume-tasks.ts';
import { get } from '../../../cluster/state/query.ts';
import type { PeerServices } from '../../core/services.ts';
import type { Turn } from './machine.ts';
import { syncVolume } from './quiesce-steps.ts';
import { call, claimsOf, listContainers } from './steps.ts';
import type { StepEvent } from './steps.ts';
import { hasNewWriter, noWriters, podsOf, runningIds, withIdlePods } from './writers.ts';
import type { Writers } from './writers.ts';

interface Input {
  readonly services: PeerServices;
  readonly key: ObjectKey;
  /** As it was when the actor started. */
  readonly task: PauseTask;
  readonly turn: Turn;
}

interface Context extends Input {
  readonly writers: Writers;
  readonly pausedMs: number;
  /** Why the pause doesn't count. */
  readonly problem: string | null;
}

type Event = StepEvent | { readonly type: 'review' };

const stored = ({ services, key }: Context): PauseTask | null => get<PauseTask>(services.state(), key);
const podsNow = ({ services, task }: Context): readonly Pod[] => podsOf(services, claimsOf(task));

const calling = (request: (context: Context) => TaskCall) =>
  fromCallback<EventObject, Context>(({ input, sendBack }) =>
    call({ services: input.services, session: input.turn.session() }, request(input), sendBack),
  );

const write = (change: (task: PauseTask, context: Context) => PauseTask) =>
  fromCallback<EventObject, Context>(({ input, sendBack }) => {
    const task = stored(input);
    if (task === null) return;
    input.services.submit([updateOp(volumeTasks, task, change(task, input))], null, ({ ok }) =>
      sendBack({ type: ok ? 'written' : 'refused' }),
    );
  });

function syncAll({ services, task }: Context, answer: (event: StepEvent) => void): void {
  let left = task.pause.volumes.length;
  if (left === 0) return answer({ type: 'succeeded' });
  for (const volume of task.pause.volumes) {
    syncVolume(services, volume, ({ failures: [failure] }) => {
      if (failure !== undefined) return answer({ type: 'failed', problem: `volume ${volume} could not be synced` });
      left -= 1;
      if (left === 0) answer({ type: 'succeeded' });
    });
  }
}

const chart = setup({
  types: { input: {} as Input, context: {} as Context, events: {} as Event },
  actors: {
    claim: write((task) => ({ ...task, attempts: 1 })),
    hold: write((task) => (task.phase === 'running' ? { ...task, phase: 'holding' } : task)),
    report: write((task, { services, problem, pausedMs }) => ({
      ...finished(task, problem && `on node ${services.self.name}, ${problem}`, services.wallMs()),
      pausedMs,
    })),
    list: fromCallback<EventObject, Context>(({ input, sendBack }) => void listContainers(input, sendBack)),
    sync: fromCallback<EventObject, Context>(({ input, sendBack }) => syncAll(input, sendBack)),
    pause: calling(({ task, writers }) => ({
      call: 'pause',
      containers: runningIds(writers),
      pauseMsMax: task.pause.msMax,
    })),
    resume: calling(() => ({ call: 'resume' })),
  },
  guards: {
    isNew: ({ context }) => context.task.attempts === 0,
    isDue: ({ context }) => stored(context)?.pause.isDue === true,
    isReleased: ({ context }) => stored(context)?.phase === 'releasing',
    hasPausedPods: ({ context }) => runningIds(context.writers).length > 0,
    hasNewWriter: ({ context, event }) =>
      event.type === 'listed' && hasNewWriter(context.writers, podsNow(context), event.containers),
  },
  actions: {
    takeTurn: ({ context }) => context.turn.take(),
    releaseTurn: ({ context }) => context.turn.release(),
    noteContainers: assign(({ context, event }) => {
      assertEvent(event, 'listed');
      return { writers: withIdlePods({ ...noWriters, containers: event.containers }, podsNow(context)) };
    }),
    noteIdlePods: assign(({ context }) => ({ writers: withIdlePods(context.writers, podsNow(context)) })),
    notePausedMs: assign(({ event }) => (event.type === 'succeeded' ? { pausedMs: event.pausedMs ?? 0 } : {})),
    noteFailure: assign(({ event }) => ({ problem: event.type === 'failed' ? event.problem : 'it was interrupted' })),
    noteLimit: assign(({ context }) => ({
      problem: `the pause reached its limit of ${context.task.pause.msMax / 1000}s`,
    })),
    void: assign((_, problem: string) => ({ problem })),
  },
  delays: { retry: volumeTaskLimits.retryMs, limit: ({ context }) => context.task.pause.msMax },
});

const input = ({ context }: { context: Context }): Context => context;

/** Repeats a write until it commits. */
const writing = (src: 'claim' | 'hold' | 'report') =>
  chart.createStateConfig({
    initial: 'submitting',
    states: {
      submitting: { invoke: { src, input }, on: { refused: 'resting' } },
      resting: { after: { retry: 'submitting' } },
    },
  });

const givenUp = {
  guard: 'isReleased',
  target: '#reporting',
  actions: { type: 'void', params: 'it was not needed' },
} as const;

export const pauseMachine = chart.createMachine({
  id: 'pause',
  context: ({ input: given }) => ({ ...given, writers: noWriters, pausedMs: 0, problem: null }),
  initial: 'choosing',
  states: {
    // Waits for the first event. Without one, XState would invoke `resume` before `takeTurn` has chosen the session.
    choosing: {
      on: {
        review: [
          { guard: 'isNew', target: 'working' },
          { target: 'reporting', actions: { type: 'void', params: 'the peer was interrupted' } },
        ],
      },
    },
    working: {
      entry: 'takeTurn',
      // The end of the session resumes the pods.
      exit: 'releaseTurn',
      initial: 'starting',
      on: {
        failed: { target: 'reporting', actions: 'noteFailure' },
        interrupted: { target: 'reporting', actions: 'noteFailure' },
        review: { actions: 'noteIdlePods' },
      },
      states: {
        // A session takes a while to start, and the other nodes' pods would be paused meanwhile.
        starting: { invoke: { src: 'resume', input }, on: { succeeded: 'syncing' } },
        syncing: { invoke: { src: 'sync', input }, on: { succeeded: 'claiming' } },
        claiming: { ...writing('claim'), on: { written: 'waiting' } },
        waiting: { entry: raise({ type: 'review' }), on: { review: [givenUp, { guard: 'isDue', target: 'listing' }] } },
        listing: { invoke: { src: 'list', input }, on: { listed: { target: 'paused', actions: 'noteContainers' } } },
        paused: {
          initial: 'stopping',
          after: { limit: { guard: 'hasPausedPods', target: '#reporting', actions: 'noteLimit' } },
          states: {
            stopping: { invoke: { src: 'pause', input }, on: { succeeded: 'syncing' } },
            syncing: { invoke: { src: 'sync', input }, on: { succeeded: 'announcing' } },
            announcing: { ...writing('hold'), on: { written: 'holding' } },
            holding: { entry: raise({ type: 'review' }), on: { review: { guard: 'isReleased', target: '#resuming' } } },
          },
        },
        resuming: {
          id: 'resuming',
          invoke: { src: 'resume', input },
          on: { succeeded: { target: 'relisting', actions: 'notePausedMs' } },
        },
        relisting: {
          invoke: { src: 'list', input },
          on: {
            listed: [
              {
                guard: 'hasNewWriter',
                target: '#reporting',
                actions: { type: 'void', params: 'a container started during the pause' },
              },
              { target: '#reporting' },
            ],
          },
        },
      },
    },
    // The write finishes the task, so the agent stops this actor.
    reporting: { id: 'reporting', ...writing('report') },
  },
});
