// The life of a task whose pods work only together. The queue gives it pods. When one of them stops serving, all
// return to the last checkpoint, and the others keep their nodes until the gang is whole again.

import type { PolicyTask, ProgressWindow } from '../../../world/policy/lab-policy.ts';
import { outcomeAtEnd } from '../../model/outcomes.ts';
import type { Outcome } from '../../model/outcomes.ts';
import type { GangShape, Replica, Template, Work } from '../../model/types.ts';
import type { Binding } from '../cluster.ts';
import type { Clock } from '../timeline/clock.ts';
import { Pace } from '../timeline/pace.ts';
import type { Pods } from '../timeline/pods.ts';
import type { TaskRecord } from '../timeline/task.ts';
import type { Host, Slot, SlotOwner } from '../timeline/types.ts';
import { Meter, slowestOf } from './meter.ts';
import { Progress } from './progress.ts';
import type { Attempt } from './progress.ts';
import { podRequestOf } from './room.ts';

/** What a gang needs from the run around it. */
export interface GangContext {
  readonly clock: Clock;
  readonly pods: Pods;
  nextTurn(): number;
  checkpointEveryMs(gang: Gang): number;
  /** Called after each change of `state` or of the number of pods. `podsBefore` is the number at the last call. */
  changed(gang: Gang, podsBefore: number): void;
  /** An elastic gang has just saved its work, so it could take more pods now without losing any. */
  mayGrow(gang: Gang): void;
  /** Undefined unless the policy checks progress. */
  readonly windowMs: number | undefined;
  /** The gang has worked for another window. */
  windowIsOver(gang: Gang): void;
}

/** A `queued` gang has no pods. A `damaged` one has lost some, and waits for replacements. */
export type GangState = 'queued' | 'placed' | 'damaged' | 'ended';

/** What the results need of a gang. */
export type GangRecord = TaskRecord & Pick<Gang, 'template' | 'shape' | 'progress' | 'failures' | 'everyMs'>;

/** However often an elastic gang writes checkpoints, it looks for more room at most this often. */
const growthIntervalMsMin = 60_000;

export class Gang implements SlotOwner {
  /** Counts all tasks in order of arrival. `number` counts those with the same name. */
  readonly id: number;
  readonly name: string;
  readonly number: number;
  readonly template: Template;
  readonly work: Work;
  readonly shape: GangShape;
  readonly progress: Progress;
  readonly arrivedMs: number;
  /** The replicas that have a node. */
  readonly members = new Set<Slot>();
  state: GangState = 'queued';
  /** Its place among the queued gangs of its priority. */
  turn: number;
  /** Final once the gang has ended. */
  outcome: Outcome = 'running';
  /** How many pods it had when it was last placed or repaired. */
  podsPlaced = 0;
  placedMs = 0;
  startedMs: number | null = null;
  completedMs: number | null = null;
  endedMs: number | null = null;
  /** The attempts that a failure, a preemption or the policy ended, and those that a failure ended. */
  interruptions = 0;
  failures = 0;
  /** The checkpoint interval of the latest attempt. */
  everyMs = Infinity;
  readonly #context: GangContext;
  readonly #unready = new Set<Slot>();
  /** Replicas that lost their node. They are used again, so that each keeps its number. */
  #vacant: Slot[] = [];
  #attempt: Attempt | null = null;
  /** Measures the present attempt, if the policy checks progress. */
  #meter: Meter | null = null;
  /** The nominal time of the checkpoint after which an elastic gang next looks for room. */
  #growthMs = Infinity;
  #held = { pods: 0, sinceMs: 0 };
  /** Incremented when the gang gets or gives up its pods, which invalidates the timer of `hold`. */
  #epoch = 0;

  constructor(id: number, number: number, replica: Replica & { readonly work: Work }, context: GangContext) {
    this.id = id;
    this.turn = context.nextTurn();
    this.name = replica.name ?? 'task';
    this.number = number;
    this.template = replica.template;
    this.work = replica.work;
    this.shape = replica.work.gang ?? { size: 1 };
    this.progress = new Progress(this.work, this.shape.size);
    this.arrivedMs = context.clock.nowMs;
    this.#context = context;
    context.pods.availability.change(null, this.shape.size, 0);
    this.#record('arrived');
    context.clock.at(replica.untilMs, () => this.end('left'));
  }

  get podsMin(): number {
    return this.shape.min ?? this.shape.size;
  }

  get bindings(): Binding[] {
    return [...this.members].map(({ binding }) => binding as Binding);
  }

  /** When its time limit ends the gang at the latest, unless it is interrupted. */
  get deadlineMs(): number {
    const { sinceMs = this.#context.clock.nowMs, pods = this.podsPlaced } = this.#attempt ?? {};
    return sinceMs + this.limitMsWith(pods);
  }

  /** An elastic gang with fewer pods is slower, and gets that much more time. */
  limitMsWith(pods: number): number {
    return Math.ceil(((this.work.limitMs ?? Infinity) * this.shape.size) / pods);
  }

  /** What a policy may know. The work is left out, because a real scheduler doesn't know it. */
  describe(): PolicyTask {
    const { id, name, template, arrivedMs, interruptions, failures } = this;
    const { checkpoint, limitMs = null } = this.work;
    return {
      id,
      name,
      labels: template.labels,
      priority: template.spec.priority ?? 0,
      request: { ...podRequestOf(template) },
      pods: this.shape.size,
      podsMin: this.podsMin,
      arrivedMs,
      timeLimitMs: limitMs,
      ranMs: this.progress.ranMs + Math.max(0, this.#context.clock.nowMs - (this.#attempt?.workFromMs ?? Infinity)),
      interruptions,
      failures,
      checkpoint: checkpoint
        ? { everyMs: checkpoint.every, takesMs: checkpoint.takes, restoreMs: checkpoint.restore }
        : null,
    };
  }

  /** Starts pods on these bindings. With none, an elastic gang goes on with the pods that it has. */
  add(bindings: readonly Binding[]): void {
    const { pods, clock } = this.#context;
    this.#closeAttempt('lost');
    if (this.state === 'queued') this.placedMs = clock.nowMs;
    // No attempt may begin before the last pod is bound.
    this.state = 'damaged';
    for (const binding of bindings) {
      const slot = this.#vacant.pop() ?? this.#newSlot();
      this.members.add(slot);
      this.#unready.add(slot);
      pods.bind(slot, binding);
    }
    this.podsPlaced = this.members.size;
    this.#epoch += 1;
    this.#enter('placed');
    this.#resume();
  }

  notice(slot: Slot): void {
    if (this.state === 'ended' || !this.members.has(slot)) return;
    if (slot.ready) this.#unready.delete(slot);
    else this.#unready.add(slot);
    if (!slot.ready && slot.starting === null && this.#interrupt()) this.failures += 1;
    if (slot.binding === null) this.#lose(slot);
    this.#resume();
  }

  changeSpeed(): void {
    const attempt = this.#attempt;
    if (!attempt?.pace) return;
    const { nowMs } = this.#context.clock;
    attempt.pace.change(nowMs, slowestOf(this.#hosts));
    this.#meter?.update(nowMs);
    this.#completeLater(attempt);
    this.#growLater(attempt);
  }

  /** What a policy may know of the window that is over. Null if the gang has been interrupted since. */
  endWindow(): ProgressWindow | null {
    const { clock, pods } = this.#context;
    if (this.#attempt === null || this.#meter === null) return null;
    if (clock.nowMs < this.#attempt.workFromMs + (this.#context.windowMs ?? 0)) return null;
    this.#endWindowLater(this.#attempt, clock.nowMs);
    return {
      ...this.#meter.read(clock.nowMs),
      unsavedMs: this.progress.unsavedMs(this.#attempt, clock.nowMs),
      restartMs: pods.startupMsOf(this.template) + (this.shape.restart ?? 0) + (this.work.checkpoint?.restore ?? 0),
    };
  }

  /** Returns to the last checkpoint, with pods on these bindings in place of the `leaving` ones. */
  replace(leaving: readonly Slot[], bindings: readonly Binding[]): void {
    const { pods } = this.#context;
    this.#interrupt();
    for (const slot of leaving) {
      this.members.delete(slot);
      this.#vacant.push(slot);
      pods.displace(slot, 'gave-way', null, 'restart by the policy');
    }
    pods.totals.planned += leaving.length;
    this.add(bindings);
  }

  preempt(reason: string): void {
    const { totals, availability, latestCause } = this.#context.pods;
    totals.preempted += this.members.size;
    availability.ledger.charge('preemptions', latestCause, this.members.size);
    this.#requeue('preempted', reason);
  }

  /** The gang's record, as if it ended now unless it has already. The gang itself goes on. */
  record(): GangRecord {
    const { name, number, work, template, shape, arrivedMs, startedMs, interruptions, failures, everyMs } = this;
    const { nowMs } = this.#context.clock;
    let { progress, outcome, completedMs } = this;
    if (this.state !== 'ended') {
      progress = progress.copy();
      if (this.#attempt === null) progress.podMs.waiting += this.#held.pods * (nowMs - this.#held.sinceMs);
      else progress.close(this.#attempt, nowMs, 'useful');
      if (this.#isDue()) completedMs = nowMs;
      outcome = this.#isDue() ? 'completed' : outcomeAtEnd(this.#attempt !== null, startedMs);
    }
    const { ranMs, lostMs, slowMs } = progress;
    const times = { arrivedMs, startedMs, completedMs, endedMs: this.endedMs ?? nowMs, ranMs, lostMs, slowMs };
    return { name, number, work, template, shape, progress, outcome, interruptions, failures, everyMs, ...times };
  }

  end(cause: 'never-started' | 'left' | 'timed-out' | 'completed'): void {
    if (this.state === 'ended') return;
    const { pods, clock } = this.#context;
    const event = this.#isDue() ? 'completed' : cause;
    if (event === 'completed') this.completedMs = clock.nowMs;
    this.endedMs = clock.nowMs;
    this.outcome = event;
    this.#closeAttempt(event === 'timed-out' ? 'lost' : 'useful');
    pods.totals.unplaced += Math.max(0, this.podsMin - this.members.size);
    this.state = 'ended';
    this.#record(event);
    for (const slot of [...this.members, ...this.#vacant]) pods.leaveGang(slot);
    pods.availability.change(null, -this.shape.size, 0);
    this.members.clear();
    this.#unready.clear();
    this.#vacant = [];
    this.#enter('ended');
  }

  /** The name in events.csv. It includes the number, because the replica there is one of the gang's pods. */
  get #title(): string {
    return `${this.name}#${this.number}`;
  }

  get #hosts(): Host[] {
    return this.bindings.map(({ node }) => this.#context.pods.host(node));
  }

  #newSlot(): Slot {
    return this.#context.pods.joinGang(this, this.#title, this.members.size + 1, this.template);
  }

  #lose(slot: Slot): void {
    this.members.delete(slot);
    this.#unready.delete(slot);
    this.#vacant.push(slot);
    const { hold } = this.shape;
    const epoch = this.#epoch;
    if (this.state === 'placed' && hold !== undefined) {
      this.#context.clock.after(hold, () => {
        if (this.#epoch === epoch && this.state === 'damaged') this.#requeue('gave-way', 'no replacement in time');
      });
    }
    this.#enter('damaged');
  }

  #requeue(event: 'preempted' | 'gave-way', reason: string): void {
    const { pods } = this.#context;
    this.#interrupt();
    const slots = [...this.members];
    this.members.clear();
    this.#unready.clear();
    this.#vacant = this.#vacant.concat(slots);
    for (const slot of slots) pods.displace(slot, event, pods.latestCause, reason);
    this.#epoch += 1;
    this.#enter('queued');
  }

  #enter(state: GangState): void {
    const podsBefore = this.#held.pods;
    this.#countWaiting();
    this.state = state;
    this.#context.changed(this, podsBefore);
  }

  /** Counts the time for which the gang has held pods without an attempt. */
  #countWaiting(): void {
    const { nowMs } = this.#context.clock;
    if (this.#attempt === null) this.progress.podMs.waiting += this.#held.pods * (nowMs - this.#held.sinceMs);
    this.#held = { pods: this.members.size, sinceMs: nowMs };
  }

  /** Begins an attempt once every pod is ready or starting, and its work once all are ready. */
  #resume(): void {
    if (this.state !== 'placed') return;
    if (this.#attempt === null && this.#unready.values().every(({ starting }) => starting !== null)) this.#begin();
    if (this.#attempt?.workFromMs === Infinity && this.#unready.size === 0) this.#startWork(this.#attempt);
  }

  #begin(): void {
    const { clock } = this.#context;
    this.#countWaiting();
    this.everyMs = this.#context.checkpointEveryMs(this);
    const { everyMs, members } = this;
    const attempt = { pods: members.size, sinceMs: clock.nowMs, everyMs, workFromMs: Infinity, pace: null };
    this.#attempt = attempt;
    this.#during(attempt, this.deadlineMs, () => this.#reachLimit());
  }

  /** An attempt that saved nothing would repeat for ever, so it times out even with `requeue`. */
  #reachLimit(): void {
    if (this.work.requeue !== true || this.#isDue()) return this.end('timed-out');
    const { doneMs } = this.progress;
    this.#closeAttempt('lost');
    if (this.progress.doneMs === doneMs) return this.end('timed-out');
    this.turn = this.#context.nextTurn();
    this.#requeue('gave-way', 'time limit');
  }

  #startWork(attempt: Attempt): void {
    const { clock, pods } = this.#context;
    // The pods that were kept start their programs again too, side by side with the new ones.
    const readyMs = Math.max(clock.nowMs, attempt.sinceMs + pods.startupMsOf(this.template));
    const restartMs = this.progress.attemptsMs === 0 ? 0 : (this.shape.restart ?? 0);
    const restoreMs = this.progress.doneMs === 0 ? 0 : (this.work.checkpoint?.restore ?? 0);
    attempt.workFromMs = readyMs + restartMs + restoreMs;
    this.startedMs ??= clock.nowMs;
    const hosts = this.#hosts;
    attempt.pace = new Pace(attempt.workFromMs, slowestOf(hosts));
    this.#completeLater(attempt);
    const mayGrow = attempt.pods < this.shape.size && attempt.everyMs < Infinity;
    this.#growthMs = mayGrow ? attempt.workFromMs + this.#growthIntervalMs(attempt) : Infinity;
    this.#growLater(attempt);
    if (this.#context.windowMs === undefined) return;
    this.#meter = new Meter([...new Set(hosts)], attempt.workFromMs);
    this.#endWindowLater(attempt, attempt.workFromMs);
  }

  /** A change of speed outdates this timer and that of `#growLater`, so both check the time again. */
  #completeLater(attempt: Attempt): void {
    this.#during(attempt, this.progress.dueMs(attempt), () => {
      if (this.#isDue()) this.end('completed');
    });
  }

  #growLater(attempt: Attempt): void {
    const growthAtMs = (): number => attempt.pace?.timeOf(this.#growthMs) ?? Infinity;
    this.#during(attempt, growthAtMs(), () => {
      if (growthAtMs() !== this.#context.clock.nowMs) return;
      this.#context.mayGrow(this);
      this.#growthMs += this.#growthIntervalMs(attempt);
      this.#growLater(attempt);
    });
  }

  #growthIntervalMs(attempt: Attempt): number {
    const periodMs = this.progress.periodMs(attempt);
    return Math.ceil(growthIntervalMsMin / periodMs) * periodMs;
  }

  #endWindowLater(attempt: Attempt, fromMs: number): void {
    this.#during(attempt, fromMs + (this.#context.windowMs ?? Infinity), () => this.#context.windowIsOver(this));
  }

  /** Sets a timer that does nothing if the attempt is over by then. */
  #during(attempt: Attempt, atMs: number, run: () => void): void {
    this.#context.clock.at(atMs, () => {
      if (this.#attempt === attempt) run();
    });
  }

  #isDue(): boolean {
    return this.#attempt !== null && this.progress.dueMs(this.#attempt) <= this.#context.clock.nowMs;
  }

  /** Returns whether an attempt ended. Work that is complete at this very instant is safe. */
  #interrupt(): boolean {
    if (this.#attempt === null || this.#isDue()) return false;
    this.#closeAttempt('lost');
    this.interruptions += 1;
    this.#record('interrupted');
    return true;
  }

  #closeAttempt(unsaved: 'useful' | 'lost'): void {
    if (this.#attempt === null) return;
    const { nowMs } = this.#context.clock;
    this.progress.close(this.#attempt, nowMs, unsaved);
    this.#held.sinceMs = nowMs;
    this.#attempt = null;
    this.#meter = null;
  }

  #record(event: string): void {
    this.#context.pods.addEvent({ event, name: this.#title });
  }
}
