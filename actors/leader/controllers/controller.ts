// The one machine under all controllers: it takes keys from a queue, asks a pure `reconcile` what to write,
// submits that under the leader's term and looks again when it is written or refused.
//
// State and liveness are local, so no expectations are kept: a key whose commands are in flight waits for
// their outcomes, and by then the state shows what they did. Conflict and every other refusal means: look
// again after a back-off. Fenced means that another leader is at work: the machine ends. Where webhooks have
// a say in what is to be written, they are asked, and the key is gone through again with their answers and
// the same draws, as the API does with a request.
// A new leader's controllers go through everything that there is, some in each turn, as the queue gets empty:
// what changes meanwhile does not wait for the rest, nor do heartbeats.
// A throw in `reconcile` or in the admission of its writes fails that key alone, which is retried with back-off.
// What always holds: a key has commands of one reconciliation in flight at a time, and at most
// `controllerCommandsInFlightMax` reconciliations of one controller are in flight.

import { cancel, enqueueActions, raise, setup } from 'xstate';
import { deadlineExceeded } from '../../../cluster/protocol/status.ts';
import { requestId } from '../../../cluster/ids.ts';
import type { ObjectKey, Term } from '../../../cluster/ids.ts';
import { isWanted } from '../../../cluster/protocol/call.ts';
import type { Answers, Callout } from '../../../cluster/protocol/call.ts';
import type { ApiContext } from '../../../cluster/protocol/request.ts';
import type { Problem } from '../../../cluster/protocol/status.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import { limits } from '../../../cluster/limits.ts';
import { get } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import type { Change, Op, Refusal } from '../../../cluster/state/types.ts';
import { newThinking } from '../../core/callouts.ts';
import type { Thinking } from '../../core/callouts.ts';
import type { Unit } from '../../core/failures.ts';
import type { Recorder } from '../../core/recorder.ts';
import { startRoot } from '../../core/root.ts';
import type { PeerServices, SubmitOutcome } from '../../core/services.ts';
import { contain } from '../../core/supervisor.ts';
import { createWriter, refusalOf } from '../../core/writer.ts';
import { createKeyFinder, retryMs } from './keys.ts';
import type { KeyFinder } from './keys.ts';
import { createPutOff } from './put-off.ts';
import { add, createQueue, done, hasReady, hasRoom, nextDueMs, pause, readyKeys, take } from './queue.ts';
import type { WorkQueue } from './queue.ts';
import { createCulprits } from './culprits.ts';
import type { PerObject } from './culprits.ts';
import { controllerManager } from '../../../cluster/api/internal/write.ts';
import type { Author } from '../../../cluster/api/internal/write.ts';
import { countVisits, objectsVisited } from '../../../cluster/state/work.ts';

/** Something to say of an object once (and if) what it is about has been written. */
export interface Note {
  readonly object: KubeObject;
  readonly type: 'Normal' | 'Warning';
  readonly reason: string;
  readonly message: string;
}

/** Operations that take effect together or not at all. */
export interface Step {
  readonly ops: readonly Op[];
  /** If admission refuses some of the operations, the others are still written. */
  readonly independent?: boolean;
  readonly notes?: readonly Note[];
  /** What to say if it is refused for good reason: the refusal's message is appended. */
  readonly refused?: Note;
  /** Refused by admission already: there is nothing to submit, and it is as if the log had refused it. */
  readonly denied?: Problem;
  /** Where one key serves many objects: the one that backs off, in place of the key, if this is refused. */
  readonly about?: KubeObject;
}

const callsOf = ({ denied }: Step): readonly Callout[] =>
  denied !== undefined && isWanted(denied) ? denied.calls : [];

export interface Reconciliation {
  readonly steps: readonly Step[];
  /** Look again after this, though nothing changed. Only heeded where nothing is written. */
  readonly requeueAfterMs?: number;
  /** As in `ControllerDefinition`, for this reconciliation alone. */
  readonly isPaced?: boolean;
  readonly canWait?: boolean;
  /** Events that go with no write, such as why an object is waiting. */
  readonly notes?: readonly Note[];
}

/** What a reconciliation needs besides the state. */
export interface ReconcileContext {
  readonly nowWallMs: number;
  newUid(): string;
  /** Five characters for the name of a new object, from the alphabet that Kubernetes uses. */
  suffix(): string;
  /** The last refusal of this key's commands, if they were not accepted since. */
  readonly refusal: Omit<Refusal, 'reason'> & { readonly reason: string } | null;
  /** What webhooks have answered so far; left out where none can be asked. */
  readonly answers?: Answers;
  /** Some were asked for this key already. */
  readonly asked?: boolean;
  /** Queues this key again. For a later callback that brings something which is not in the state. */
  wake?(): void;
  /** The leader has a backlog. */
  readonly isBacklogged?: boolean;
  /** For a key that serves many objects. */
  readonly each?: PerObject;
}

export interface ControllerDefinition {
  /** Set by the table of controllers. */
  readonly author?: Author;
  readonly name: string;
  /** The component that its Events name as their source. */
  readonly component: string;
  /**
   * A key of this controller rests after a reconciliation that has read many objects, and while the leader has a
   * backlog. Many changes then share one reconciliation. Not for a controller on which a fenced failover waits.
   */
  readonly isPaced?: boolean;
  /** Its writes only report or prepare, so a backlog puts them off for a while. */
  readonly canWait?: boolean;
  /** The keys that a change may concern. Every key holds a slash. */
  readonly keysOf: (state: State, change: Change) => readonly string[];
  /**
   * All keys, for the start; taken a few at a time, while the state moves on. An empty one stands for an
   * object that has none: without it, a walk over 100,000 of them would have no place to rest.
   */
  readonly allKeys: (state: State) => Iterable<string>;
  /** Whether there is nothing to go through at the start, so that the controller need not take a turn. */
  readonly startsIdle?: (state: State) => boolean;
  readonly reconcile: (state: State, key: string, context: ReconcileContext) => Reconciliation;
  /** For a controller with memory: work on this key threw, so drop what is remembered about it. */
  readonly forget?: (key: string) => void;
}

export interface Controller {
  /** The keys to pass to `wake` for this change. It contains its own failures. */
  keysOf(change: Change): readonly string[];
  changes(changes: readonly Change[]): void;
  /** Look at these keys again for a reason that is not in the state. */
  wake(keys: readonly string[]): void;
  /** Look at all keys again. */
  resync(): void;
  figures(): QueueFigures;
  stop(): void;
}

/** Since this leader's term began; `depth`: keys that wait for their turn now. */
export interface QueueFigures {
  readonly name: string; readonly depth: number; readonly adds: number; readonly retries: number;
}

export const nothing: Reconciliation = { steps: [] };

type ControllerEvent =
  | { readonly type: 'keys'; readonly keys: readonly string[] }
  | { readonly type: 'resync' }
  | { readonly type: 'turn' }
  | { readonly type: 'due' }
  | {
      readonly type: 'outcome';
      readonly key: string;
      readonly step: number;
      readonly outcome: SubmitOutcome | Thrown;
    }
  | { readonly type: 'answered'; readonly key: string; readonly inTime: boolean };

/** Work on a key threw, and the key must rest this long. */
interface Thrown { readonly restMs: number }

interface ControllerInput { readonly worker: Worker; nowMs(): number }

interface ControllerContext extends ControllerInput {
  readonly queue: WorkQueue;
  /** What is left of all keys; null when they have been gone through. */
  walk: Iterator<string> | null;
  /** Keys whose commands are in flight. */
  readonly pending: Record<string, Pending>;
  inFlight: number;
  opsInFlight: number;
  /** By key: why its last commands were refused. */
  readonly refusals: Record<string, NonNullable<ReconcileContext['refusal']>>;
  fenced: boolean;
}

const isFull = ({ inFlight, opsInFlight }: ControllerContext): boolean =>
  inFlight >= limits.controllerCommandsInFlightMax || opsInFlight >= limits.controllerOpsInFlightMax;

interface Pending { readonly steps: readonly Step[]; open: number; failed: boolean; restMs?: number; batches?: { won?: true; lost?: true } }

export function createController(
  services: PeerServices, term: Term, recorder: Recorder, definition: ControllerDefinition,
  unitName = `controllers/${definition.name}`,
): Controller {
  const send = (event: ControllerEvent): void => actor.send(event);
  const finder = createKeyFinder(services, unitName, definition, () => send({ type: 'resync' }));
  const worker = createWorker(services, term, recorder, definition, { unitName, finder, send });
  const actor = startRoot(machine, {
    id: `controllers/${definition.name}`, clock: services.clock,
    input: { worker, nowMs: () => services.nowMs() },
  });
  return {
    keysOf: finder.keysOf,
    changes(changes) {
      const keys = changes.flatMap(finder.keysOf);
      if (keys.length > 0) actor.send({ type: 'keys', keys });
    },
    wake(keys) { actor.send({ type: 'keys', keys }); },
    resync() { send({ type: 'resync' }); },
    figures() {
      const { queue } = actor.snapshot().context, { adds, retries } = queue;
      return { name: definition.name, depth: readyKeys(queue), adds, retries };
    },
    stop() {
      actor.stop();
      worker.stop();
      finder.stop();
    },
  };
}

/**
 * resting ⇄ turning ⇄ full, and ended for good when the term is over. One for all controllers, for
 * each new leader starts dozens.
 */
export const machine = setup({
  types: { context: {} as ControllerContext, events: {} as ControllerEvent, input: {} as ControllerInput },
  actions: {
    add: ({ context, event }) => {
      if (event.type === 'keys') for (const key of event.keys) add(context.queue, key, context.nowMs());
    },
    resync: ({ context }) => { context.queue.overflowed = true; },
    work: ({ context }) => context.worker.work(context),
    settle: ({ context, event }) => {
      const { worker } = context;
      if (event.type === 'outcome') worker.settle(context, event.key, event.step, event.outcome);
      else if (event.type === 'answered') worker.answered(context, event.key, event.inTime);
    },
  },
  guards: {
    hasNewKey: ({ context, event }) => event.type === 'keys' && event.keys.some((key) => !(key in context.queue.items)),
    fenced: ({ context }) => context.fenced,
    full: ({ context }) => isFull(context),
    ready: ({ context }) => hasReady(context.queue, context.nowMs()) || context.worker.walks(context),
  },
}).createMachine({
  id: 'controller',
  context: ({ input }) => ({
    ...input, queue: createQueue(), walk: input.worker.firstWalk(), pending: {}, inFlight: 0, opsInFlight: 0, refusals: {},
    fenced: false,
  }),
  initial: 'deciding',
  on: { resync: { actions: 'resync', target: '.deciding' } },
  states: {
    deciding: {
      always: [
        { guard: 'fenced', target: 'ended' },
        { guard: 'full', target: 'full' },
        { guard: 'ready', target: 'turning' },
        { target: 'resting' },
      ],
    },
    resting: {
      entry: enqueueActions(({ context, enqueue }) => {
        const dueMs = nextDueMs(context.queue);
        if (dueMs !== null) {
          enqueue.raise({ type: 'due' }, { id: 'due', delay: Math.max(0, dueMs - context.nowMs()) });
        }
      }),
      exit: cancel('due'),
      on: {
        // The common case skips `deciding`, which saves a transition.
        keys: [{ guard: 'hasNewKey', actions: 'add', target: 'turning' }, { actions: 'add', target: 'deciding' }],
        outcome: { actions: 'settle', target: 'deciding' },
        answered: { actions: 'settle', target: 'deciding' },
        due: { target: 'deciding' },
      },
    },
    // A turn is an event of its own, so that the changes of one moment meet in one reconciliation.
    turning: {
      entry: raise({ type: 'turn' }, { id: 'turn', delay: 0 }),
      exit: cancel('turn'),
      on: {
        keys: { actions: 'add' },
        outcome: { actions: 'settle' },
        answered: { actions: 'settle' },
        turn: { actions: 'work', target: 'deciding' },
      },
    },
    full: {
      on: {
        keys: { actions: 'add' },
        outcome: { actions: 'settle', target: 'deciding' },
        answered: { actions: 'settle', target: 'deciding' },
      },
    },
    ended: { type: 'final' },
  },
});

interface Worker {
  firstWalk(): Iterator<string> | null;
  /** There are keys left to go through, and room for them. */
  walks(context: ControllerContext): boolean;
  work(context: ControllerContext): void;
  settle(context: ControllerContext, key: string, step: number, outcome: SubmitOutcome | Thrown): void;
  /** Webhooks that were asked for this key have answered, or would take too long. */
  answered(context: ControllerContext, key: string, inTime: boolean): void;
  stop(): void;
}

function createWorker(
  services: PeerServices, term: Term, recorder: Recorder, definition: ControllerDefinition,
  { unitName, finder, send }: { unitName: string; finder: KeyFinder; send: (event: ControllerEvent) => void },
): Worker {
  const { callouts } = services;
  const writer = createWriter(services, term, definition.name, definition.author ?? { manager: controllerManager });
  const culprits = createCulprits(services, unitName);
  /** Of keys that wait for webhooks. */
  const thinkings = new Map<string, Thinking>();
  const draw = (): ApiContext => ({
    nowWallMs: services.wallMs(), uid: () => services.newUid(), suffix: () => suffix(services),
    peer: { ready: true, notReadyReason: '', serverAddress: '' },
  });

  const unitOf = (key: string): Unit => ({ name: unitName, key, object: () => get(services.state(), key as ObjectKey) });

  function threw(key: string, error: unknown): Thrown {
    const count = contain(services, unitOf(key), error);
    definition.forget?.(key);
    return { restMs: retryMs(count) };
  }

  const walks = ({ walk, queue }: ControllerContext): boolean =>
    (walk !== null || queue.overflowed) && hasRoom(queue);

  /** No further than there is work for this turn: what is not in the queue takes no room in it. */
  function walkOn(context: ControllerContext): void {
    const { queue } = context;
    for (let looks = 0; looks < limits.looksPerTurn && walks(context); looks++) {
      if (context.walk === null) {
        queue.overflowed = false;
        context.walk = finder.allKeys();
      }
      if (queue.ready.entries.size >= limits.controllerKeysPerTurn) return;
      const next = context.walk.next();
      if (next.done === true) context.walk = null;
      else if (next.value !== '') add(queue, next.value, services.nowMs());
    }
  }

  function work(context: ControllerContext): void {
    const { queue } = context;
    walkOn(context);
    const visitsMax = objectsVisited() + limits.visitsPerTurn;
    for (let turns = 0; turns < limits.controllerKeysPerTurn && objectsVisited() < visitsMax; turns++) {
      if (isFull(context)) return;
      const key = take(queue, services.nowMs());
      if (key === null) return;
      reconcile(context, key);
    }
  }

  function plan(context: ControllerContext, key: string, thinking: Thinking): Reconciliation {
    services.failures?.probe?.(unitOf(key));
    const { nowWallMs, uid, suffix: nextSuffix, answers } = thinking.context();
    return definition.reconcile(services.state(), key, {
      nowWallMs, newUid: uid, suffix: nextSuffix, refusal: context.refusals[key] ?? null,
      ...callouts === undefined || answers === undefined ? {} : { answers }, asked: thinking.rounds > 0,
      wake: () => send({ type: 'keys', keys: [key] }), each: culprits, isBacklogged: services.isBacklogged?.() === true,
    });
  }

  const putOff = createPutOff(services, (keys) => send({ type: 'keys', keys }));

  /** The plan without the steps that have to wait. */
  function planNow(context: ControllerContext, key: string, thinking: Thinking): Reconciliation {
    if (definition.canWait === true) return putOff.holds(key) ? nothing : plan(context, key, thinking);
    const planned = plan(context, key, thinking);
    if (planned.canWait === true && planned.steps.length > 0) return putOff.holds(key) ? { ...planned, steps: [] } : planned;
    putOff.forget(key);
    return planned;
  }

  function pauseAfter(visits: number): number {
    if (services.isBacklogged?.() === true) {
      const inProportionMs = Math.min(limits.backlogPauseMsMax, visits / limits.visitsPerBacklogPausedMs);
      return Math.max(limits.controllerPauseMsMax, inProportionMs);
    }
    return visits < limits.pausedVisitsMin ? 0 : Math.min(limits.controllerPauseMsMax, visits / limits.visitsPerPausedMs);
  }

  function reconcile(context: ControllerContext, key: string): void {
    const thinking = thinkings.get(key) ?? newThinking(requestId(`${definition.name}/${key}`), draw, true);
    // A rest that ends while the plan is made must still bring the key back.
    const restMs = culprits.waitMs();
    const visitedBefore = objectsVisited();
    let planned: Reconciliation;
    try {
      planned = planNow(context, key, thinking);
    } catch (error) {
      thinkings.delete(key);
      done(context.queue, key, { result: 'failed', requeueAfterMs: null, ...threw(key, error) }, services.nowMs());
      return;
    }
    const pauseMs = (planned.isPaced ?? definition.isPaced) === true ? pauseAfter(objectsVisited() - visitedBefore) : 0;
    if (pauseMs > 0) pause(context.queue, key, services.nowMs(), pauseMs);
    const { notes = [] } = planned;
    const steps = planned.steps.filter(({ about }) => about === undefined || !culprits.isResting(about));
    const waits = [planned.requeueAfterMs ?? null, restMs, culprits.waitMs()].filter((ms) => ms !== null);
    const calls = steps.flatMap(callsOf);
    if (calls.length > 0 && callouts !== undefined) {
      thinkings.set(key, thinking);
      context.inFlight += 1;
      callouts.ask(thinking, calls, (done) => send({ type: 'answered', key, inTime: done === 'answered' }));
      return;
    }
    thinkings.delete(key);
    notes.forEach(say);
    if (steps.length === 0) {
      delete context.refusals[key];
      done(
        context.queue,
        key,
        { result: 'nothing', requeueAfterMs: waits.length === 0 ? null : Math.min(...waits) },
        services.nowMs(),
      );
      return;
    }
    context.pending[key] = { steps, open: steps.length, failed: false };
    context.inFlight += 1;
    for (const { ops } of steps) context.opsInFlight += ops.length;
    steps.forEach(({ ops, denied, independent }, step) => {
      const settled = (outcome: SubmitOutcome | Thrown): void => send({ type: 'outcome', key, step, outcome });
      if (denied !== undefined) return settled(refusalOf(denied));
      countVisits(ops.length * limits.visitsPerWrite);
      const ordered = key in context.refusals ? deletionsFirst(ops) : ops;
      writer.submit(ordered, settled, independent, (error) => settled(threw(key, error)));
    });
  }

  function settle(context: ControllerContext, key: string, at: number, outcome: SubmitOutcome | Thrown): void {
    const pending = context.pending[key];
    const step = pending?.steps[at];
    if (pending === undefined || step === undefined) return;
    pending.open -= 1;
    context.opsInFlight -= step.ops.length;
    if ('restMs' in outcome) {
      if (step.about === undefined) Object.assign(pending, outcome, { failed: true });
      else culprits.failed(step.about);
    } else if (outcome.ok) {
      if (step.independent) (pending.batches ??= {}).won = true;
      for (const note of step.notes ?? []) say(note);
    } else refuse(context, key, pending, step, outcome);
    if (pending.open > 0) return;
    delete context.pending[key];
    context.inFlight -= 1;
    // Of many batches, one usually loses a race. Backing off for that would stall work that is getting on.
    if (pending.batches?.lost && !pending.batches.won) pending.failed = true;
    if (!pending.failed) delete context.refusals[key];
    const result = pending.failed ? 'failed' : 'written';
    done(context.queue, key, { result, requeueAfterMs: null, restMs: pending.restMs }, services.nowMs());
  }

  function refuse(
    context: ControllerContext,
    key: string,
    pending: Pending,
    step: Step,
    { refusal }: SubmitOutcome & { ok: false },
  ): void {
    const { reason, message } = refusal;
    if (step.about !== undefined) culprits.failed(step.about);
    else if (step.independent && (reason === 'Conflict' || reason === 'NotFound')) (pending.batches ??= {}).lost = true;
    else pending.failed = true;
    if (reason === 'Fenced') context.fenced = true;
    // A lost race says nothing of the object; what is forbidden or invalid does.
    else if (reason === 'Forbidden' || reason === 'Invalid') {
      context.refusals[key] = refusal;
      if (step.refused !== undefined) say({ ...step.refused, message: `${step.refused.message}${message}` });
    } else if (step.refused !== undefined && 'code' in refusal) {
      // The state is full. Smaller batches may still fit, but an Event would not.
      context.refusals[key] = refusal;
    }
    services.trace('controller', 'refused', { controller: definition.name, key, reason, message });
  }

  function answered(context: ControllerContext, key: string, inTime: boolean): void {
    context.inFlight -= 1;
    if (inTime) return reconcile(context, key);
    thinkings.delete(key);
    context.refusals[key] = { reason: 'Forbidden', message: deadlineExceeded };
    done(context.queue, key, { result: 'failed', requeueAfterMs: null }, services.nowMs());
  }

  const say = ({ object, type, reason, message }: Note): void =>
    recorder.event(object, type, reason, message, term);

  return {
    firstWalk: () => finder.startsIdle() ? null : finder.allKeys(),
    walks, work, settle, answered,
    stop() {
      for (const { id } of thinkings.values()) callouts?.close(id);
      thinkings.clear();
      putOff.stop();
      writer.stop();
    },
  };
}

/** Quotas are charged in the order of the operations, so after a refusal a command frees what it replaces first. */
const deletionsFirst = (ops: readonly Op[]): readonly Op[] =>
  ops.toSorted((a, b) => Number(b.op === 'delete') - Number(a.op === 'delete'));

const alphabet = 'bcdfghjklmnpqrstvwxz2456789';

function suffix(services: PeerServices): string {
  let text = '';
  for (let i = 0; i < 5; i++) text += alphabet[services.random.below(alphabet.length)] ?? '';
  return text;
}
