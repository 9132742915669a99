// Random durations: fixed, exponential, Weibull, lognormal or measured.

import { z } from 'zod';
import { createRandom, hash32, hashText, uniform } from '../../../cluster/random.ts';
import type { Random } from '../../../cluster/random.ts';
import { positiveDuration } from '../../scenario/file/values.ts';
import { measuredSettings } from './csv-source.ts';
import type { Source } from './csv-source.ts';

/**
 * A Weibull distribution. Shape 1 is exponential, and an infinite shape is a fixed time. With `sigma` or `measured`,
 * that fixed time is multiplied by a lognormal number with median 1, or by one of the measured values.
 */
export interface Distribution {
  readonly scaleMs: number;
  readonly shape: number;
  readonly sigma?: number;
  /** The `values` are empty until the file has been read. */
  readonly measured?: { readonly source: Source; readonly values: readonly number[] };
}

const expected =
  'expected a duration, {exponential: MEAN}, {weibull: SCALE, shape: K}, {lognormal: MEDIAN, sigma: S} or {measured: FILE, column: NAME}';
const notSigma = "expected a number above 0 and up to 5: the standard deviation of the time's natural logarithm";

const fixed = z
  .string()
  .transform((text): string | 0 => text)
  .pipe(positiveDuration);

const forms = /^(exponential|shape,weibull|lognormal,sigma|(clock,)?column,(decimal,)?measured(,units)?)$/;

const drawn = z
  .strictObject({
    exponential: positiveDuration.optional(),
    weibull: positiveDuration.optional(),
    shape: z.number().min(0.1).optional(),
    lognormal: positiveDuration.optional().describe('The median.'),
    sigma: z.number(notSigma).gt(0, notSigma).max(5, notSigma).optional(),
    measured: z.string().min(1).optional().describe('A CSV file. Each time is drawn from its column.'),
    column: z.string().min(1).optional(),
    ...measuredSettings,
  })
  .refine((given) => forms.test(Object.keys(given).sort().join()), expected);

export const distribution = z.union([fixed, drawn], expected).transform((given): Distribution => {
  if (typeof given === 'number') return { scaleMs: given, shape: Infinity };
  const {
    exponential,
    weibull,
    shape = 1,
    lognormal = 0,
    sigma,
    measured: file,
    column,
    units = {},
    ...others
  } = given;
  if (sigma !== undefined) return { scaleMs: lognormal, shape: Infinity, sigma };
  if (file === undefined) return { scaleMs: exponential ?? weibull ?? 0, shape };
  const source: Source = { format: 'csv', file, columns: { value: column }, units, ...others };
  return { scaleMs: 1, shape: Infinity, measured: { source, values: [] } };
});

export const isFixed = ({ shape, sigma, measured }: Distribution): boolean =>
  shape === Infinity && (sigma ?? measured) === undefined;

/** At least 1 ms. */
export function drawMs({ scaleMs, shape, sigma, measured }: Distribution, random: Random): number {
  if (measured !== undefined)
    return Math.ceil(scaleMs * (measured.values[random.below(measured.values.length)] as number));
  if (sigma !== undefined) return Math.ceil(scaleMs * Math.exp(sigma * normal(random)));
  return Math.ceil(scaleMs * (-Math.log(uniform(random))) ** (1 / shape));
}

/** A standard normal number, by the Box–Muller transform. */
export const normal = (random: Random): number =>
  Math.sqrt(-2 * Math.log(uniform(random))) * Math.cos(2 * Math.PI * uniform(random));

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
