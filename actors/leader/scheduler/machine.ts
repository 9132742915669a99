// The scheduler, on the leader only: takes waiting pods one by one, places each on the view, counts it
// there at once and submits the binding under the leader's term.
//
// What always holds: no pod is placed before the view shows all that there is, which takes a new leader
// several turns; at most `bindingsInFlightMax` writes are under way; a pod that was assumed on a node is
// counted there until the state shows it bound, or its binding was refused. A binding whose fate is unknown
// is repeated as it was: were the pod placed anew, both could come true in the eyes of other pods.

import { cancel, enqueueActions, raise, setup } from 'xstate';
import type { Pod } from '../../../cluster/objects/types.ts';
import type { ObjectKey, Term } from '../../../cluster/ids.ts';
import { limits } from '../../../cluster/limits.ts';
import { schedulerLimits } from '../../../cluster/limits/scheduler.ts';
import { get } from '../../../cluster/state/query.ts';
import type { Change, Op } from '../../../cluster/state/types.ts';
import type { Unit } from '../../core/failures.ts';
import { createRecorder } from '../../core/recorder.ts';
import type { Recorder } from '../../core/recorder.ts';
import { startRoot } from '../../core/root.ts';
import { attempt, contain } from '../../core/supervisor.ts';
import { createWriter } from '../../core/writer.ts';
import type { Writer } from '../../core/writer.ts';
import type { PeerServices, SubmitOutcome } from '../../core/services.ts';
import { bindOp, isForScheduler, preemptOp, schedulerName, unschedulableOp } from './bind.ts';
import { concerns, noticeChanges, thereAlready } from './notice.ts';
import { decide } from './decision.ts';
import type { Wait } from './decision.ts';
import { profileOf } from './profile.ts';
import type { Profile } from './profile.ts';
import {
  createPodQueue, drop, hasPod, moveOne, moveUp, nextDueMs, pendingByPlace, retry, setAside, takePod,
} from './queue.ts';
import type { PodQueue } from './queue.ts';
import { createScreen } from './screening.ts';
import type { Screen } from './screening.ts';
import { updateStorageView } from './storage-view.ts';
import { assumePod, createView, forgetPod, whileAbsent } from './view.ts';
import type { ClusterView } from './view.ts';

export interface SchedulerActor {
  changes(changes: readonly Change[]): void;
  /** Where a new pod like this one would go now, or without some others. Null if nowhere, or if the view is loading. */
  predict(pod: Pod, without?: readonly Pod[]): string | null;
  /** What the planner works on, with the keys of pods that found no node. Null while the view is still loading. */
  scheduling(): { readonly view: ClusterView; readonly profile: Profile; readonly queued: readonly string[] } | null;
  figures(): SchedulerFigures;
  stop(): void;
}

/** Pods that wait now, by their place in the queue; tries since this leader's term began, by outcome. */
export interface SchedulerFigures {
  readonly pending: ReturnType<typeof pendingByPlace>;
  readonly attempts: Readonly<Record<'scheduled' | 'unschedulable' | 'error', number>>;
}

type SchedulerEvent =
  | { readonly type: 'changes'; readonly changes: readonly Change[] }
  | { readonly type: 'turn' } | { readonly type: 'due' }
  | { readonly type: 'bound'; readonly bindings: readonly Binding[]; readonly outcome: SubmitOutcome }
  | { readonly type: 'noted'; readonly refusal: Refusal; readonly outcome: SubmitOutcome | 'threw' };

/** What was written of a pod that fits nowhere. */
interface Refusal extends Wait { readonly key: string; readonly pod: Pod }

interface Binding {
  readonly key: string;
  readonly uid: string;
  readonly node: string;
  readonly resourceVersion: string;
}

interface SchedulerContext {
  readonly queue: PodQueue;
  /** What the view does not show yet of what there was at the start. */
  unseen: Iterator<Change> | null;
  readonly attempts: { scheduled: number; unschedulable: number; error: number };
  inFlight: number;
  fenced: boolean;
}

/** `isRestart`: the last scheduler threw, so this one screens what enters its view. */
export function createScheduler(services: PeerServices, term: Term, isRestart = false): SchedulerActor {
  const recorder = createRecorder(services, schedulerName);
  const view = createView(), profile = profileOf(services.schedulingPolicy);
  view.leader = services.self.name;
  const send = (event: SchedulerEvent): void => actor.send(event);
  const writer = createWriter(services, term, schedulerName, { manager: 'kube-scheduler', user: 'system:kube-scheduler' });
  const screen: Screen = isRestart
    ? createScreen(services, (changes) => send({ type: 'changes', changes })) : (changes) => changes;
  const cycle = createCycle(services, term, view, profile, recorder, writer, send);
  const machine = schedulerMachine(services, cycle, view, profile, screen);
  const actor = startRoot(machine, { id: 'scheduler', clock: services.clock });
  return {
    changes(changes) {
      const own = changes.filter(concerns);
      if (own.length > 0) actor.send({ type: 'changes', changes: own });
    },
    predict(pod, without = []) {
      const { nodeName: _, ...spec } = pod.spec;
      if (actor.snapshot().context.unseen !== null || spec.schedulerName !== schedulerName) return null;
      return whileAbsent(view, without, () => decide({ ...pod, spec, status: {} }, view, services.state(), profile).node);
    },
    scheduling() {
      const { queue: { items }, unseen } = actor.snapshot().context;
      if (unseen !== null) return null;
      return { view, profile, queued: Object.keys(items).filter((key) => items[key]?.filters.length !== 0) };
    },
    figures() {
      const { queue, attempts } = actor.snapshot().context;
      return { pending: pendingByPlace(queue), attempts };
    },
    stop() {
      actor.stop();
      recorder.stop();
      writer.stop();
    },
  };
}

/** resting ⇄ turning ⇄ full, and ended for good when the term is over. */
export function schedulerMachine(services: PeerServices, cycle: Cycle, view: ClusterView, profile: Profile, screen: Screen) {
  const now = (): number => services.nowMs();
  return setup({
    types: { context: {} as SchedulerContext, events: {} as SchedulerEvent },
    actions: {
      notice: ({ context, event }) => {
        if (event.type === 'changes') noticeChanges(view, context.queue, screen(event.changes), now(), profile);
      },
      turn: ({ context }) => {
        if (context.unseen === null) cycle.turn(context);
        else noticeChanges(view, context.queue, screen(someUnseen(context)), now(), profile);
      },
      settle: ({ context, event }) => {
        if (event.type === 'bound') cycle.bound(context, event.bindings, event.outcome);
        else if (event.type === 'noted') cycle.noted(context, event.refusal, event.outcome);
      },
    },
    guards: {
      fenced: ({ context }) => context.fenced,
      full: ({ context }) => context.inFlight >= limits.bindingsInFlightMax,
      waiting: ({ context }) => context.unseen !== null || hasPod(context.queue, now()),
    },
  }).createMachine({
    id: 'scheduler',
    context: () => ({
      queue: createPodQueue(), unseen: thereAlready(() => services.state()),
      attempts: { scheduled: 0, unschedulable: 0, error: 0 }, inFlight: 0, fenced: false,
    }),
    initial: 'deciding',
    states: {
      deciding: {
        always: [
          { guard: 'fenced', target: 'ended' },
          { guard: 'full', target: 'full' },
          { guard: 'waiting', target: 'turning' },
          { target: 'resting' },
        ],
      },
      resting: {
        entry: enqueueActions(({ context, enqueue }) => {
          const dueMs = nextDueMs(context.queue);
          if (dueMs !== null) {
            enqueue.raise({ type: 'due' }, { id: 'due', delay: Math.max(0, dueMs - now()) });
          }
        }),
        exit: cancel('due'),
        on: {
          changes: { actions: 'notice', target: 'deciding' },
          bound: { actions: 'settle', target: 'deciding' },
          noted: { actions: 'settle', target: 'deciding' },
          due: { target: 'deciding' },
        },
      },
      // A turn is an event of its own, so that the pods of one moment are weighed against the same view.
      turning: {
        entry: raise({ type: 'turn' }, { id: 'turn', delay: 0 }),
        exit: cancel('turn'),
        on: {
          changes: { actions: 'notice' },
          bound: { actions: 'settle' },
          noted: { actions: 'settle' },
          turn: { actions: 'turn', target: 'deciding' },
        },
      },
      full: {
        on: {
          changes: { actions: 'notice' },
          bound: { actions: 'settle', target: 'deciding' },
          noted: { actions: 'settle', target: 'deciding' },
        },
      },
      ended: { type: 'final' },
    },
  });
}

function someUnseen(context: SchedulerContext): readonly Change[] {
  const some: Change[] = [];
  while (context.unseen !== null && some.length < limits.looksPerTurn) {
    const next = context.unseen.next();
    if (next.done === true) context.unseen = null;
    else some.push(next.value);
  }
  return some;
}

interface Cycle {
  turn(context: SchedulerContext): void;
  bound(context: SchedulerContext, bindings: readonly Binding[], outcome: SubmitOutcome): void;
  noted(context: SchedulerContext, refusal: Refusal, outcome: SubmitOutcome | 'threw'): void;
}

function createCycle(
  services: PeerServices,
  term: Term,
  view: ClusterView,
  profile: Profile,
  recorder: Recorder,
  writer: Writer,
  send: (event: SchedulerEvent) => void,
): Cycle {
  const podAt = (key: string): Pod | null => get<Pod>(services.state(), key as ObjectKey);
  const unitOf = (key: string): Unit => ({ name: 'scheduler', key, object: () => podAt(key) });

  /** Work on this pod threw. It gives up its place, unless a binding of it may still come true. */
  function postpone(context: SchedulerContext, key: string): null {
    context.attempts.error += 1;
    if (context.queue.items[key]?.undecided === null) forgetPod(view, key as ObjectKey);
    retry(context.queue, key, 'after back-off', services.nowMs());
    return null;
  }

  function turn(context: SchedulerContext): void {
    let together: { bindings: Binding[]; ops: Op[] } = { bindings: [], ops: [] };
    const room = Math.min(limits.podsScheduledPerTurn, limits.bindingsInFlightMax - context.inFlight);
    for (let taken = 0; taken < room; taken++) {
      const next = takePod(context.queue, services.nowMs());
      if (next === null) break;
      const pod = podAt(next.key);
      if (pod === null || pod.metadata.uid !== next.item.uid || !isForScheduler(pod)) {
        drop(context.queue, next.key);
        forgetPod(view, next.key as ObjectKey);
        continue;
      }
      const node = place(context, next.key, pod);
      if (node === null) continue;
      const binding: Binding = {
        key: next.key,
        uid: pod.metadata.uid,
        node,
        resourceVersion: pod.metadata.resourceVersion,
      };
      const op = attempt(services, unitOf(next.key), () => bindOp(pod, node, services.wallMs()));
      if (op === undefined) {
        postpone(context, next.key);
        continue;
      }
      if (next.item.alone || next.item.undecided !== null) {
        submit(context, [binding], [op]);
        continue;
      }
      together.bindings.push(binding);
      together.ops.push(op);
      if (together.ops.length < limits.bindingsPerCommand) continue;
      submit(context, together.bindings, together.ops);
      together = { bindings: [], ops: [] };
    }
    if (together.ops.length > 0) submit(context, together.bindings, together.ops);
  }

  /** The node for this pod, which is counted there from now on; null if it was set aside. */
  function place(context: SchedulerContext, key: string, pod: Pod): string | null {
    const item = context.queue.items[key];
    const undecided = item?.undecided ?? null;
    if (undecided !== null && undecided.resourceVersion === pod.metadata.resourceVersion) {
      return undecided.node;
    }
    // A newer version of the pod: whatever was under way for the old one can't come true any more.
    if (item !== undefined) item.undecided = null;
    const held = view.pods.get(key as ObjectKey)?.node;
    forgetPod(view, key as ObjectKey);
    const decision = attempt(services, unitOf(key), () => decide(pod, view, services.state(), profile));
    // No change in the state announces that an assumed pod gave up its place.
    if (held !== undefined && held !== decision?.node) moveUp(context.queue, services.nowMs(), () => true);
    if (decision === undefined) return postpone(context, key);
    if (decision.node !== null) assumePod(view, key as ObjectKey, pod, decision.node);
    const { wait } = decision;
    if (wait === null) return decision.node;
    setAside(context.queue, key, wait.filters, services.nowMs());
    if (decision.node === null) {
      context.attempts[wait.reason === 'SchedulerError' ? 'error' : 'unschedulable'] += 1;
      recorder.event(pod, 'Warning', 'FailedScheduling', wait.message, term);
    } else if (item !== undefined) {
      // Reserving volumes is not a failure, so the back-off doesn't grow.
      item.attempts = 0;
      item.backoffUntilMs = services.nowMs() + schedulerLimits.volumeRecheckMs;
    }
    note(context, { key, pod, ...wait });
    return null;
  }

  /** Why the pod waits, and who goes for it: all of it comes true, or nothing. */
  function note(context: SchedulerContext, refusal: Refusal): void {
    const { key, pod, room, message, reason } = refusal, wallMs = services.wallMs();
    const ops = attempt(services, unitOf(key), () => [
      unschedulableOp(pod, message, room?.node ?? '', wallMs, reason),
      ...(room?.victims ?? []).map((victim) => preemptOp(victim, wallMs)),
      ...refusal.ops,
    ].filter((op) => op !== null));
    if (ops === undefined) return void postpone(context, key);
    if (ops.length === 0) return;
    // Assume the reservations, or the next pod would pick the same volume.
    for (const op of refusal.ops) if (op.op === 'update') updateStorageView(view.storage, op.key, op.object);
    context.inFlight += 1;
    writer.submit(ops, (outcome) => send({ type: 'noted', refusal, outcome }), false, (error) => {
      contain(services, unitOf(key), error);
      send({ type: 'noted', refusal, outcome: 'threw' });
    });
  }

  function submit(context: SchedulerContext, bindings: readonly Binding[], ops: readonly Op[]): void {
    context.inFlight += bindings.length;
    services.submit(ops, term, (outcome) => send({ type: 'bound', bindings, outcome }));
  }

  function bound(context: SchedulerContext, bindings: readonly Binding[], outcome: SubmitOutcome): void {
    context.inFlight -= bindings.length;
    context.attempts[outcome.ok ? 'scheduled' : 'error'] += bindings.length;
    for (const binding of bindings) {
      const item = context.queue.items[binding.key];
      if (outcome.ok) succeed(context, binding);
      else if (item === undefined || item.uid !== binding.uid) forgetPod(view, binding.key as ObjectKey);
      else if (outcome.refusal.reason === 'Unavailable') {
        item.undecided = { node: binding.node, resourceVersion: binding.resourceVersion };
        retry(context.queue, binding.key, 'after back-off', services.nowMs());
      } else {
        forgetPod(view, binding.key as ObjectKey);
        const shared = bindings.length > 1;
        item.alone = true;
        item.undecided = null;
        retry(context.queue, binding.key, shared ? 'at once' : 'after back-off', services.nowMs());
      }
    }
    if (!outcome.ok) refused(context, outcome);
  }

  function succeed(context: SchedulerContext, { key, uid, node }: Binding): void {
    if (context.queue.items[key]?.uid === uid) drop(context.queue, key);
    const pod = podAt(key);
    if (pod === null || pod.metadata.uid !== uid) return;
    const message = `Successfully assigned ${pod.metadata.namespace}/${pod.metadata.name} to ${node}`;
    recorder.event(pod, 'Normal', 'Scheduled', message, term);
    services.trace('scheduler', 'bound', { pod: `${pod.metadata.namespace}/${pod.metadata.name}`, node });
  }

  function noted(context: SchedulerContext, { key, pod, room, ops }: Refusal, outcome: SubmitOutcome | 'threw'): void {
    context.inFlight -= 1;
    const victims = room?.victims ?? [];
    if (outcome === 'threw' || !outcome.ok) {
      for (const op of ops) updateStorageView(view.storage, op.key, get(services.state(), op.key));
      if (outcome === 'threw') {
        // By now the pod may have had another turn.
        if (context.queue.items[key]?.place === 'unschedulable') postpone(context, key);
        return;
      }
      refused(context, outcome);
      if (['Forbidden', 'Invalid'].includes(outcome.refusal.reason)) return denied(key, pod, outcome.refusal.message);
      if (ops.length > 0) moveUp(context.queue, services.nowMs(), () => true);
      // Somebody who was to go has changed, and nobody went.
      if (victims.length > 0) moveOne(context.queue, key, services.nowMs());
      return;
    }
    for (const victim of victims) {
      const message = `Preempted by pod ${pod.metadata.uid} on node ${room?.node ?? ''}`;
      recorder.event(victim, 'Normal', 'Preempted', message, term);
    }
  }

  /** Admission would refuse the same write again, so the pod says why and waits for its next regular attempt. */
  function denied(key: string, pod: Pod, message: string): void {
    recorder.event(pod, 'Warning', 'FailedScheduling', message, term);
    const op = unschedulableOp(pod, message, '', services.wallMs());
    if (op !== null) writer.submit([op], () => undefined, false, (error) => contain(services, unitOf(key), error));
  }

  function refused(context: SchedulerContext, { refusal }: SubmitOutcome & { ok: false }): void {
    if (refusal.reason === 'Fenced') context.fenced = true;
    services.trace('scheduler', 'refused', { reason: refusal.reason, message: refusal.message });
  }

  return { turn, bound, noted };
}
