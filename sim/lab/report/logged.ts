// Measures a job log itself, in the form of a run's result, so that tables and plots can show it beside the policies.

import { makespanMsOf } from '../engine/timeline/task.ts';
import { summarizeTasks, summaryMetrics } from '../engine/timeline/task-summary.ts';
import type { TaskTimes } from '../engine/timeline/task-summary.ts';
import { partsOf } from '../experiment/load.ts';
import type { Experiment } from '../experiment/load.ts';
import { tracedFor } from '../experiment/windows.ts';
import { queueCurve } from '../model/queue-curve.ts';
import type { Replica } from '../model/types.ts';
import type { RunResult } from '../results/compare.ts';
import { logName } from '../results/task-tables.ts';

/** One result for each window that these runs of one case replay, or one for the whole log. None without a log. */
export function loggedResults(experiment: Experiment, runs: readonly RunResult[]): RunResult[] {
  const first = runs[0] as RunResult;
  const { workload, spec } = partsOf(experiment, first);
  if (workload.traced[0]?.logged === undefined) return [];
  const seeds = workload.windows === undefined ? [first.seed] : new Set(runs.map(({ seed }) => seed));
  return [...seeds].map((seed) => {
    const jobs = tracedFor(workload, seed).filter(({ fromMs }) => fromMs < spec.duration);
    const tasks = jobs.flatMap(timesOf);
    const taskSummary = summarizeTasks(tasks);
    const wait = taskSummary?.groups[0]?.wait;
    const ranMs = jobs.reduce((sum, { logged }) => sum + (logged?.ranMs ?? 0), 0);
    const lostMs = jobs.reduce((sum, { logged }) => sum + (logged?.lostMs ?? 0), 0);
    const makespanMs = makespanMsOf(tasks);
    const metrics = {
      ...summaryMetrics(taskSummary),
      ...(wait && { waitingTime: wait.mean }),
      ...(makespanMs !== undefined && { makespan: makespanMs / 1000 }),
      // SWF doesn't tell an interrupted job from one that failed by itself.
      ...(spec.workloads[first.workload]?.trace?.format === 'sacct' && { workLost: (100 * lostMs) / (ranMs || 1) }),
    };
    const waits = tasks.map(({ arrivedMs, startedMs }) => ({ fromMs: arrivedMs, untilMs: startedMs ?? arrivedMs }));
    const lastMs = tasks.reduce((last, { endedMs }) => Math.max(last, endedMs ?? 0), 0);
    const curve = queueCurve(waits, spec.stopWhenDone ? lastMs : spec.duration);
    const { cluster, failures } = first;
    return { id: '', cluster, workload: first.workload, failures, policy: logName, seed, metrics, curve, taskSummary };
  });
}

function timesOf({ name = 'task', fromMs, work, logged }: Replica): TaskTimes[] {
  if (work === undefined || logged?.waitMs === undefined) return [];
  const endedMs = fromMs + (logged.spanMs ?? logged.waitMs + logged.ranMs);
  const startedMs = fromMs + logged.waitMs;
  return [{ name, work, outcome: 'completed', arrivedMs: fromMs, startedMs, completedMs: endedMs, endedMs }];
}
