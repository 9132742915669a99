// Latencies as gamma distributions, known by their mean and variance, and a histogram that they add up in.

import { uniform } from '../../../cluster/random.ts';
import type { Random } from '../../../cluster/random.ts';

export interface Moments {
  readonly mean: number;
  readonly variance: number;
}

export const instant: Moments = { mean: 0, variance: 0 };
export const exponential = (mean: number): Moments => ({ mean, variance: mean ** 2 });
export const plus = (a: Moments, b: Moments): Moments => ({ mean: a.mean + b.mean, variance: a.variance + b.variance });

/** Sums up weighted distributions into the moments of their mixture. */
export class Mixture {
  weight = 0;
  private first = 0;
  private second = 0;

  add(weight: number, { mean, variance }: Moments): void {
    this.weight += weight;
    this.first += weight * mean;
    this.second += weight * (variance + mean ** 2);
  }

  moments(): Moments {
    if (this.weight <= 0) return instant;
    const mean = this.first / this.weight;
    return { mean, variance: Math.max(0, this.second / this.weight - mean ** 2) };
  }
}

/** The share of latencies up to the limit, and their moments. */
export function within(latency: Moments, limitMs: number): Moments & { readonly share: number } {
  const shape = shapeOf(latency);
  const x = (limitMs * shape) / latency.mean;
  const share = gammaBelow(shape, x);
  if (share === 0 || share === 1) return { share, mean: latency.mean, variance: latency.variance };
  const mean = Math.min(limitMs, (latency.mean * gammaBelow(shape + 1, x)) / share);
  const square = (latency.mean ** 2 * (1 + 1 / shape) * gammaBelow(shape + 2, x)) / share;
  return { share, mean, variance: Math.max(0, Math.min(square, mean * limitMs) - mean ** 2) };
}

/** Wilson and Hilferty: the cube root of a gamma variable is close to normal, unless its shape is far below 1. */
const shapeOf = ({ mean, variance }: Moments): number => Math.min(1e9, Math.max(0.5, mean ** 2 / variance));
const normalScore = (shape: number, x: number): number =>
  (Math.cbrt(x / shape) - 1 + 1 / (9 * shape)) * 3 * Math.sqrt(shape);
const gammaBelow = (shape: number, x: number): number => normalBelow(normalScore(shape, x));

function latencyAt(latency: Moments, z: number): number {
  const shape = shapeOf(latency);
  return latency.mean * Math.max(0, 1 - 1 / (9 * shape) + z / (3 * Math.sqrt(shape))) ** 3;
}

export const drawLatency = (latency: Moments, random: Random): number =>
  latencyAt(latency, Math.sqrt(-2 * Math.log(uniform(random))) * Math.cos(2 * Math.PI * uniform(random)));

/** Beyond this many standard deviations, nothing happens. */
const scoreMax = 6;

/** The Taylor series around 0, whose terms are all positive. */
function normalBelow(z: number): number {
  if (Math.abs(z) > scoreMax) return z > 0 ? 1 : 0;
  let sum = 0;
  for (let term = z, n = 3; Math.abs(term) > 1e-9 * Math.abs(sum); term *= z ** 2 / n, n += 2) sum += term;
  return Math.min(1, Math.max(0, 0.5 + (sum * Math.exp(-(z ** 2) / 2)) / Math.sqrt(2 * Math.PI)));
}

/** Buckets are 1% wide, from 10 µs to over a day. */
const smallestMs = 0.01;
const bucketsPerE = 100;
const buckets = 2_400;

const points = 12;
const goldenRatio = (Math.sqrt(5) - 1) / 2;

export class Histogram {
  private readonly counts = new Float64Array(buckets);
  private phase = 0;

  /** Adds requests that took `afterMs` plus a latency of at most `limitMs`, as a few points that shift each time. */
  add(requests: number, afterMs: number, latency: Moments, limitMs: number): void {
    const shape = shapeOf(latency);
    const top = Math.min(4.5, normalScore(shape, (limitMs * shape) / latency.mean));
    const bottom = Math.min(-3.5, top - 1);
    this.phase = (this.phase + goldenRatio) % 1;
    const scoreAt = (i: number): number => bottom + ((i + this.phase) * (top - bottom)) / points;
    let total = 0;
    for (let i = 0; i < points; i++) total += Math.exp(-(scoreAt(i) ** 2) / 2);
    for (let i = 0; i < points; i++) {
      const z = scoreAt(i);
      const ms = afterMs + latencyAt(latency, z);
      const bucket = Math.min(buckets - 1, Math.max(0, Math.round(Math.log(ms / smallestMs) * bucketsPerE)));
      this.counts[bucket] = (this.counts[bucket] ?? 0) + (requests * Math.exp(-(z ** 2) / 2)) / total;
    }
  }

  /** Null if it is empty. */
  quantileMs(share: number): number | null {
    let left = share * this.counts.reduce((sum, count) => sum + count, 0);
    if (left === 0) return null;
    return smallestMs * Math.exp(this.counts.findIndex((count) => (left -= count) <= 0) / bucketsPerE);
  }
}
