// The loop in which commands wait for something to happen.

import { computer } from './computer.ts';
import type { Clock } from './computer.ts';

export { systemClock } from './computer.ts';
export type { Clock };

export interface Pace {
  /** The pause between two checks. If it is a function, it is called before each pause. */
  readonly pollMs: number | (() => number);
  readonly clock?: Clock;
  /** Aborting interrupts the pause between checks, and the wait rejects with an `AbortError`. */
  readonly signal?: AbortSignal;
}

/** Returns undefined or false to keep waiting. Any other value, including null, is the result. */
export type Check<T> = (waitedMs: () => number) => Promise<T | undefined | false> | T | undefined | false;

/** Runs `check` at once, and then after each pause, until it returns a result or throws. */
export async function until<T>({ pollMs, clock = computer(), signal }: Pace, check: Check<T>): Promise<T> {
  const startMs = clock.nowMs();
  const waitedMs = (): number => clock.nowMs() - startMs;
  for (;;) {
    const result = await check(waitedMs);
    if (isResult(result)) return result;
    await clock.sleep(typeof pollMs === 'number' ? pollMs : pollMs(), signal);
  }
}

/** Like `until`, but resolves with null once a check ends without a result after `timeoutMs`. */
export function within<T>(pace: Pace & { readonly timeoutMs: number }, check: Check<T>): Promise<T | null> {
  return until<T | null>(pace, async (waitedMs) => {
    const result = await check(waitedMs);
    return isResult(result) || waitedMs() < pace.timeoutMs ? result : null;
  });
}

const isResult = <T>(value: T | undefined | false): value is T => value !== undefined && value !== false;
