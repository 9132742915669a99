// Spreads runs over worker threads.

import { once } from 'node:events';
import { extname } from 'node:path';
import { Worker } from 'node:worker_threads';
import { BadInput } from '../world/artefact.ts';
import type { Experiment } from './experiment/load.ts';
import { caseTitle } from './results/compare.ts';
import type { Run, RunResult } from './results/compare.ts';
import type { WorkerReply } from './worker.ts';

/** Reports results as they come. The first failure stops all workers. */
export async function executeAll(
  experiment: Experiment,
  runs: readonly Run[],
  workerCount: number,
  onResult: (result: RunResult) => void,
): Promise<void> {
  const file = new URL(`./worker${extname(import.meta.url)}`, import.meta.url),
    queue = runs.values();
  const workers = runs.slice(0, workerCount).map(() => new Worker(file, { workerData: experiment }));
  async function feed(worker: Worker): Promise<void> {
    for (const run of queue) {
      worker.postMessage(run);
      const [reply] = (await once(worker, 'message')) as [WorkerReply];
      if ('badInput' in reply) {
        throw new BadInput(`${reply.badInput} (${caseTitle(run)}, policy ${run.policy}, seed ${run.seed})`);
      }
      onResult(reply);
    }
  }
  try {
    await Promise.all(workers.map(feed));
  } finally {
    await Promise.all(workers.map((worker) => worker.terminate()));
  }
}
