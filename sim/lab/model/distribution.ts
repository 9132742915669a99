// Random durations: fixed, exponential or Weibull.

import { z } from 'zod';
import { createRandom, hash32, hashText } from '../../../cluster/random.ts';
import type { Random } from '../../../cluster/random.ts';
import { positiveDuration } from '../../scenario/values.ts';

/** A Weibull distribution. Shape 1 is exponential, and an infinite shape is a fixed time. */
export interface Distribution {
  readonly scaleMs: number;
  readonly shape: number;
}

const expected = 'expected a duration, {exponential: MEAN} or {weibull: SCALE, shape: K}';

const fixed = z
  .string()
  .transform((text): string | 0 => text)
  .pipe(positiveDuration);

const drawn = z
  .strictObject({
    exponential: positiveDuration.optional(),
    weibull: positiveDuration.optional(),
    shape: z.number().min(0.1).optional(),
  })
  .refine((given) => ['exponential', 'shape,weibull'].includes(Object.keys(given).sort().join()), expected);

export const distribution = z
  .union([fixed, drawn], expected)
  .transform((given): Distribution =>
    typeof given === 'number'
      ? { scaleMs: given, shape: Infinity }
      : { scaleMs: given.exponential ?? given.weibull ?? 0, shape: given.shape ?? 1 },
  );

/** At least 1 ms. */
export function drawMs({ scaleMs, shape }: Distribution, random: Random): number {
  return Math.ceil(scaleMs * (-Math.log(uniform(random))) ** (1 / shape));
}

/** Strictly between 0 and 1. */
export const uniform = (random: Random): number => (random.u32() + 0.5) / 2 ** 32;

/** Each purpose has its own generator, so that changing one part of an experiment doesn't move the others. */
export const randomFor = (seed: number, purpose: string): Random => createRandom(hash32(seed, hashText(purpose)));

/** Yields every item once in random order, and then samples with replacement forever. */
export function* resample<T>(items: readonly T[], random: Random): Generator<T, never> {
  const left = [...items];
  while (left.length > 0) {
    const at = random.below(left.length);
    yield left[at] as T;
    left[at] = left.at(-1) as T;
    left.pop();
  }
  for (;;) yield items[random.below(items.length)] as T;
}
