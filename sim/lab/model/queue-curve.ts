// The length of the queue over time, from the times at which tasks arrived and first started.

import { labLimits } from './limits.ts';
import type { Curve } from './metrics.ts';

export const hourMs = 3_600_000;

/** The curve of a run that doesn't plot its queue. */
export const replicaHoursLabel = 'Replica-hours lost so far';

export interface Wait {
  readonly fromMs: number;
  readonly untilMs: number;
}

/** Each point is the mean since the one before, so that no burst falls between two points. */
export function queueCurve(waits: readonly Wait[], endMs: number): Curve {
  const { curvePoints } = labLimits;
  const stepMs = Math.max(1, endMs) / curvePoints;
  const means = new Float64Array(curvePoints);
  for (const { fromMs, untilMs } of waits) {
    const end = Math.min(curvePoints, untilMs / stepMs);
    const start = fromMs / stepMs;
    for (let at = Math.floor(start); at < end; at++) {
      means[at] = (means[at] as number) + Math.min(end, at + 1) - Math.max(start, at);
    }
  }
  const [unit, unitMs] = timeUnitFor(endMs);
  const points = [0, ...means].map((mean, at) => [(at * stepMs) / unitMs, mean] as const);
  return { xLabel: `Time (${unit})`, yLabel: 'Tasks waiting for their first start', unitMs, points };
}

export function timeUnitFor(durationMs: number): readonly [string, number] {
  if (durationMs > 72 * hourMs) return ['days', 24 * hourMs];
  return durationMs > 2 * hourMs ? ['hours', hourMs] : ['minutes', 60_000];
}

/** Where the curve ends, in a unit that all curves of one case share. */
export const lengthOf = ({ points, unitMs = 1 }: Curve): number => (points.at(-1)?.[0] ?? 0) * unitMs;

/** The curve's values on the points of another that is at least as long. */
export function valuesOn(longest: Curve, curve: Curve): number[] {
  const values = curve.points.map(([, value]) => value);
  if (curve.unitMs === undefined) return values;
  // Each step of the longer curve covers this many of the shorter one's.
  const steps = lengthOf(longest) / lengthOf(curve);
  return values.map((_, point) => {
    const start = Math.max(0, point - 1) * steps;
    const end = point * steps;
    let sum = 0;
    for (let at = Math.floor(start); at < Math.min(end, values.length - 1); at++) {
      sum += (values[at + 1] as number) * (Math.min(end, at + 1) - Math.max(start, at));
    }
    return sum / steps;
  });
}
