// What the readers of job logs share.

import type { Emptiness, LineParser } from '../../../scenario/csv/read.ts';
import { BadInput } from '../../../world/artefact.ts';
import { labLimits } from '../../model/limits.ts';
import type { Remarks } from '../remarks.ts';

export interface LogFiles {
  readLines<T extends object>(file: string, parser: LineParser<T>, mayBeEmpty?: Emptiness): readonly T[];
  note(text: string): void;
}

export interface LoggedJob {
  readonly name: string;
  /** Since time 0. */
  readonly arrivedMs: number;
  readonly waitMs: number | undefined;
  readonly runMs: number;
  readonly limitMs: number;
  readonly pods: number;
  /** Whether each pod stands for one of the nodes that the job had. */
  readonly hasNodes?: boolean;
  /** A failure or a preemption ended this run, so its work was lost. */
  readonly wasInterrupted?: boolean;
  /** Of each pod. */
  readonly cpuMilli: number;
  /** Absent if the log doesn't say. */
  readonly memoryMi?: number;
  readonly gpus: number;
  readonly labels: Readonly<Record<string, string>>;
  /** Where it ran, as a hostlist of Slurm's. */
  readonly hostlist?: string | undefined;
}

export interface JobLog {
  readonly jobs: readonly LoggedJob[];
  /** The cluster's size, if the log states it. */
  readonly size?: { readonly nodes: number; readonly cores: number } | undefined;
  /** The date of time 0, if the log has dates. */
  readonly originMs?: number;
}

/** Backfilling needs a limit that every job keeps. Real schedulers allow a little more, for cleaning up. */
export function withinLimit(
  runMs: number,
  limitMs: number | undefined,
  remarks: Remarks,
): Pick<LoggedJob, 'runMs' | 'limitMs'> {
  if (limitMs === undefined) remarks.add('the time limit is unknown, so the run time stands in for it');
  else if (runMs > limitMs) remarks.add('the job ran past its time limit, so its run time is cut to that');
  return { runMs: Math.min(runMs, limitMs ?? runMs), limitMs: limitMs ?? runMs };
}

export const tooManyJobs = (file: string): BadInput =>
  new BadInput(
    `${file} has more than ${labLimits.replicasMax} jobs, the most that the lab reads; cut it to a shorter period`,
  );

export const greatest = <T>(items: readonly T[], of: (item: T) => number): number =>
  items.reduce((most, item) => Math.max(most, of(item)), -Infinity);

export const dateText = (ms: number): string => new Date(ms).toISOString().replace('.000Z', '');
