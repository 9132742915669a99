// A pod that is about to be evicted can ask its ReplicaSet for one more replica, so that its replacement starts first.

import type { Pod } from '../../types.ts';
import { parseTime } from '../../values/time.ts';
import { shoalKey } from '../../keys.ts';

/**
 * Asks for an extra pod during a drain. It holds the time at which the request ends, so a drain that is abandoned
 * leaves no extra pod behind.
 */
export const surgeAnnotation = shoalKey('surge-until');

/** A time that is further ahead is ignored. */
const surgeMsMax = 3_600_000;

/** For each pod whose request holds, how long it still does. */
export function surgesLeftMs(pods: readonly Pod[], nowWallMs: number): number[] {
  return pods
    .filter(({ metadata }) => metadata.annotations?.[surgeAnnotation] !== undefined)
    .map(({ metadata }) => (parseTime(metadata.annotations?.[surgeAnnotation]) ?? 0) - nowWallMs)
    .filter((leftMs) => leftMs > 0 && leftMs <= surgeMsMax);
}
