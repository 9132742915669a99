// One volume task on this node.
//
// An attempt begins with a conditional write to the task, which proves that this node's state is current. A node that
// had merely not heard of the end of a restore would otherwise overwrite a volume that is in use.

import { and, assertEvent, assign, fromCallback, not, raise, setup } from 'xstate';
import type { EventObject } from 'xstate';
import type { ObjectKey } from '../../../cluster/ids.ts';
import { volumeTaskLimits } from '../../../cluster/limits/volume-tasks.ts';
import {
  isFinished,
  isPastInstant,
  isWithNode,
  taskKey,
} from '../../../cluster/objects/records/backups/volume-task.ts';
import type { BackupTask, Joint, JointProgress, Task } from '../../../cluster/objects/records/backups/volume-task.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { get } from '../../../cluster/state/query.ts';
import type { PeerServices } from '../../core/services.ts';
import type { RoomMaker } from '../agent.ts';
import { hasLostCopy, imageBytesOf, jobOf } from './jobs.ts';
import type { Job } from './jobs.ts';
import * as steps from './steps.ts';
import type { Attempt, Change, Step, StepEvent } from './steps.ts';
import { reportProgress } from './progress.ts';
import { hasNewWriter, noWriters, podsOf, withIdlePods, withoutEndedPods } from './writers.ts';
import type { Writers } from './writers.ts';

/** A task's lock on a session of the `VolumeTasksPort`. Only one task uses a session at a time. */
export interface Turn {
  isFree(): boolean;
  take(): void;
  session(): number;
  /** Ends the session, with whatever still runs in it. */
  release(): void;
}

interface Input {
  readonly services: PeerServices;
  readonly key: ObjectKey;
  readonly uid: string;
  readonly turn: Turn;
  readonly room: RoomMaker;
}

interface Context extends Input {
  /** The task as the attempt found it, and what it works on. */
  readonly begun: Pick<Attempt, 'task' | 'job'> | null;
  readonly writers: Writers;
  readonly mountPath: string | null;
  /** What the current state writes to the task. */
  readonly change: Change | null;
  readonly restMs: number;
  /** The snapshot reads from the live volume, and not from a full copy. */
  readonly isLive: boolean;
  /** The capture has only fixed the snapshot's instant. */
  readonly isCopying: boolean;
}

type Event = StepEvent | { readonly type: 'review' };

function stored({ services, key, uid }: Context): Task | null {
  const task = get<Task>(services.state(), key);
  return task?.metadata.uid === uid && !isFinished(task) ? task : null;
}

/** The task as it is now, unless it has ended or passed to another attempt. */
function latest(context: Context): Task | null {
  const task = stored(context);
  const isOurs = task?.node === context.services.self.name && task.attempts === (context.begun?.task.attempts ?? 0) + 1;
  return isOurs ? task : null;
}

const jobNow = ({ services }: Context, task: Task | null): Job | null =>
  task && jobOf(services.state(), task, services.self.name);

function jointOf(context: Context): Joint | undefined {
  const task = latest(context);
  return task?.action === 'backup' ? task.joint : undefined;
}

/** A node uploads a backup's claims one at a time, because each restic holds the repository's index in memory. */
function awaitsEarlierUpload({ services }: Context, { metadata, node, joint }: BackupTask): boolean {
  const earlier = joint?.members.slice(0, joint.members.indexOf(metadata.name)) ?? [];
  return earlier.some((name) => {
    const other = get<Task>(services.state(), taskKey(name));
    return other?.node === node && !isFinished(other);
  });
}

const podsNow = ({ services, begun }: Context): readonly Pod[] =>
  begun === null ? [] : podsOf(services, steps.claimsOf(begun.task));

const imageBytes = ({ services, begun }: Context): number =>
  begun === null ? 0 : imageBytesOf(services.state(), begun.task, services.self.name);

const lacksRoom = (event: Event): boolean => event.type === 'succeeded' && event.lacksRoom === true;

/** A step's late answer is dropped once its state has been left. */
const actorOf = (step: Step) =>
  fromCallback<EventObject, Context>(({ input, sendBack }) => {
    if (input.begun !== null) step({ ...input, ...input.begun, session: input.turn.session() }, sendBack);
  });

const chart = setup({
  types: { input: {} as Input, context: {} as Context, events: {} as Event },
  actors: {
    claim: actorOf(steps.claim),
    listContainers: actorOf(steps.listContainers),
    requireUnused: actorOf(steps.requireUnused),
    findMount: actorOf(steps.findMount),
    reportProgress: fromCallback<EventObject, Context>(({ input }) =>
      reportProgress(input.services, input.turn.session, () => latest(input)),
    ),
    makeRoom: fromCallback<EventObject, Context>(({ input, sendBack }) => {
      input.room.makeRoom(imageBytes(input), () => sendBack({ type: 'succeeded' }));
    }),
    precopy: actorOf(steps.precopy),
    stage: actorOf(steps.stage),
    capture: actorOf(steps.capture),
    finishSnapshot: actorOf(steps.finishSnapshot),
    transfer: actorOf(steps.transfer),
    write: fromCallback<EventObject, Context>(({ input, sendBack }) =>
      steps.write(input.services, latest(input), input.change, sendBack),
    ),
    abandon: fromCallback<EventObject, Context>(({ input, sendBack }) =>
      steps.write(input.services, stored(input), input.change, sendBack),
    ),
  },
  guards: {
    hasLostCopy: ({ context }) => {
      const task = stored(context);
      return task !== null && hasLostCopy(context.services.state(), task, context.services.self.name);
    },
    mayNeedRoom: ({ context }) => imageBytes(context) > 0 && context.room.offeredBytes() > 0,
    hasTurn: ({ context }) => context.turn.isFree(),
    hasJob: ({ context }) => jobNow(context, stored(context)) !== null,
    isSuperseded: ({ context }) => latest(context) === null,
    holdsMountEpoch: ({ context }) => jobNow(context, latest(context))?.mountEpoch === context.begun?.job.mountEpoch,
    isRestore: ({ context }) => stored(context)?.action === 'restore',
    isBackup: ({ context }) => stored(context)?.action === 'backup',
    isWithNode: ({ context }) => {
      const task = stored(context);
      return task !== null && isWithNode(task);
    },
    isRunning: ({ context }) => stored(context)?.phase === 'running',
    awaitsOthers: ({ context }) => stored(context)?.after !== undefined,
    hasPrecopy: ({ context }) => stored(context)?.precopy !== undefined,
    isMove: ({ context }) => stored(context)?.action === 'move',
    isLocal: ({ context }) => context.begun?.job.kind === 'local',
    isExhausted: ({ context }) => (context.begun?.task.attempts ?? 0) >= volumeTaskLimits.attemptsMax,
    isPastHooks: ({ context: { begun } }) =>
      begun?.task.action === 'backup' && begun.task.hasHooks === true && begun.task.phase === 'uploading',
    isPastInstant: ({ context: { begun } }) => begun?.task.action === 'backup' && isPastInstant(begun.task),
    mayStage: ({ context }) => jointOf(context)?.step === 'staging',
    mayFix: ({ context }) => jointOf(context)?.step === 'fixing',
    isKept: ({ context }) => jointOf(context)?.step === 'kept',
    isInTurn: ({ context }) => jointOf(context) === undefined,
    isPoint: ({ context: { begun } }) => begun?.task.action === 'backup' && begun.task.point !== undefined,
    isCopying: ({ context }) => context.isCopying,
    mayUpload: ({ context }) => {
      const task = stored(context);
      if (task?.action !== 'backup') return true;
      return task.point === undefined ? !awaitsEarlierUpload(context, task) : !task.point.holdsUpload;
    },
    pausesPods: ({ context: { begun } }) =>
      begun?.task.action === 'backup' && begun.job.kind === 'local' && begun.task.pauseMsMax > 0,
    hasNewContainer: ({ context, event }) =>
      event.type === 'listed' && hasNewWriter(context.writers, podsNow(context), event.containers),
  },
  actions: {
    begin: assign(({ context }) => {
      const task = stored(context);
      const job = jobNow(context, task);
      return {
        begun: task && job && { task, job },
        writers: noWriters,
        mountPath: null,
        restMs: volumeTaskLimits.retryMs,
      };
    }),
    // During a precopy, a move learns which pods were stopped, and an early copy becomes part of a restore point.
    refreshTask: assign(({ context }) => {
      const { begun } = context;
      const task = latest(context);
      return begun && task ? { begun: { ...begun, task: { ...task, attempts: begun.task.attempts } } } : {};
    }),
    takeTurn: ({ context }) => context.turn.take(),
    releaseTurn: ({ context }) => context.turn.release(),
    noteContainers: assign(({ context, event }) => {
      assertEvent(event, 'listed');
      return { writers: withIdlePods({ ...noWriters, containers: event.containers }, podsNow(context)) };
    }),
    noteIdlePods: assign(({ context }) => {
      const pods = podsNow(context);
      const writers = withIdlePods(context.writers, pods);
      const isBeforePause = context.services.host?.ports.volumeTasks?.isBeforePause?.(context.turn.session());
      return { writers: isBeforePause === true ? withoutEndedPods(writers, pods) : writers };
    }),
    noteMount: assign(({ event }) => (event.type === 'mounted' ? { mountPath: event.path } : {})),
    noteSnapshot: assign({
      isLive: ({ event }) => event.type === 'succeeded' && event.isLive === true,
      isCopying: ({ event }) => event.type === 'succeeded' && event.isCopying === true,
    }),
    noteCaptured: assign(({ context }) => ({ change: steps.captured(context.isLive, context.isCopying) })),
    noteFullCopy: assign({ change: () => steps.captured(false) }),
    noteLostPoint: assign({ change: () => steps.failed('its snapshot was lost before it was uploaded') }),
    notePrecopied: assign(({ event }) => ({ change: steps.precopied(lacksRoom(event)) })),
    noteStaged: assign(({ event }) => ({ change: steps.reached(lacksRoom(event) ? 'no-room' : 'staged') })),
    noteReached: assign((_, progress: JointProgress) => ({ change: steps.reached(progress) })),
    noteCopied: assign({ change: () => steps.advanced('copied') }),
    noteRestored: assign({ change: () => steps.restored }),
    noteSaved: assign(({ event }) => (event.type === 'succeeded' ? { change: steps.saved(event.saved) } : {})),
    noteLostCopy: assign({ change: () => steps.failed("its node no longer has the claim's current data; try again") }),
    noteUnmounted: assign({ change: () => steps.failed('the new volume is no longer mounted; try again') }),
    noteUnreadable: assign({ change: () => steps.failed('the copy has not been fit to read; see `shoal volume`') }),
    noteLostSnapshot: assign({
      change: () => steps.failed('its snapshot was lost after the hooks had run; try again'),
    }),
    noteExhaustion: assign({
      change: () =>
        steps.failed('it was interrupted again and again, by containers that started or by the loss of a copy'),
    }),
    noteFailure: assign(({ context, event }) => {
      assertEvent(event, 'failed');
      const { restoreRetryMs, retryMs } = volumeTaskLimits;
      const restMs = context.begun?.task.action === 'restore' ? restoreRetryMs : retryMs;
      return { change: steps.failed(event.problem, event), restMs };
    }),
  },
  delays: {
    rest: ({ context }) => context.restMs,
    retry: volumeTaskLimits.retryMs,
    unreadableTimeout: volumeTaskLimits.unreadableMsMax,
  },
});

const input = ({ context }: { context: Context }): Context => context;

/** Repeats a write until it commits. */
const writing = chart.createStateConfig({
  initial: 'submitting',
  states: {
    submitting: { invoke: { src: 'write', input }, on: { refused: 'pausing' } },
    pausing: { after: { retry: 'submitting' } },
  },
});

const precopying = chart.createStateConfig({
  initial: 'choosing',
  states: {
    choosing: { always: [{ guard: 'isMove', target: 'findingMount' }, { target: 'copying' }] },
    findingMount: { invoke: { src: 'findMount', input }, on: { mounted: { target: 'copying', actions: 'noteMount' } } },
    copying: { invoke: { src: 'precopy', input }, on: { succeeded: 'announcing' } },
    announcing: { ...writing, entry: 'notePrecopied', on: { written: 'waiting' } },
    // The session keeps the copy, while the leader has the hooks run or the pods stopped.
    waiting: {
      id: 'precopied',
      entry: raise({ type: 'review' }),
      on: {
        review: [
          {
            guard: and(['holdsMountEpoch', 'isRunning', not('awaitsOthers')]),
            target: 'ready',
            actions: 'refreshTask',
          },
          { guard: and(['holdsMountEpoch', 'mayStage']), target: '#joining', actions: 'refreshTask' },
        ],
      },
    },
    ready: { always: [{ guard: 'isMove', target: '#moving' }, { target: '#backingUp' }] },
  },
});

/** This volume's part of a joint snapshot. If the leader gives that up, the session keeps its copy for a turn of its own. */
const joining = chart.createStateConfig({
  id: 'joining',
  initial: 'staging',
  states: {
    staging: { invoke: { src: 'stage', input }, on: { succeeded: { target: 'announcing', actions: 'noteStaged' } } },
    announcing: { ...writing, on: { written: 'waiting' } },
    waiting: {
      entry: raise({ type: 'review' }),
      on: {
        review: [
          { guard: 'isInTurn', target: '#precopied' },
          { guard: and(['holdsMountEpoch', 'mayFix']), target: 'fixing' },
        ],
      },
    },
    fixing: { invoke: { src: 'capture', input }, on: { succeeded: 'confirming', interrupted: 'missing' } },
    // Once this write has committed, this node has seen every change of epoch up to the instant.
    confirming: {
      ...writing,
      entry: { type: 'noteReached', params: 'fixed' },
      on: { written: [{ guard: 'holdsMountEpoch', target: '#fixed' }, { target: '#resting' }] },
    },
    missing: { ...writing, entry: { type: 'noteReached', params: 'missed' }, on: { written: '#precopied' } },
  },
});

const backingUp = chart.createStateConfig({
  id: 'backingUp',
  initial: 'choosing',
  states: {
    choosing: { always: [{ guard: 'pausesPods', target: 'listing' }, { target: 'capturing' }] },
    listing: {
      invoke: { src: 'listContainers', input },
      on: { listed: { target: 'capturing', actions: 'noteContainers' } },
    },
    capturing: {
      invoke: { src: 'capture', input },
      on: {
        succeeded: [
          { guard: 'pausesPods', target: 'relisting', actions: 'noteSnapshot' },
          { target: 'confirming', actions: 'noteSnapshot' },
        ],
      },
    },
    // A container that started meanwhile was not paused.
    relisting: {
      invoke: { src: 'listContainers', input },
      on: { listed: [{ guard: 'hasNewContainer', target: '#resting' }, { target: 'confirming' }] },
    },
    // Once this write has committed, this node has seen every change of epoch up to the end of the snapshot.
    confirming: {
      ...writing,
      entry: 'noteCaptured',
      on: {
        written: [
          { guard: not('holdsMountEpoch'), target: '#resting' },
          { guard: 'isCopying', target: '#finishingSnapshot' },
          { target: '#captured' },
        ],
      },
    },
  },
});

const restoring = chart.createStateConfig({
  initial: 'choosing',
  states: {
    choosing: { always: [{ guard: 'isLocal', target: 'downloading' }, { target: 'findingMount' }] },
    findingMount: {
      invoke: { src: 'findMount', input },
      on: { mounted: { target: 'downloading', actions: 'noteMount' } },
    },
    downloading: { invoke: { src: 'transfer', input }, on: { succeeded: 'completing' } },
    // The write finishes the task, so the agent stops this actor.
    completing: { ...writing, entry: 'noteRestored' },
  },
});

const moving = chart.createStateConfig({
  id: 'moving',
  initial: 'checkingUse',
  states: {
    checkingUse: { invoke: { src: 'requireUnused', input }, on: { succeeded: 'findingMount' } },
    findingMount: { invoke: { src: 'findMount', input }, on: { mounted: { target: 'copying', actions: 'noteMount' } } },
    copying: { invoke: { src: 'transfer', input }, on: { succeeded: 'recheckingUse' } },
    recheckingUse: { invoke: { src: 'requireUnused', input }, on: { succeeded: 'completing' } },
    // The write passes the task to the leader, so the next review ends the attempt.
    completing: { ...writing, entry: 'noteCopied' },
  },
});

export const taskMachine = chart.createMachine({
  id: 'volume-task',
  context: ({ input: given }) => ({
    ...given,
    begun: null,
    writers: noWriters,
    mountPath: null,
    change: null,
    isLive: false,
    isCopying: false,
    restMs: volumeTaskLimits.retryMs,
  }),
  initial: 'waiting',
  states: {
    waiting: {
      on: {
        review: [
          { guard: 'hasLostCopy', target: 'abandoning', actions: 'noteLostCopy' },
          { guard: and(['hasTurn', 'hasJob']), target: 'attempting' },
        ],
      },
      after: {
        unreadableTimeout: [
          { guard: and(['isBackup', 'isWithNode', not('hasJob')]), target: 'abandoning', actions: 'noteUnreadable' },
          { guard: and(['isMove', 'isWithNode', not('hasJob')]), target: 'abandoning', actions: 'noteUnmounted' },
          { target: 'waiting', reenter: true },
        ],
      },
    },
    // The write finishes the task, so the agent stops this actor.
    abandoning: { invoke: { src: 'abandon', input }, on: { refused: 'resting' } },
    attempting: {
      entry: ['begin', 'takeTurn'],
      exit: 'releaseTurn',
      invoke: { src: 'reportProgress', input },
      initial: 'claiming',
      on: { failed: { target: '.reporting', actions: 'noteFailure' }, interrupted: 'resting' },
      states: {
        claiming: {
          invoke: { src: 'claim', input },
          on: {
            written: [{ guard: 'mayNeedRoom', target: 'makingRoom' }, { target: 'choosing' }],
            refused: '#resting',
          },
        },
        // An image takes all its space in one step, so deleted data has to give way before that.
        makingRoom: { invoke: { src: 'makeRoom', input }, on: { succeeded: 'choosing' } },
        choosing: {
          always: [
            { guard: not('holdsMountEpoch'), target: '#resting' },
            { guard: 'isRestore', target: 'working.restoring' },
            { guard: 'isExhausted', target: 'reporting', actions: 'noteExhaustion' },
            { guard: 'isPastHooks', target: 'reporting', actions: 'noteLostSnapshot' },
            { guard: 'isPastInstant', target: 'reporting', actions: 'noteLostPoint' },
            { guard: 'hasPrecopy', target: 'working.precopying' },
            { guard: 'isBackup', target: 'working.backingUp' },
            { guard: 'isMove', target: 'working.moving' },
            { target: 'sending' },
          ],
        },
        // The work is void if the volume stops being what it was. After these states it no longer matters.
        working: {
          initial: 'backingUp',
          on: {
            review: [
              { guard: not('holdsMountEpoch'), target: '#resting' },
              { guard: 'pausesPods', actions: 'noteIdlePods' },
            ],
          },
          states: { precopying, joining, backingUp, restoring, moving },
        },
        // The snapshot counts only if the pause has lasted on every node, which the leader finds out.
        fixed: {
          id: 'fixed',
          entry: raise({ type: 'review' }),
          on: {
            review: [
              { guard: 'isSuperseded', target: '#resting' },
              { guard: 'isKept', target: 'finishingSnapshot' },
              { guard: 'isInTurn', target: '#precopied' },
            ],
          },
        },
        finishingSnapshot: {
          id: 'finishingSnapshot',
          invoke: { src: 'finishSnapshot', input },
          on: {
            succeeded: 'confirmingCopy',
            interrupted: { guard: 'isPoint', target: 'reporting', actions: 'noteLostPoint' },
            review: { guard: 'isSuperseded', target: '#resting' },
          },
        },
        confirmingCopy: { ...writing, entry: 'noteFullCopy', on: { written: 'captured' } },
        captured: {
          id: 'captured',
          always: { guard: 'mayUpload', target: 'sending' },
          on: {
            review: [
              { guard: 'isSuperseded', target: '#resting' },
              { guard: 'mayUpload', target: 'sending' },
            ],
          },
        },
        sending: {
          invoke: { src: 'transfer', input },
          on: {
            succeeded: { target: 'reporting', actions: 'noteSaved' },
            review: { guard: 'isSuperseded', target: '#resting' },
          },
        },
        reporting: { ...writing, on: { written: '#resting' } },
      },
    },
    resting: { id: 'resting', after: { rest: { target: 'waiting', actions: raise({ type: 'review' }) } } },
  },
});
