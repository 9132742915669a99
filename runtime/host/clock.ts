// The real clock: timers by key, one event each. What always holds: an event never comes before its time by
// this clock, never after `disarm`, and never from inside a call; the time in which the machine was suspended
// counts, for the other peers went on meanwhile.

import { uptime } from 'node:os';
import type { ClockPort, PeerEvent } from '../../cluster/ports.ts';

export interface Clock extends ClockPort {
  /** Disarms everything. */
  close(): void;
}

/** setTimeout's longest; a longer wait is taken in steps. */
const timeoutMsMax = 2 ** 31 - 1;

/** Milliseconds, each since whenever. */
export interface TimeSources {
  /** Never goes back; on Linux it stands still while the machine is suspended. */
  readonly monotonicMs: () => number;
  readonly wallMs: () => number;
  /** Goes on while the machine is suspended. It takes 10 µs, and counts in steps of 10 ms. */
  readonly bootMs: () => number;
}

const realSources: TimeSources = {
  monotonicMs: () => performance.now(), wallMs: () => Date.now(), bootMs: () => uptime() * 1_000,
};

/** Two clocks that ran apart by less did so by their steps, or by being set right slowly. */
const apartMsMin = 25;

interface Armed { cancel: () => void; readonly dueMs: number }

/** Milliseconds that pass, those in which the machine is suspended too. */
function createMonotonic({ monotonicMs, wallMs, bootMs }: TimeSources): () => number {
  const startedMs = monotonicMs();
  let suspendedMs = 0, wallAheadMs = wallMs() - startedMs, bootAheadMs = bootMs() - monotonicMs();
  return () => {
    const ms = monotonicMs(), aheadMs = wallMs() - ms;
    // Whoever wakes finds the wall clock moved on. So does who had it set: the boot clock knows which it was.
    if (Math.abs(aheadMs - wallAheadMs) >= apartMsMin) {
      // In this order, a process that has to wait in between takes the time for shorter, not for longer.
      const sleptMs = bootMs() - monotonicMs() - bootAheadMs;
      if (sleptMs >= apartMsMin) {
        suspendedMs += sleptMs;
        bootAheadMs += sleptMs;
      }
    }
    wallAheadMs = aheadMs;
    return ms - startedMs + suspendedMs;
  };
}

/** Like setTimeout, which however fires at once if asked to wait over 24.8 days. Returns a function that cancels. */
export function after(ms: number, work: () => void): () => void {
  let timer: NodeJS.Timeout;
  function wait(leftMs: number): void {
    timer = leftMs > timeoutMsMax ? setTimeout(wait, timeoutMsMax, leftMs - timeoutMsMax) : setTimeout(work, leftMs);
  }
  wait(ms);
  return () => clearTimeout(timer);
}

export function createClock(deliver: (event: PeerEvent) => void, sources = realSources): Clock {
  const armed = new Map<string, Armed>();
  const nowMs = createMonotonic(sources);

  /** What is due at once comes with the next turn of the loop: setTimeout would make it a millisecond. */
  function wait(key: string, dueMs: number): () => void {
    const ms = Math.min(timeoutMsMax, Math.max(0, Math.ceil(dueMs - nowMs())));
    if (ms === 0) {
      const immediate = setImmediate(() => fire(key, dueMs));
      return () => clearImmediate(immediate);
    }
    const timeout = setTimeout(() => fire(key, dueMs), ms);
    return () => clearTimeout(timeout);
  }
  /** Node's timers count whole milliseconds of a clock of their own and may be early by a part of one. */
  function fire(key: string, dueMs: number): void {
    const timer = armed.get(key);
    if (timer === undefined || timer.dueMs !== dueMs) return;
    if (nowMs() < dueMs) {
      timer.cancel = wait(key, dueMs);
      return;
    }
    armed.delete(key);
    deliver({ type: 'timer', key });
  }
  function disarm(key: string): void {
    const timer = armed.get(key);
    if (timer === undefined) return;
    armed.delete(key);
    timer.cancel();
  }
  return {
    nowMs,
    wallMs: sources.wallMs,
    arm(key, ms) {
      disarm(key);
      const dueMs = nowMs() + ms;
      armed.set(key, { cancel: wait(key, dueMs), dueMs });
    },
    disarm,
    close() {
      for (const key of [...armed.keys()]) disarm(key);
    },
  };
}
