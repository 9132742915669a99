// A worker thread that executes the runs it is sent, one at a time.

import { workerData } from 'node:worker_threads';
import { resolveOwnImportsQuickly } from '../world/own-imports.ts';
import { serveJobs } from '../world/threads.ts';
import type { Study } from './experiment/study.ts';
import type { Run, RunResult } from './results/compare.ts';

resolveOwnImportsQuickly();
const { executeRun } = await import('./run.ts');

serveJobs(async (run: Run): Promise<RunResult> => {
  const study = workerData as Study;
  if ('scenarios' in study) return (await import('./scenario-run.ts')).playRun(study, run);
  const execute = run.full === true ? (await import('./verify/simulate.ts')).simulateRun : executeRun;
  return execute(study, run);
});
