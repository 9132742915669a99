// Tells from a container's past sizes how much of its memory is new.
//
// It looks back over half of the time that the container has been watched. So a leak shows at any speed, and a warm-up
// stops counting once the container has been steady for as long as the warm-up took.

import { pressureLimits } from '../../../cluster/limits/pressure.ts';

export interface SizeHistory {
  readonly startedAtMs: number;
  /** Later than the start if the peer has restarted since. */
  readonly watchedSinceMs: number;
  /** Oldest first. Each holds until the next. */
  readonly samples: { readonly atMs: number; readonly bytes: number }[];
}

/** A smaller change gets no sample, so a steady container has only a few. */
const stepBytes = 2 ** 20;
/** Samples are thinned until they are this share of their age apart, which leaves fewer than 300 for a year. */
const spacingShare = 1 / 8;
/** Every program grows in its first seconds. */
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

/** The part of its present size that the container has had for a while. A newcomer has none. */
export function settledBytes(history: SizeHistory, nowMs: number): number {
  if (nowMs - history.startedAtMs < pressureLimits.newcomerMs) return 0;
  return Math.min(sizeAt(history, nowMs), sizeAt(history, nowMs - lookBackMs(history, nowMs)));
}

/** It grew in both halves of the time looked back over, which a single step up doesn't. */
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
