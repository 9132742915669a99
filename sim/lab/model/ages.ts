// Draws the state of something that has been failing and recovering for a long time: a stationary alternating renewal
// process. A random moment falls into a period with a chance proportional to its length, and anywhere within it.

import { uniform } from '../../../cluster/random.ts';
import { memoize } from '../../../cluster/memoize.ts';
import type { Random } from '../../../cluster/random.ts';
import { lowerBound } from '../../../cluster/state/order.ts';
import { normal } from './distribution.ts';
import type { Distribution } from './distribution.ts';

/** Whether it is down at a random moment, for how long it has been as it is, and how much longer it stays so. */
export function drawState(
  uptime: Distribution,
  downtime: Distribution,
  random: Random,
): { isDown: boolean; ageMs: number; leftMs: number } {
  const isDown = uniform(random) * (meanMs(uptime) + meanMs(downtime)) < meanMs(downtime);
  const periodMs = drawByLength(isDown ? downtime : uptime, random);
  const share = uniform(random);
  return { isDown, ageMs: Math.ceil(periodMs * (1 - share)), leftMs: Math.ceil(periodMs * share) };
}

/** Draws a period with a chance proportional to its length. */
function drawByLength({ scaleMs, shape, sigma, measured }: Distribution, random: Random): number {
  if (sigma !== undefined) return scaleMs * Math.exp(sigma ** 2 + sigma * normal(random));
  if (measured === undefined) return scaleMs * drawGamma(1 + 1 / shape, random) ** (1 / shape);
  const sums = runningSums(measured.values);
  const point = uniform(random) * (sums.at(-1) as number);
  return scaleMs * (measured.values[lowerBound(sums, (sum) => sum - point)] as number);
}

function meanMs({ scaleMs, shape, sigma, measured }: Distribution): number {
  if (sigma !== undefined) return scaleMs * Math.exp(sigma ** 2 / 2);
  if (measured === undefined) return scaleMs * factorial(1 / shape);
  return (scaleMs * (runningSums(measured.values).at(-1) as number)) / measured.values.length;
}

const runningSums = memoize((values: readonly number[]): number[] => {
  let sum = 0;
  return values.map((value) => (sum += value));
});

/** Γ(x + 1), by Stirling's series, which has six correct digits from 20 on. */
function factorial(x: number): number {
  if (x < 20) return factorial(x + 1) / (x + 1);
  return Math.sqrt(2 * Math.PI * x) * (x / Math.E) ** x * Math.exp(1 / (12 * x));
}

/** By rejection from the exponential distribution with the same mean. Shapes from 1 to 11 take under four tries on average. */
function drawGamma(shape: number, random: Random): number {
  for (;;) {
    const x = -Math.log(uniform(random));
    if (uniform(random) <= (x * Math.exp(1 - x)) ** (shape - 1)) return shape * x;
  }
}
