// A worker thread that executes the runs it is sent, one at a time.

import { workerData } from 'node:worker_threads';
import { serveJobs } from '../world/threads.ts';
import type { Experiment } from './experiment/load.ts';
import type { Run, RunResult } from './results/compare.ts';
import { executeRun } from './run.ts';

export type WorkerReply = RunResult | { readonly badInput: string };

serveJobs(async (run: Run): Promise<RunResult> => {
  const execute = run.full === true ? (await import('./verify/simulate.ts')).simulateRun : executeRun;
  return execute(workerData as Experiment, run);
});
