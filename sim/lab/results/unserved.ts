// Finds the tasks that one policy left out and another one served. A policy can win most measures by dropping the
// hard tasks, and that must not count as a win.

import { memoize } from '../../../cluster/memoize.ts';
import { stages } from '../model/outcomes.ts';
import type { TaskSummary } from '../model/outcomes.ts';
import { unpack } from '../model/packed.ts';
import type { RunResult } from './compare.ts';

const stagesOf = memoize((summary: TaskSummary) => unpack(summary.stages));

/** The positions of the tasks that didn't complete. */
const unfinishedIn = memoize((summary: TaskSummary) => {
  const own = stagesOf(summary);
  return Uint32Array.from(own.keys().filter((at) => own[at] !== stages.completed));
});

/** How many tasks got further in a rival's run with the same seed, summed over the seeds. */
export function countUnserved(runs: readonly RunResult[], rivals: readonly RunResult[]): number {
  const bySeed = Map.groupBy(rivals, ({ seed }) => seed);
  let count = 0;
  for (const { seed, taskSummary } of runs) {
    if (taskSummary === undefined) continue;
    const own = stagesOf(taskSummary);
    const others = (bySeed.get(seed) ?? []).flatMap((rival) => rival.taskSummary ?? []).map(stagesOf);
    // A sweep can change the arrivals, and the runs then have no tasks in common.
    const comparable = others.filter(({ length }) => length === own.length);
    for (const at of unfinishedIn(taskSummary)) {
      if (comparable.some((other) => (other[at] as number) > (own[at] as number))) count += 1;
    }
  }
  return count;
}
