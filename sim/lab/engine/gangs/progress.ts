// How far a gang's work has got, and where its time went. An attempt begins when the gang has all its pods. It starts
// up, restores the last checkpoint, and then alternates between working and writing checkpoints.

import type { Work } from '../../model/types.ts';
import type { Pace } from '../timeline/pace.ts';

export const timeParts = ['useful', 'lost', 'checkpoints', 'restarts', 'waiting', 'slow'] as const;
export type TimePart = (typeof timeParts)[number];

export interface Attempt {
  readonly pods: number;
  readonly sinceMs: number;
  /** The running time between two checkpoints. */
  readonly everyMs: number;
  /** When the work resumes. Infinity until all pods are ready. */
  workFromMs: number;
  /** Null until then. */
  pace: Pace | null;
}

/** How long the attempt's work and checkpoints so far would have taken on healthy nodes. */
const nominalMsOf = ({ workFromMs, pace }: Attempt, nowMs: number): number =>
  Math.max(0, nowMs - workFromMs) - (pace?.delayMsAt(nowMs) ?? 0);

export class Progress {
  /** Each part of the time for which the gang held pods, multiplied by their number. */
  readonly podMs: Record<TimePart, number> = { useful: 0, lost: 0, checkpoints: 0, restarts: 0, waiting: 0, slow: 0 };
  /** The time in attempts, and the parts of it that came after start-up, that interruptions undid, and that slow nodes cost. */
  attemptsMs = 0;
  ranMs = 0;
  lostMs = 0;
  slowMs = 0;
  readonly #work: Work;
  readonly #size: number;

  constructor(work: Work, size: number) {
    this.#work = work;
    this.#size = size;
  }

  /** The work that is done and kept, as running time at the gang's full size. */
  get doneMs(): number {
    return this.podMs.useful / this.#size;
  }

  /** From the end of one checkpoint to the end of the next. */
  periodMs({ everyMs }: Attempt): number {
    return everyMs + this.#takesMs;
  }

  /** When the work will be complete if nothing interrupts the attempt or changes its speed. */
  dueMs(attempt: Attempt): number {
    const leftMs = this.#leftMs(attempt);
    const checkpoints = Math.max(0, Math.ceil(leftMs / attempt.everyMs) - 1);
    return attempt.pace?.timeOf(attempt.workFromMs + leftMs + checkpoints * this.#takesMs) ?? Infinity;
  }

  /** The work since the last checkpoint, as running time on healthy nodes. */
  unsavedMs(attempt: Attempt, nowMs: number): number {
    return Math.min(nominalMsOf(attempt, nowMs) % this.periodMs(attempt), attempt.everyMs);
  }

  /** Accounts for an attempt that ends now. `unsaved` says what becomes of the work since the last checkpoint. */
  close(attempt: Attempt, nowMs: number, unsaved: 'useful' | 'lost'): void {
    const { pods, sinceMs, everyMs, workFromMs } = attempt;
    const ranMs = Math.max(0, nowMs - workFromMs);
    const periodMs = this.periodMs(attempt);
    const nominalMs = nominalMsOf(attempt, nowMs);
    const savedMs = nominalMs < periodMs ? 0 : Math.floor(nominalMs / periodMs) * everyMs;
    const unsavedMs = this.unsavedMs(attempt, nowMs);
    this.podMs.slow += pods * (ranMs - nominalMs);
    this.slowMs += ranMs - nominalMs;
    this.podMs.restarts += pods * (nowMs - sinceMs - ranMs);
    this.podMs.checkpoints += pods * (nominalMs - savedMs - unsavedMs);
    this.podMs.useful += pods * savedMs;
    this.podMs[unsaved] += pods * unsavedMs;
    this.attemptsMs += nowMs - sinceMs;
    this.ranMs += ranMs;
    if (unsaved === 'lost') this.lostMs += unsavedMs;
  }

  copy(): Progress {
    return Object.assign(new Progress(this.#work, this.#size), this, { podMs: { ...this.podMs } });
  }

  get #takesMs(): number {
    return this.#work.checkpoint?.takes ?? 0;
  }

  /** A gang's speed is proportional to its pods. */
  #leftMs({ pods }: Attempt): number {
    return Math.ceil((this.#work.ms * this.#size - this.podMs.useful) / pods);
  }
}
