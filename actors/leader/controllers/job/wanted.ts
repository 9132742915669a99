// Which pods of a Job are too many, and which are missing.
// Source: Kubernetes, "Jobs: Parallel execution for Jobs", "Pod replacement policy".
// What always holds: at most `parallelism` are active, and no more than there are completions to come; of an
// index, one.

import type { Job } from '../../../../cluster/objects/kinds/job.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { deletionOrder } from '../../../../cluster/objects/kinds/pod-state.ts';
import { firstFree, hasIndex, union, withIndexes } from './indexes.ts';
import { indexOf, isEnding, isIndexed, isPerIndex, waitForIndexMs, waitMs, waitsForEnds } from './pods.ts';
import type { Tally } from './tally.ts';

function wantedOf({ spec }: Job, { succeeded, active }: Tally): number {
  const { parallelism = 1, completions, suspend } = spec;
  if (suspend === true) return 0;
  // Once one pod of a work queue has found it empty, the others only finish what they have.
  if (completions === undefined) return succeeded > 0 ? active.length : parallelism;
  return Math.max(0, Math.min(parallelism, completions - succeeded));
}

export function surplusOf(job: Job, tally: Tally): readonly Pod[] {
  const order = deletionOrder(tally.active);
  const wrong: ReadonlySet<Pod> = isIndexed(job) ? misplaced(job, tally, order) : new Set();
  let left = Math.max(0, tally.active.length - wantedOf(job, tally) - wrong.size);
  return order.filter((pod) => wrong.has(pod) || (left -= 1) >= 0);
}

/** Active, and of no index that needs them: the one that would be deleted last does. */
function misplaced(job: Job, { completedIndexes }: Tally, order: readonly Pod[]): ReadonlySet<Pod> {
  const seen = new Set<number>(), out = new Set<Pod>();
  for (const pod of [...order].reverse()) {
    const index = indexOf(job, pod);
    if (index < 0 || seen.has(index) || hasIndex(completedIndexes, index)) out.add(pod);
    seen.add(index);
  }
  return out;
}

export interface Successors {
  /** One for each pod to be made now; -1 where the Job has none. */
  readonly indexes: readonly number[];
  /** When more are due that have to wait; Infinity: none has to. */
  readonly waitMs: number;
}

/** `most`: so many are made at once. */
export function successorsOf(job: Job, tally: Tally, most: number, nowWallMs: number): Successors {
  const ending = waitsForEnds(job) ? tally.pods.filter(isEnding) : [];
  const missing = wantedOf(job, tally) - tally.active.length - ending.length, now = Math.min(missing, most);
  if (missing <= 0) return { indexes: [], waitMs: Infinity };
  if (!isPerIndex(job)) {
    const left = waitMs(job, tally.pods, nowWallMs);
    if (left > 0) return { indexes: [], waitMs: left };
  }
  if (!isIndexed(job)) return { indexes: Array.from({ length: now }, () => -1), waitMs: Infinity };
  const busy = [...tally.active, ...ending].map((pod) => indexOf(job, pod)).filter((index) => index >= 0);
  const taken = withIndexes(union(tally.completedIndexes, tally.failedIndexes), busy);
  const end = job.spec.completions ?? 0;
  if (!isPerIndex(job)) return { indexes: firstFree(taken, now, end), waitMs: Infinity };
  // As in Kubernetes, an index that has to wait keeps its place among those that may run.
  const free = firstFree(taken, missing, end);
  const waits = free.map((index) => waitForIndexMs(tally.last.get(index), nowWallMs));
  return {
    indexes: free.filter((_, at) => waits[at] === 0).slice(0, now),
    waitMs: waits.reduce((least, ms) => ms > 0 ? Math.min(least, ms) : least, Infinity),
  };
}
