// The clock of a run on real hosts. It also notices when the computer is too busy to keep the schedule.

import { scenarioLimits } from '../scenario/limits.ts';
import type { AnyCluster } from '../scenario/runner/any-cluster.ts';

export type RealLoop = AnyCluster['loop'] & {
  /** Since the loop was created. */
  nowMs(): number;
  /** Converts a time of the computer's wall clock, and keeps the order of such times. */
  fromWallMs(wallMs: number): number;
  /** Like `spawn`, for the beginning or the end of a fault, which is due now. */
  spawnOnTime(what: string, task: Promise<unknown>): void;
  /** Whether one of those hasn't finished. */
  hasPending(): boolean;
  /** Forgets all delays so far. */
  startSchedule(): void;
  /** Describes the worst delay since then, if it was long enough to change the outcome. */
  missedSchedule(): string | undefined;
  /** Rejects as soon as a spawned task or a timer's work fails. */
  readonly failure: Promise<never>;
  /** Cancels all timers, so that whatever waits for them never goes on. */
  close(): void;
};

/** If the wall clock moves this far against the loop's, it was set. */
const clockStepMs = 1_000;

export function createRealLoop(): RealLoop {
  const startedMs = performance.now();
  const nowMs = (): number => performance.now() - startedMs;
  const timers = new Set<NodeJS.Timeout>();
  const { promise: failure, reject: fail } = Promise.withResolvers<never>();
  failure.catch(() => undefined);
  let isClosed = false;
  const pending = new Set<{ what: string; dueMs: number }>();
  let worst = { what: '', lateMs: 0 };

  /** Each reading of this differs by up to a millisecond, which would reorder the lines that a pod prints in a burst. */
  let wallOffsetMs = Date.now() - nowMs();

  function fromWallMs(wallMs: number): number {
    const offsetMs = Date.now() - nowMs();
    if (Math.abs(offsetMs - wallOffsetMs) > clockStepMs) wallOffsetMs = offsetMs;
    return wallMs - wallOffsetMs;
  }

  function noteDelay(what: string, dueMs: number): void {
    const lateMs = nowMs() - dueMs;
    if (lateMs > worst.lateMs) worst = { what, lateMs };
  }

  function after(ms: number, work: () => void): () => void {
    if (isClosed) return () => {};
    const dueMs = nowMs() + ms;
    const timer = setTimeout(() => {
      timers.delete(timer);
      noteDelay('the schedule ran', dueMs);
      try {
        work();
      } catch (error) {
        fail(error);
      }
    }, ms);
    timers.add(timer);
    return () => {
      clearTimeout(timer);
      timers.delete(timer);
    };
  }

  return {
    nowMs,
    fromWallMs,
    after,
    failure,
    now: Date.now,
    wake() {},
    spawn: (task) => void task.catch(fail),
    spawnOnTime(what, task) {
      const entry = { what: `${what} was`, dueMs: nowMs() };
      pending.add(entry);
      task.then(() => {
        pending.delete(entry);
        noteDelay(entry.what, entry.dueMs);
      }, fail);
    },
    hasPending: () => pending.size > 0,
    startSchedule() {
      worst = { what: '', lateMs: 0 };
    },
    missedSchedule() {
      for (const { what, dueMs } of pending) noteDelay(what, dueMs);
      const { what, lateMs } = worst;
      return lateMs > scenarioLimits.lateMsMax ? `${what} ${(lateMs / 1000).toFixed(1)} s late` : undefined;
    },
    close() {
      isClosed = true;
      for (const timer of timers) clearTimeout(timer);
    },
  };
}
