// A worker thread that executes the runs it is sent, one at a time.

import { parentPort, workerData } from 'node:worker_threads';
import { BadInput } from '../world/artefact.ts';
import type { Experiment } from './experiment/load.ts';
import type { Run, RunResult } from './results/compare.ts';
import { executeRun } from './run.ts';

export type WorkerReply = RunResult | { readonly badInput: string };

parentPort?.on('message', async (run: Run) => {
  const execute = run.full === true ? (await import('./verify/simulate.ts')).simulateRun : executeRun;
  const reply: WorkerReply = await execute(workerData as Experiment, run).catch((error: unknown) => {
    if (error instanceof BadInput) return { badInput: error.message };
    throw error;
  });
  parentPort?.postMessage(reply);
});
