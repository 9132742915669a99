// Turns the jobs of a log into gangs.

import { plural } from '../../scenario/output/table.ts';
import type { SacctSource, SwfSource } from '../model/csv-source.ts';
import type { WorkloadSpec } from '../model/schema.ts';
import type { GangShape, LoggedTimes, Replica, Template } from '../model/types.ts';
import type { JobLog, LogFiles, LoggedJob } from '../traces/logs/job-log.ts';
import { readSacct } from '../traces/logs/sacct.ts';
import { readSwf } from '../traces/logs/swf.ts';
import { templateFor } from './template.ts';

export const readJobLog = (source: SwfSource | SacctSource, files: LogFiles): JobLog =>
  source.format === 'swf' ? readSwf(source, files) : readSacct(source, files);

/** As under a batch scheduler, a job that loses a node and finds no other gives up the rest at once. */
export function gangsOf(jobs: readonly LoggedJob[], spec: WorkloadSpec, files: LogFiles): Replica[] {
  const { checkpoint, requeue, joinAttempts = false } = spec;
  const templates = new Map<string, Template>();
  const shapes = new Map<number, GangShape>();
  const attempts = attemptsOf(jobs);
  if (attempts.length < jobs.length) files.note(rerunsNote(jobs.length - attempts.length, joinAttempts));
  return (joinAttempts ? attempts : jobs.map((job) => [job])).map((runs) => {
    const { name, runMs, limitMs, pods, hasNodes, cpuMilli, memoryMi = 0, gpus, labels } = runs.at(-1) as LoggedJob;
    const layout = hasNodes && pods > 1 ? 'apart' : 'packed';
    const key = JSON.stringify([cpuMilli, memoryMi, gpus, labels, layout]);
    const settings = {
      cpu: `${cpuMilli}m`,
      memory: `${memoryMi}Mi`,
      gpu: gpus,
      nodeSelector: {},
      labels,
      toleration: 0,
    };
    const template = templates.get(key) ?? { ...templateFor(settings, null, 'task'), layout };
    const gang = shapes.get(pods) ?? { size: pods, hold: 0 };
    templates.set(key, template);
    shapes.set(pods, gang);
    return {
      name,
      template,
      fromMs: (runs[0] as LoggedJob).arrivedMs,
      untilMs: Infinity,
      work: { ms: runMs, limitMs, gang, checkpoint, requeue },
      logged: timesOf(runs),
    };
  });
}

/** Groups each run that was interrupted with the next run of the same job. `jobs` are in order of arrival. */
export function attemptsOf(jobs: readonly LoggedJob[]): LoggedJob[][] {
  const groups: LoggedJob[][] = [];
  const interrupted = new Map<string, LoggedJob[]>();
  for (const job of jobs) {
    const runs = interrupted.get(job.name) ?? [];
    if (runs.push(job) === 1) groups.push(runs);
    if (job.wasInterrupted) interrupted.set(job.name, runs);
    else interrupted.delete(job.name);
  }
  return groups;
}

function rerunsNote(count: number, areJoined: boolean): string {
  const reruns = `The log has ${plural(count, 'rerun')} of an interrupted job.`;
  return areJoined
    ? `${reruns} Each such job arrives once, and needs the run time of its last attempt.`
    : `${reruns} Each attempt is replayed as a job that completes. With "joinAttempts: true" in the workload they become one job, whose work checkpoints can save.`;
}

function timesOf(runs: readonly LoggedJob[]): LoggedTimes {
  const first = runs[0] as LoggedJob;
  const last = runs.at(-1) as LoggedJob;
  return {
    waitMs: first.waitMs,
    ranMs: runs.reduce((sum, { runMs }) => sum + runMs, 0),
    lostMs: runs.reduce((sum, { runMs, wasInterrupted }) => sum + (wasInterrupted ? runMs : 0), 0),
    spanMs: last.waitMs === undefined ? undefined : last.arrivedMs + last.waitMs + last.runMs - first.arrivedMs,
  };
}
