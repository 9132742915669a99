// A batch task that needs a fixed amount of running time. Each attempt restores the last checkpoint, if there is one,
// and then alternates between working and writing checkpoints. When its pod stops, the work since the last complete
// checkpoint is lost.

import type { Measurement } from '../../model/metrics.ts';
import type { Outcome } from '../../model/outcomes.ts';
import type { Work } from '../../model/types.ts';
import { meanOf } from '../../results/statistics.ts';
import { Pace } from './pace.ts';

/** What the results say about a task or a gang. */
export type TaskRecord = Readonly<
  Omit<Task, 'dueMs' | 'isDue' | 'resume' | 'changeSpeed' | 'pause' | 'interrupt' | 'end'>
>;

export class Task {
  readonly name: string;
  readonly number: number;
  readonly work: Work;
  readonly arrivedMs: number;
  startedMs: number | null = null;
  completedMs: number | null = null;
  /** When the task completed or was cancelled, or else when the run ended. */
  endedMs: number | null = null;
  /**
   * `ranMs` is the total running time of all attempts. `lostMs` is the time that interrupted attempts ran after their
   * last checkpoint, apart from `slowMs`, which is what slow nodes cost.
   */
  ranMs = 0;
  slowMs = 0;
  lostMs = 0;
  interruptions = 0;
  /** Final once the task has ended. */
  outcome: Outcome = 'running';
  #savedMs = 0;
  /** In nominal time. */
  #attemptMs = 0;
  #running: { readonly sinceMs: number; readonly pace: Pace } | null = null;

  constructor(name: string, number: number, work: Work, arrivedMs: number) {
    this.name = name;
    this.number = number;
    this.work = work;
    this.arrivedMs = arrivedMs;
  }

  /** When the task will complete if nothing interrupts it. */
  get dueMs(): number {
    if (this.#running === null) return Infinity;
    const { sinceMs, pace } = this.#running;
    const { every = Infinity, takes = 0 } = this.work.checkpoint ?? {};
    const leftMs = this.work.ms - this.#savedMs;
    const checkpoints = Math.max(0, Math.ceil(leftMs / every) - 1);
    return pace.timeOf(sinceMs + this.#restoreMs() + leftMs + checkpoints * takes - this.#attemptMs);
  }

  isDue(nowMs: number): boolean {
    return this.dueMs <= nowMs;
  }

  resume(nowMs: number, slowdown: number): void {
    this.startedMs ??= nowMs;
    const workFromMs = nowMs + Math.max(0, this.#restoreMs() - this.#attemptMs);
    this.#running = { sinceMs: nowMs, pace: new Pace(workFromMs, slowdown) };
  }

  changeSpeed(nowMs: number, slowdown: number): void {
    this.#running?.pace.change(nowMs, slowdown);
  }

  pause(nowMs: number): void {
    if (this.#running === null) return;
    const ms = nowMs - this.#running.sinceMs;
    const slowMs = this.#running.pace.delayMsAt(nowMs);
    this.#attemptMs += ms - slowMs;
    this.ranMs += ms;
    this.slowMs += slowMs;
    this.#running = null;
  }

  interrupt(nowMs: number): void {
    this.pause(nowMs);
    if (this.#attemptMs === 0 || this.endedMs !== null) return;
    const { every = Infinity, takes = 0 } = this.work.checkpoint ?? {};
    const workingMs = this.#attemptMs - this.#restoreMs();
    const checkpoints = Math.floor(workingMs / (every + takes));
    if (checkpoints > 0) this.#savedMs += checkpoints * every;
    this.lostMs += checkpoints > 0 ? workingMs % (every + takes) : this.#attemptMs;
    this.interruptions += 1;
    this.#attemptMs = 0;
  }

  end(nowMs: number, ifUnfinished: Outcome): void {
    if (this.isDue(nowMs)) this.completedMs = nowMs;
    this.outcome = this.completedMs === null ? ifUnfinished : 'completed';
    this.pause(nowMs);
    this.endedMs ??= nowMs;
  }

  #restoreMs(): number {
    return this.#savedMs === 0 ? 0 : (this.work.checkpoint?.restore ?? 0);
  }
}

/** A task that never started counts as waiting until it ended. One that was rejected on arrival has no wait. */
export const waitsMsOf = (tasks: readonly Pick<Task, 'outcome' | 'startedMs' | 'endedMs' | 'arrivedMs'>[]): number[] =>
  tasks
    .filter(({ outcome, endedMs, arrivedMs }) => outcome !== 'never-started' || endedMs !== arrivedMs)
    .map(({ startedMs, endedMs, arrivedMs }) => (startedMs ?? endedMs ?? arrivedMs) - arrivedMs);

/** From the first arrival to the last end. Undefined if the run ended first. */
export function makespanMsOf(tasks: readonly Pick<Task, 'outcome' | 'endedMs' | 'arrivedMs'>[]): number | undefined {
  let firstMs = Infinity;
  let lastMs = -Infinity;
  for (const { outcome, arrivedMs, endedMs } of tasks) {
    if (outcome === 'never-started' && endedMs === arrivedMs) continue;
    if (outcome === 'never-started' || outcome === 'running' || outcome === 'stuck') return undefined;
    firstMs = Math.min(firstMs, arrivedMs);
    lastMs = Math.max(lastMs, endedMs ?? arrivedMs);
  }
  return lastMs > firstMs ? lastMs - firstMs : undefined;
}

/** The metrics of slowness, for runs whose failures can make nodes slow. */
export function slownessMetrics(tasks: readonly TaskRecord[]): Measurement['metrics'] {
  if (tasks.length === 0) return {};
  return {
    slownessLoss: (100 * meanOf(tasks.map(({ slowMs }) => slowMs))) / (meanOf(tasks.map(({ ranMs }) => ranMs)) || 1),
  };
}

/** Computes the tasks' metrics. Call `end` on each task first. */
export function taskMetrics(tasks: readonly TaskRecord[]): Measurement['metrics'] {
  if (tasks.length === 0) return {};
  const waits = waitsMsOf(tasks);
  const completions = tasks.flatMap(({ completedMs, arrivedMs }) =>
    completedMs === null ? [] : completedMs - arrivedMs,
  );
  const ranMs = meanOf(tasks.map((task) => task.ranMs));
  return {
    tasksCompleted: (100 * completions.length) / tasks.length,
    ...(waits.length > 0 && { waitingTime: meanOf(waits) / 1000 }),
    ...(completions.length > 0 && { completionTime: meanOf(completions) / 1000 }),
    workLost: ranMs === 0 ? 0 : (100 * meanOf(tasks.map((task) => task.lostMs))) / ranMs,
  };
}
