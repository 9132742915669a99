// Varies a workload's load. A steady client misses the bugs that need a burst, a pause or a caller that gives up.

import { oneOf } from '../../../cluster/random.ts';
import type { Random } from '../../../cluster/random.ts';

/** The load of a few seconds. */
export interface Spell {
  readonly lengthMs: number;
  /** Operations, which begin `burst` at a time. None while the clients idle. */
  readonly perSecond: number;
  readonly burst: number;
  /** The keys that are in use at once. */
  readonly keys: number;
  readonly readPercent: number;
  /** Null: each call gives up after a few milliseconds, while the application is still at work on it. */
  readonly timeoutMs: number | null;
}

/** So that even a short run has values to judge. */
export const firstSpell: Spell = {
  lengthMs: 2_000,
  perSecond: 10,
  burst: 2,
  keys: 2,
  readPercent: 50,
  timeoutMs: 10_000,
};

/** Simulating a call costs about as much as making it, so the usual load is light, which leaves the time for faults. */
export function drawSpell(isDense: boolean, random: Random): Spell {
  const isIdle = !isDense && random.chance(1, 6);
  return {
    lengthMs: isDense ? 500 : random.between(1_000, 4_000),
    perSecond: isIdle ? 0 : oneOf(isDense ? [60, 120] : [4, 8, 20], random),
    burst: oneOf(isDense ? [3, 4, 8] : [1, 1, 2, 4, 8], random),
    keys: oneOf(isDense ? [1, 2, 3] : [1, 2, 4], random),
    readPercent: oneOf([30, 50], random),
    timeoutMs: random.chance(1, 6) ? null : oneOf([1_000, 3_000, 10_000, 30_000], random),
  };
}

/** Enough to notice the end of an outage. Calls that fail cost as much to simulate as others, and show little. */
export const thinnedOut = (spell: Spell): Spell => ({ ...spell, perSecond: 2, burst: 1 });

/** Each doubling from 1 ms to 32 ms is equally likely. */
export function timeoutOf({ timeoutMs }: Spell, random: Random): number {
  if (timeoutMs !== null) return timeoutMs;
  const leastUs = 1_000 * 2 ** random.below(5);
  return random.between(leastUs, 2 * leastUs) / 1_000;
}
