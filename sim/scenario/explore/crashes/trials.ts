// Tries crash states within a budget, each set of files only once, and counts the trials.

import { setImmediate } from 'node:timers/promises';
import { BadInput } from '../../../world/artefact.ts';
import type { Course } from '../../runner/crashes/course.ts';
import { crashText, resultOf } from '../../runner/crashes/description.ts';
import type { HostObserver } from '../../runner/crashes/host.ts';
import { isFinding, remainsOf, tryState } from '../../runner/crashes/trial.ts';
import type { Crash, Damage, Remains, Trial } from '../../runner/crashes/trial.ts';
import type { ScenarioResult } from '../../runner/result.ts';

/** Ends a run in the middle. */
export class OutOfTime extends Error {}

export interface Tried extends Pick<Remains, 'crash' | 'lost' | 'digest'> {
  /** Undefined if the application came back, or if the state wasn't judged. */
  readonly damage: Damage | undefined;
  readonly isBroken: boolean;
  /** False if a program met a limit of the simulator. */
  readonly isJudged: boolean;
  /** Undefined if an equal state was tried before. */
  readonly trial: Trial | undefined;
}

export interface Budget {
  readonly deadlineMs: number;
  readonly triesMax: number;
  readonly signal: AbortSignal | undefined;
}

export const isOver = ({ deadlineMs, signal }: Budget): boolean =>
  performance.now() >= deadlineMs || signal?.aborted === true;

/** Where watching is costly, one trial in this many does it at first. */
const triesPerWatch = 10;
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
  #longestMs = 0;
  readonly #budget: Budget;
  readonly #observer: HostObserver;
  /** By the key of their remains. */
  readonly #damages = new Map<string, Damage | undefined>();
  readonly #unjudgedKeys = new Set<string>();

  constructor(course: Course, budget: Budget, observer: HostObserver) {
    this.course = course;
    this.#budget = budget;
    this.#observer = observer;
  }

  mayGoOn(): boolean {
    return this.count < this.#budget.triesMax && !isOver(this.#budget);
  }

  /** Rejects with `OutOfTime` if the budget ends meanwhile. Only a full trial makes a finding, so that it replays. */
  async try(given: Crash, mayBeBrief = false): Promise<Tried> {
    // Many equal states in a row must not hold up Ctrl-C.
    await setImmediate();
    const remains = remainsOf(this.course, given);
    const { lost, digest, key } = remains;
    const isKnown = this.#damages.has(key) && (mayBeBrief || !this.unwatched.has(key));
    const trial = isKnown ? undefined : await this.#start(remains, mayBeBrief && this.count % triesPerWatch > 0);
    const damage = this.#damages.get(key);
    const isBroken = damage !== undefined && isFinding(this.course, damage);
    return { crash: given, lost, digest, damage, isBroken, isJudged: !this.#unjudgedKeys.has(key), trial };
  }

  /** The run that `sim run` will repeat. It is made even after the budget, since a finding is nothing without it. */
  async resultOf({ crash, trial }: Tried): Promise<ScenarioResult> {
    const remains = remainsOf(this.course, crash);
    return resultOf(this.course, remains, trial ?? (await tryState(this.course, remains)));
  }

  async #start(remains: Remains, mayBeBrief: boolean): Promise<Trial | undefined> {
    let trial: Trial | undefined;
    const startMs = performance.now();
    try {
      trial = await tryState(this.course, remains, this.#observer, mayBeBrief);
      if (trial.isBrief && trial.damage !== undefined && isFinding(this.course, trial.damage))
        trial = await tryState(this.course, remainsOf(this.course, remains.crash), this.#observer);
      this.#longestMs = Math.max(this.#longestMs, performance.now() - startMs);
    } catch (error) {
      const obstacle = this.#obstacleOf(error, performance.now() - startMs);
      trial = undefined;
      this.unjudged += 1;
      this.#unjudgedKeys.add(remains.key);
      this.firstObstacle ??= `after ${crashText(this.course, remains.crash)}: ${obstacle}`;
    }
    this.count += 1;
    this.unwatched.delete(remains.key);
    if (trial?.isBrief) this.unwatched.add(remains.key);
    this.#damages.set(remains.key, trial?.damage);
    return trial;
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
