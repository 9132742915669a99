// Means with 95% confidence intervals from Student's t distribution.

export interface Estimate {
  readonly n: number;
  readonly mean: number;
  /** Null for a single value. */
  readonly interval: readonly [number, number] | null;
}

export const confidence = 0.95;

export const meanOf = (values: readonly number[]): number =>
  values.reduce((sum, value) => sum + value, 0) / values.length;

export function estimate(values: readonly number[]): Estimate {
  const n = values.length,
    mean = meanOf(values);
  if (n < 2) return { n, mean, interval: null };
  const margin = (criticalT(n - 1) * deviationOf(values)) / Math.sqrt(n);
  return { n, mean, interval: [mean - margin, mean + margin] };
}

/** The estimate of a quantity that lies between 0 and `max`. */
export function boundedEstimate(values: readonly number[], max: number): Estimate {
  const { n, mean, interval } = estimate(values);
  return { n, mean, interval: interval && [Math.max(0, interval[0]), Math.min(Math.max(max, mean), interval[1])] };
}

export interface Percentiles {
  readonly p5: number;
  readonly p50: number;
  readonly p95: number;
  readonly max: number;
}

/** Of an even number of values, the mean of the middle two. */
export function medianOf(values: readonly number[]): number {
  const sorted = new Float64Array(values).sort();
  return meanOf([...sorted.subarray(Math.ceil(sorted.length / 2) - 1, Math.floor(sorted.length / 2) + 1)]);
}

/** By nearest rank, so each is a value that occurred. */
export function percentilesOf(values: readonly number[]): Percentiles {
  const sorted = Float64Array.from(values).sort(),
    at = (percent: number): number => sorted[Math.ceil((sorted.length * percent) / 100) - 1] ?? 0;
  return { p5: at(5), p50: at(50), p95: at(95), max: at(100) };
}

/** The chance that a mean of 0 gives values whose own mean lies this far from 0, by Student's t. */
export function pValueOf(values: readonly number[]): number {
  const t = Math.abs(meanOf(values)) / (deviationOf(values) / Math.sqrt(values.length));
  const degrees = values.length - 1;
  return 1 - centralProbability(Math.atan(t / Math.sqrt(degrees)), degrees);
}

/** The sample's standard deviation. */
export function deviationOf(values: readonly number[]): number {
  const mean = meanOf(values);
  return Math.sqrt((values.length * meanOf(values.map((value) => (value - mean) ** 2))) / (values.length - 1));
}

/** Kish's effective sample size: the number of equal values that would be as informative. */
export function effectiveCount(values: readonly number[]): number {
  const squares = meanOf(values.map((value) => value ** 2));
  return squares > 0 ? (values.length * meanOf(values.map(Math.abs)) ** 2) / squares : 0;
}

/** A value this many times the usual one is an outlier. */
const outlierFactor = 3;

/**
 * Cuts the outliers on the side of `sign` down. That can only weaken the case for this side, so a test that the result
 * passes holds for the values themselves.
 */
export function withoutWindfalls(values: readonly number[], sign: number): number[] {
  const gains = values.map((value) => sign * value).filter((gain) => gain > 0);
  const cap = outlierFactor * medianOf(gains);
  return values.map((value) => (sign * value > cap ? sign * cap : value));
}

/** The t for which P(|T| < t) equals the level, by bisection on the angle atan(t / √degrees). */
export function criticalT(degrees: number, level = confidence): number {
  let low = 0,
    high = Math.PI / 2;
  for (let step = 0; step < 50; step++) {
    const middle = (low + high) / 2;
    if (centralProbability(middle, degrees) < level) low = middle;
    else high = middle;
  }
  return Math.sqrt(degrees) * Math.tan(low);
}

/** P(|T| < t), which is a finite series for whole degrees of freedom. */
function centralProbability(angle: number, degrees: number): number {
  const cos = Math.cos(angle),
    odd = degrees % 2;
  let sum = 0;
  for (let power = odd, term = cos ** odd; power <= degrees - 2; power += 2) {
    sum += term;
    term *= (cos * cos * (power + 1)) / (power + 2);
  }
  return odd === 1 ? (2 / Math.PI) * (angle + Math.sin(angle) * sum) : Math.sin(angle) * sum;
}
