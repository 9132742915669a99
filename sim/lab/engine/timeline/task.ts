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
  Omit<Task, 'dueMs' | 'isDue' | 'resume' | 'changeSpeed' | 'pause' | 'interrupt' | 'end' | 'cutOff'>
>;

export class Task {
  readonly name: string;
  readonly number: number;
  readonly work: Work;
  readonly arrivedMs: number;
  startedMs: number | null = null;
  completedMs: number | null = null;
  /** When the task completed or was cancelled, or else when it was cut off. */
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

  /** The record of an open task, as if it ended now. The task itself goes on. */
  cutOff(nowMs: number, ifUnfinished: Outcome): TaskRecord {
    const copy = Object.assign(new Task(this.name, this.number, this.work, this.arrivedMs), this);
    copy.#savedMs = this.#savedMs;
    copy.#attemptMs = this.#attemptMs;
    copy.#running = this.#running;
    copy.end(nowMs, ifUnfinished);
    return copy;
  }

  #restoreMs(): number {
    return this.#savedMs === 0 ? 0 : (this.work.checkpoint?.restore ?? 0);
  }
}

type Fate = Pick<Task, 'outcome' | 'arrivedMs' | 'startedMs' | 'completedMs' | 'endedMs'>;

/** Leaves out the tasks that exceed the whole cluster, and so were rejected on arrival. */
export const admitted = <T extends Fate>(tasks: readonly T[]): T[] =>
  tasks.filter(({ outcome, endedMs, arrivedMs }) => outcome !== 'never-started' || endedMs !== arrivedMs);

/** Each task's time from its arrival. Empty if some task never got there, because the rest are the lucky ones. */
export function timesUntilMs(tasks: readonly Fate[], event: 'startedMs' | 'completedMs'): number[] {
  const own = admitted(tasks);
  return own.some((task) => task[event] === null) ? [] : own.map((task) => (task[event] as number) - task.arrivedMs);
}

/** From the first arrival to the last completion. Undefined unless all tasks completed. */
export function makespanMsOf(tasks: readonly Fate[]): number | undefined {
  let firstMs = Infinity;
  let lastMs = -Infinity;
  for (const { arrivedMs, completedMs } of admitted(tasks)) {
    if (completedMs === null) return undefined;
    firstMs = Math.min(firstMs, arrivedMs);
    lastMs = Math.max(lastMs, completedMs);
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

export function taskMetrics(tasks: readonly TaskRecord[]): Measurement['metrics'] {
  if (tasks.length === 0) return {};
  const waits = timesUntilMs(tasks, 'startedMs');
  const completions = timesUntilMs(tasks, 'completedMs');
  const ranMs = meanOf(tasks.map((task) => task.ranMs));
  return {
    tasksCompleted: (100 * tasks.filter(({ outcome }) => outcome === 'completed').length) / tasks.length,
    ...(waits.length > 0 && { waitingTime: meanOf(waits) / 1000 }),
    ...(completions.length > 0 && { completionTime: meanOf(completions) / 1000 }),
    workLost: ranMs === 0 ? 0 : (100 * meanOf(tasks.map((task) => task.lostMs))) / ranMs,
  };
}
