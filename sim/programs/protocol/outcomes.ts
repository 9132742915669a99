// Where Linux has several outcomes, the seed draws one. Each seed has its own odds, because one kind of disturbance can
// hide the bugs that another would show.

import { createRandom, hash32, hashText } from '../../../cluster/random.ts';
import type { Random } from '../../../cluster/random.ts';

export const outcomeSettings = ['varied', 'calm'] as const;
export type OutcomeSetting = (typeof outcomeSettings)[number];

/** Odds of N mean once in N times, and odds of 0 mean never. */
export interface Outcomes {
  /** That a call, a job or a wake-up takes far longer than usual. */
  readonly stallOdds: number;
  /** That an asynchronous file operation takes effect at its end, so that later ones may overtake it. */
  readonly lateEffectOdds: number;
  /** That time passes after a reading of the clock. */
  readonly clockStepOdds: number;
  /** That a full disk has room for part of a write. It has an inode for a new file half as often. */
  readonly spareRoomOdds: number;
  /** The share of crashes and power cuts that wait for a crash point. */
  readonly aimedPercent: number;
  /** The share of the breakpoints at which a Linux program's thread is held. With 0, none are set. */
  readonly heldPercent: number;
}

const calm: Outcomes = {
  stallOdds: 0,
  lateEffectOdds: 0,
  clockStepOdds: 0,
  spareRoomOdds: 0,
  aimedPercent: 0,
  heldPercent: 0,
};

const seedsPerCalmSeed = 8;

export const isCalm = (seed: number, setting: OutcomeSetting = 'varied'): boolean =>
  setting !== 'varied' || seed % seedsPerCalmSeed === 0;

/** An odd seed, such as the default, has some of every disturbance. An even one may lack any. */
export function outcomesOf(seed: number, setting: OutcomeSetting = 'varied'): Outcomes {
  if (isCalm(seed, setting)) return calm;
  const random = createRandom(hash32(seed, hashText('outcomes')));
  function oneOf(...levels: number[]): number {
    if (seed % 2 === 0) levels.push(0);
    return levels[random.below(levels.length)] as number;
  }
  return {
    stallOdds: oneOf(100, 1_000),
    lateEffectOdds: oneOf(2, 2, 16),
    clockStepOdds: oneOf(8, 64),
    spareRoomOdds: oneOf(1, 1, 2),
    aimedPercent: oneOf(50, 75, 100),
    heldPercent: oneOf(10, 50),
  };
}

export const happens = (random: Random, odds: number): boolean => odds > 0 && random.chance(1, odds);

/** From 1 to 64 ms, and each doubling is equally likely. */
export const stallLengthMs = (random: Random): number => (random.between(1_000, 2_000) << random.below(6)) / 1_000;

/** Usually 0. */
export const stallMs = (random: Random, { stallOdds }: Outcomes): number =>
  happens(random, stallOdds) ? stallLengthMs(random) : 0;

/** From half to twice the usual time, plus any stall. */
export const durationMs = (random: Random, outcomes: Outcomes, usualMs: number): number =>
  (usualMs * random.between(50, 200)) / 100 + stallMs(random, outcomes);
