// The threads that try crash states side by side.

import { freemem } from 'node:os';
import { setTimeout } from 'node:timers/promises';
import type { LinuxSetup } from '../../../programs/linux/container.ts';
import { threadsFor } from '../../../world/threads.ts';
import type { Threads } from '../../../world/threads.ts';
import type { Course } from '../../runner/crash-trial/course.ts';
import type { Crash, CrashTrial } from '../../runner/crash-trial/trial.ts';
import type { ScenarioInput } from '../../file/schema.ts';
import { OutOfTime } from './attempt.ts';
import { packCourse, packCrash } from './packing.ts';
import type { PackedCourse, PackedCrash } from './packing.ts';

export interface PoolSetup {
  readonly written: ScenarioInput;
  readonly linux: LinuxSetup | undefined;
  readonly seed: number;
  /** Once it is 1, the trials end where they are. */
  readonly timeUp: Int32Array;
}

export type PoolJob =
  | { readonly kind: 'load'; readonly index: number; readonly threads: number }
  | { readonly kind: 'learn'; readonly course: PackedCourse }
  | { readonly kind: 'try'; readonly crash: PackedCrash; readonly mayBeBrief: boolean };

/** A trial is missing if the time was up. */
export interface PoolReply {
  readonly trial?: CrashTrial;
}

/** For a thread, its volumes and the programs of one trial. */
const bytesPerThread = 2 ** 30;
/** A trial never ends if its thread has died. */
const closingMsMax = 5_000;

/** As many of `jobs` as fit into the free memory. */
export const threadCountFor = (jobs: number): number =>
  Math.max(1, Math.min(jobs, Math.floor(Math.min(freemem(), process.availableMemory()) / bytesPerThread)));

export class Pool {
  readonly size: number;
  readonly #threads: Threads<PoolJob, PoolReply>;
  readonly #timeUp = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  readonly #running = new Set<Promise<unknown>>();
  readonly #loaded: Promise<unknown>;

  /** The threads load the project at once, while this one records it. */
  constructor(size: number, setup: Omit<PoolSetup, 'timeUp'>) {
    this.size = size;
    this.#threads = threadsFor(import.meta.url, 'worker', size, { ...setup, timeUp: this.#timeUp });
    this.#loaded = this.#tellAll((index) => ({ kind: 'load', index, threads: size }));
    // `learn` awaits it.
    this.#loaded.catch(() => undefined);
  }

  /** The trials that have been asked for, and have yet to end. */
  get running(): number {
    return this.#running.size;
  }

  async learn(course: Course): Promise<void> {
    await this.#loaded;
    const packed = packCourse(course);
    await this.#tellAll(() => ({ kind: 'learn', course: packed }));
  }

  /** Rejects as `attempt` does. */
  async try(crash: Crash, mayBeBrief: boolean): Promise<CrashTrial> {
    const reply = this.#threads.run({ kind: 'try', crash: packCrash(crash), mayBeBrief });
    const ended: Promise<unknown> = reply.catch(() => undefined).then(() => this.#running.delete(ended));
    this.#running.add(ended);
    const { trial } = await reply;
    if (trial === undefined) throw new OutOfTime();
    return trial;
  }

  /** Resolves once any of the running trials has ended. */
  async anyEnd(): Promise<void> {
    if (this.#running.size > 0) await Promise.race(this.#running);
  }

  /** The trials end first, so that they stop their containers. */
  async close(): Promise<void> {
    Atomics.store(this.#timeUp, 0, 1);
    const patience = new AbortController();
    await Promise.race([Promise.all(this.#running), setTimeout(closingMsMax, undefined, patience)]);
    patience.abort();
    await this.#threads.close();
  }

  /** All threads must be idle, so that each takes one of the jobs. */
  #tellAll(jobOf: (index: number) => PoolJob): Promise<unknown> {
    return Promise.all(Array.from({ length: this.size }, (_, index) => this.#threads.run(jobOf(index))));
  }
}
