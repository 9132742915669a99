// Estimates how much a container's memory has grown recently, from its past sizes.
//
// The look-back window is half of the time that the container has been watched. So even a slow leak is detected, and
// growth during warm-up stops counting once the container has been steady for as long as the warm-up took.

import { pressureLimits } from '../../../cluster/limits/pressure.ts';

export interface SizeHistory {
  readonly startedAtMs: number;
  /** When tracking began. Later than `startedAtMs` if the peer has restarted since the container started. */
  readonly watchedSinceMs: number;
  /** Oldest first. Each sample's size applies until the next sample. */
  readonly samples: { readonly atMs: number; readonly bytes: number }[];
}

/** The smallest change in size that is recorded, so that a steady container has only a few samples. */
const stepBytes = 2 ** 20;
/**
 * Old samples are dropped until the gap between neighbours is this fraction of their age. A year of history then takes
 * fewer than 300 samples.
 */
const spacingShare = 1 / 8;
/** The shortest observation that can show a trend, because every program grows in its first seconds. */
const trendMsMin = 10_000;

export function recordSize({ samples }: SizeHistory, nowMs: number, bytes: number): void {
  if (Math.abs(bytes - (samples.at(-1)?.bytes ?? Infinity)) < stepBytes) return;
  samples.push({ atMs: nowMs, bytes });
  for (let at = samples.length - 2; at > 0; at--) {
    const beforeMs = samples[at - 1]?.atMs ?? 0;
    const afterMs = samples[at + 1]?.atMs ?? nowMs;
    if (afterMs - beforeMs < (nowMs - afterMs) * spacingShare) samples.splice(at, 1);
  }
}

/** The part of the container's current memory that isn't recent growth. Zero if the container has just started. */
export function settledBytes(history: SizeHistory, nowMs: number): number {
  if (nowMs - history.startedAtMs < pressureLimits.newcomerMs) return 0;
  return Math.min(sizeAt(history, nowMs), sizeAt(history, nowMs - lookBackMs(history, nowMs)));
}

/** How much the container has grown in the last `spanMs`. For a younger container, that is all of its memory. */
export const grownWithin = (history: SizeHistory, nowMs: number, spanMs: number): number =>
  sizeAt(history, nowMs) -
  sizeAt(history, Math.max(nowMs - spanMs, wasSeenStarting(history) ? -Infinity : history.watchedSinceMs));

const wasSeenStarting = ({ startedAtMs, watchedSinceMs }: SizeHistory): boolean =>
  watchedSinceMs - startedAtMs < pressureLimits.newcomerMs;

/** Whether the container grew in both halves of the look-back window, which rules out a single jump. */
export function keepsGrowing(history: SizeHistory, nowMs: number): boolean {
  if (nowMs - history.watchedSinceMs < trendMsMin) return false;
  const spanMs = lookBackMs(history, nowMs);
  const first = sizeAt(history, nowMs - spanMs);
  const middle = sizeAt(history, nowMs - spanMs / 2);
  const last = sizeAt(history, nowMs);
  return Math.min(middle - first, last - middle) >= pressureLimits.growthBytesMin / 2;
}

const lookBackMs = ({ watchedSinceMs }: SizeHistory, nowMs: number): number =>
  Math.min((nowMs - watchedSinceMs) / 2, pressureLimits.memoryHistoryMs);

const sizeAt = ({ samples }: SizeHistory, timeMs: number): number =>
  samples.findLast(({ atMs }) => atMs <= timeMs)?.bytes ?? 0;
