// Work that visits many objects, written so that a large cluster can do it in slices.

import { limits } from '../../cluster/limits.ts';
import { countVisits, objectsVisited } from '../../cluster/state/work.ts';

/** It yields wherever it may be paused. */
export type Scan<Result> = Generator<void, Result, void>;

const itemsPerPause = 64;

export function* mapEach<Item, Result>(items: readonly Item[], visit: (item: Item) => Result): Scan<Result[]> {
  const results: Result[] = [];
  for (const item of items) {
    countVisits(1);
    if (results.push(visit(item)) % itemsPerPause === 0) yield;
  }
  return results;
}

/** Runs the scan for as much work as one event may do. */
export function advance<Result>(scan: Scan<Result>): IteratorResult<void, Result> {
  const visitsMax = objectsVisited() + limits.visitsPerTurn;
  let step = scan.next();
  while (step.done !== true && objectsVisited() < visitsMax) step = scan.next();
  return step;
}

/** How much longer to rest after a review that waited or worked this long, so that reviews leave a busy thread alone. */
export const restAfterLateReview = (lateMs: number): number =>
  Math.min(limits.lateReviewRestMsMax, limits.lateReviewRestFactor * Math.max(0, lateMs));

export function finish<Result>(scan: Scan<Result>): Result {
  let step = scan.next();
  while (step.done !== true) step = scan.next();
  return step.value;
}
