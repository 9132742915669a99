// What became of a run's tasks.

import { z } from 'zod';

export const outcomes = ['completed', 'timed-out', 'left', 'never-started', 'stuck', 'running'] as const;
export type Outcome = (typeof outcomes)[number];

/** The outcome of a task that is still there when the run ends. */
export function outcomeAtEnd(isRunning: boolean, startedMs: number | null): Outcome {
  if (isRunning) return 'running';
  return startedMs === null ? 'never-started' : 'stuck';
}

/** How far a task got. */
export const stages = { waiting: 0, started: 1, completed: 2 } as const;

/** Sizes of 1, 2-4, 5-16 and so on pods form a class each. */
export const sizeClassOf = (pods: number): number => Math.ceil(Math.log2(pods) / 2);

export const sizeClassName = (sizeClass: number): string =>
  sizeClass === 0 ? '1' : `${4 ** (sizeClass - 1) + 1}-${4 ** sizeClass}`;

const spread = z.object({ mean: z.number(), p50: z.number(), p95: z.number(), max: z.number() });

const taskGroup = z.object({
  /** Null for all tasks together. */
  sizeClass: z.number().nullable(),
  tasks: z.number(),
  counts: z.record(z.enum(outcomes), z.number()),
  /** In seconds. Unknown unless every task started. */
  wait: spread.optional(),
  /** Unknown unless every task completed. */
  slowdown: spread.optional(),
});

export const namesShownMax = 3;

export const taskSummary = z.object({
  groups: z.array(taskGroup),
  /** The first names of the unfinished tasks: one more than is shown, to tell whether there are others. */
  names: z.partialRecord(z.enum(outcomes), z.array(z.string())),
  /** Each task's stage, in order of arrival. See `pack`. */
  stages: z.string(),
});

export type Spread = z.output<typeof spread>;
export type TaskGroup = z.output<typeof taskGroup>;
export type TaskSummary = z.output<typeof taskSummary>;
