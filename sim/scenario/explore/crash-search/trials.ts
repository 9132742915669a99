// Tries crash states within a budget, each set of files only once, and counts the trials.
//
// With a pool, the upcoming states are tried ahead of their turn. A trial counts only once the search asks for it, so
// the search takes the same course with any number of threads.

import { setImmediate, setTimeout } from 'node:timers/promises';
import { BadInput } from '../../../world/artefact.ts';
import type { Course } from '../../runner/crash-trial/course.ts';
import { crashText, resultOf } from '../../runner/crash-trial/description.ts';
import type { HostObserver } from '../../runner/crash-trial/host.ts';
import { isFinding, remainsOf, tryState } from '../../runner/crash-trial/trial.ts';
import type { Crash, Damage, Remains, CrashTrial } from '../../runner/crash-trial/trial.ts';
import type { ScenarioResult } from '../../runner/result.ts';
import { attempt, OutOfTime } from './attempt.ts';
import type { Pool } from './pool.ts';

export interface Task {
  readonly crash: Crash;
  /** A costly watch for a late failure may be left out. */
  readonly mayBeBrief: boolean;
  /** An equal state's brief trial won't do. */
  readonly needsWatch?: boolean;
}

type Facts = Pick<Remains, 'key' | 'lost' | 'digest'>;

interface Ahead extends Facts {
  /** Absent if an equal state has been tried, or is being tried. */
  readonly trial: Promise<CrashTrial> | undefined;
}

export interface Tried extends Pick<Remains, 'crash' | 'lost' | 'digest'> {
  /** Undefined if the application came back, or if the state wasn't judged. */
  readonly damage: Damage | undefined;
  readonly isBroken: boolean;
  /** False if a program met a limit of the simulator. */
  readonly isJudged: boolean;
  /** Undefined if an equal state was tried before. */
  readonly trial: CrashTrial | undefined;
}

export interface Budget {
  readonly deadlineMs: number;
  readonly triesMax: number;
  readonly signal: AbortSignal | undefined;
}

export const isOver = ({ deadlineMs, signal }: Budget): boolean =>
  performance.now() >= deadlineMs || signal?.aborted === true;

/** For each thread. A finished trial keeps its recovery's operations in memory until its turn. */
const trialsAheadMax = 4;
const statesAheadMax = 500;
/** While a thread works, the progress line and the budget are looked at this often. */
const pauseMs = 100;
/** A trial that the budget cuts off must not pass if it has taken this much real time, and so many times the longest. */
const stuck = { msMin: 30_000, factor: 10 };

export class Trials {
  readonly course: Course;
  /** The states on which the project was started. */
  count = 0;
  /** Those of them that met a limit of the simulator, and why the first did. */
  unjudged = 0;
  firstObstacle: string | undefined;
  /** The keys of the remains that have passed without being watched. */
  readonly unwatched = new Set<string>();
  /** The tasks that the search expects to ask for next. */
  upcoming: () => Iterable<Task> = () => [];
  #longestMs = 0;
  readonly #pool: Pool | undefined;
  readonly #ahead = new Map<Crash, Ahead>();
  readonly #budget: Budget;
  readonly #observer: HostObserver;
  /** By the key of their remains. */
  readonly #damages = new Map<string, Damage | undefined>();
  readonly #unjudgedKeys = new Set<string>();

  constructor(course: Course, budget: Budget, observer: HostObserver, pool?: Pool) {
    this.#pool = pool;
    this.course = course;
    this.#budget = budget;
    this.#observer = observer;
  }

  mayGoOn(): boolean {
    return this.count < this.#budget.triesMax && !isOver(this.#budget);
  }

  /** Rejects with `OutOfTime` if the budget ends meanwhile. */
  async try(task: Task): Promise<Tried> {
    // Many equal states in a row must not hold up Ctrl-C.
    await setImmediate();
    const { crash } = task;
    const ahead = this.#ahead.get(crash);
    this.forget(crash);
    const facts = ahead ?? remainsOf(this.course, crash);
    const { lost, digest, key } = facts;
    const trial = this.#isKnown(key, task) ? undefined : await this.#start(task, facts);
    const damage = this.#damages.get(key);
    const isBroken = damage !== undefined && isFinding(this.course, damage);
    return { crash, lost, digest, damage, isBroken, isJudged: !this.#unjudgedKeys.has(key), trial };
  }

  /** For an upcoming task that the search has skipped. */
  forget(crash: Crash): void {
    this.#ahead.delete(crash);
  }

  /** The run that `sim run` will repeat. It is made even after the budget, since a finding is nothing without it. */
  async resultOf({ crash, trial }: Tried): Promise<ScenarioResult> {
    const remains = remainsOf(this.course, crash);
    return resultOf(this.course, remains, trial ?? (await tryState(this.course, remains)));
  }

  #isKnown(key: string, { needsWatch }: Task): boolean {
    return this.#damages.has(key) && !(needsWatch && this.unwatched.has(key));
  }

  async #start(task: Task, facts: Ahead | Remains): Promise<CrashTrial | undefined> {
    const { key } = facts;
    let trial: CrashTrial | undefined;
    const startMs = performance.now();
    try {
      trial = await this.#attempt(task, facts);
      this.#longestMs = Math.max(this.#longestMs, performance.now() - startMs);
    } catch (error) {
      const obstacle = this.#obstacleOf(error, performance.now() - startMs);
      this.unjudged += 1;
      this.#unjudgedKeys.add(key);
      this.firstObstacle ??= `after ${crashText(this.course, task.crash)}: ${obstacle}`;
    }
    this.count += 1;
    this.unwatched.delete(key);
    if (trial?.isBrief) this.unwatched.add(key);
    this.#damages.set(key, trial?.damage);
    return trial;
  }

  async #attempt({ crash, mayBeBrief }: Task, facts: Ahead | Remains): Promise<CrashTrial> {
    const pool = this.#pool;
    if (pool === undefined) return attempt(this.course, facts as Remains, this.#observer, mayBeBrief);
    const begun = 'trial' in facts ? facts.trial : undefined;
    const trial = begun ?? pool.try(crash, mayBeBrief);
    let isDone = false;
    const done = trial.catch(() => undefined).then(() => (isDone = true));
    while (!isDone) {
      // A waiting trial keeps a thread from idling, but would hold up the next one that is asked for out of turn.
      this.#workAhead(pool, facts.key, pool.size + Number(begun !== undefined));
      await Promise.race([done, pool.anyEnd(), setTimeout(pauseMs)]);
      if (!isDone) this.#observer.onPause?.();
    }
    return trial;
  }

  #workAhead(pool: Pool, awaitedKey: string, runningMax: number): void {
    const begun = new Set(this.#ahead.values().flatMap(({ key, trial }) => (trial === undefined ? [] : [key])));
    const begunMax = Math.min(trialsAheadMax * pool.size, this.#budget.triesMax - this.count - 1);
    const untilMs = performance.now() + pauseMs;
    for (const task of this.upcoming()) {
      if (pool.running >= runningMax || begun.size >= begunMax || this.#ahead.size >= statesAheadMax) return;
      if (performance.now() > untilMs) return;
      if (this.#ahead.has(task.crash)) continue;
      const { key, lost, digest } = remainsOf(this.course, task.crash);
      const isNew = !this.#isKnown(key, task) && !begun.has(key) && key !== awaitedKey;
      const trial = isNew ? pool.try(task.crash, task.mayBeBrief) : undefined;
      // It is awaited in its turn, if ever.
      trial?.catch(() => undefined);
      if (isNew) begun.add(key);
      this.#ahead.set(task.crash, { key, lost, digest, trial });
    }
  }

  /** Throws the error unless the state is to blame for it. */
  #obstacleOf(error: unknown, tookMs: number): string {
    if (error instanceof BadInput) return error.message;
    const isStuck = this.#longestMs > 0 && tookMs > Math.max(stuck.msMin, stuck.factor * this.#longestMs);
    if (error instanceof OutOfTime && isStuck)
      return 'its recovery took the rest of the budget, and far longer than any other';
    throw error;
  }
}
