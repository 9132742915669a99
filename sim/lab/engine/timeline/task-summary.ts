// Counts the outcomes of a run's tasks, and measures their waits by size.

import type { Measurement } from '../../model/metrics.ts';
import { namesShownMax, outcomes, sizeClassOf, stages } from '../../model/outcomes.ts';
import type { Spread, TaskGroup, TaskSummary } from '../../model/outcomes.ts';
import { pack } from '../../model/packed.ts';
import { meanOf, percentilesOf } from '../../results/statistics.ts';
import { admitted, timesUntilMs } from './task.ts';
import type { TaskRecord } from './task.ts';

export type TaskTimes = Pick<
  TaskRecord,
  'name' | 'work' | 'outcome' | 'arrivedMs' | 'startedMs' | 'completedMs' | 'endedMs'
>;

/** The usual bound, which keeps very short jobs from dominating the mean slowdown. */
const slowdownWorkMsMin = 10_000;

export function summarizeTasks(tasks: readonly TaskTimes[]): TaskSummary | undefined {
  if (tasks.length === 0) return undefined;
  const bySize = [...Map.groupBy(tasks, (task) => sizeClassOf(sizeOf(task)))].sort(([a], [b]) => a - b);
  const unfinished = Map.groupBy(
    tasks.filter(({ outcome }) => outcome !== 'completed'),
    ({ outcome }) => outcome,
  );
  return {
    groups: [groupOf(null, tasks), ...bySize.map(([sizeClass, own]) => groupOf(sizeClass, own))],
    names: Object.fromEntries(
      [...unfinished].map(([outcome, own]) => [
        outcome,
        [...new Set(own.map(({ name }) => name))].slice(0, namesShownMax + 1),
      ]),
    ),
    stages: pack(Uint8Array.from(tasks, stageOf)),
  };
}

export const sizeOf = ({ work }: TaskTimes): number => work.gang?.size ?? 1;

export const slowdownOf = ({ completedMs, arrivedMs, work }: TaskTimes): number | null =>
  completedMs === null ? null : Math.max(1, (completedMs - arrivedMs) / Math.max(work.ms, slowdownWorkMsMin));

function stageOf({ outcome, startedMs }: TaskTimes): number {
  if (outcome === 'completed') return stages.completed;
  return startedMs === null && outcome !== 'running' ? stages.waiting : stages.started;
}

function groupOf(sizeClass: number | null, tasks: readonly TaskTimes[]): TaskGroup {
  const counts = Object.fromEntries(outcomes.map((outcome) => [outcome, 0])) as TaskGroup['counts'];
  for (const { outcome } of tasks) counts[outcome] += 1;
  const waits = timesUntilMs(tasks, 'startedMs').map((ms) => ms / 1000);
  const slowdowns = admitted(tasks).map(slowdownOf);
  return {
    sizeClass,
    tasks: tasks.length,
    counts,
    ...(waits.length > 0 && { wait: spreadOf(waits) }),
    ...(slowdowns.length > 0 && slowdowns.every((each) => each !== null) && { slowdown: spreadOf(slowdowns) }),
  };
}

function spreadOf(values: readonly number[]): Spread {
  const { p50, p95, max } = percentilesOf(values);
  return { mean: meanOf(values), p50, p95, max };
}

export function summaryMetrics(summary: TaskSummary | undefined): Measurement['metrics'] {
  const { wait, slowdown } = summary?.groups[0] ?? {};
  return {
    ...(wait && { waitingTimeP50: wait.p50, waitingTimeP95: wait.p95, waitingTimeMax: wait.max }),
    ...(slowdown && { boundedSlowdown: slowdown.mean, boundedSlowdownP95: slowdown.p95 }),
  };
}
