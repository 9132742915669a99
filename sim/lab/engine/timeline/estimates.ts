// Models Shoal's memory estimate for a service. The estimate rises at once with usage, and falls after usage has stayed
// well below it for a day.

import { estimateLimits } from '../../../../cluster/limits/memory-estimates.ts';
import { indexAt, valuesBetween } from '../../model/use.ts';
import type { Series } from '../../model/use.ts';

/** Yields the estimated peak memory at time 0, and each later change to it. No estimate depends on future samples. */
export function* learnedPeaks(series: Series): Generator<{ atMs: number; bytes: number }> {
  const { peakKeptMs, lowShare } = estimateLimits;
  const peakUntil = (atMs: number): number =>
    valuesBetween(series, atMs - peakKeptMs, atMs).reduce((a, b) => Math.max(a, b), 0);
  let bytes = peakUntil(0);
  let highUntilMs = 0;
  yield { atMs: 0, bytes };
  for (let at = indexAt(series, 0); at < series.values.length; at++) {
    const value = series.values[at] ?? 0;
    const untilMs = series.timesMs[at + 1] ?? Infinity;
    if (value > bytes) {
      bytes = value;
      yield { atMs: series.timesMs[at] ?? 0, bytes };
    }
    while (value < bytes * lowShare && highUntilMs + peakKeptMs < untilMs) {
      highUntilMs += peakKeptMs;
      bytes = peakUntil(highUntilMs);
      yield { atMs: highUntilMs, bytes };
    }
    if (value >= bytes * lowShare) highUntilMs = untilMs;
  }
}
