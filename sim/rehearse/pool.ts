// Runs trials side by side: one in this thread, and the others in worker threads.

import { once } from 'node:events';
import { extname } from 'node:path';
import { Worker } from 'node:worker_threads';
import { BadInput } from '../artefact.ts';
import type { Failure, Trial } from './report.ts';
import type { Snapshot } from './snapshot.ts';
import { runTrial } from './trial.ts';
import type { TrialReply } from './worker.ts';

export interface Pool {
  /** The trials come back in the order of the failures. */
  run(snapshot: Snapshot, failures: readonly Failure[], onTrial: (done: number) => void): Promise<Trial[]>;
  close(): Promise<void>;
}

const workerFile = new URL(`./worker${extname(import.meta.url)}`, import.meta.url);

export function createPool(size: number): Pool {
  const workers: Worker[] = [];
  let closed = false;

  async function runInLane(lane: number, snapshot: Snapshot, failure: Failure): Promise<Trial> {
    if (lane === 0) return runTrial(snapshot, failure);
    const worker = workers[lane - 1] ??= new Worker(workerFile);
    worker.postMessage({ snapshot, failure });
    const [reply] = await once(worker, 'message') as [TrialReply];
    if ('badInput' in reply) throw new BadInput(reply.badInput);
    return reply;
  }

  return {
    async run(snapshot, failures, onTrial) {
      const queue = failures.entries();
      const trials: Trial[] = [];
      let done = 0;
      await Promise.all(Array.from({ length: size }, async (_, lane) => {
        for (const [i, failure] of queue) {
          if (closed) return;
          trials[i] = await runInLane(lane, snapshot, failure);
          onTrial(done += 1);
        }
      }));
      return trials;
    },
    async close() {
      closed = true;
      await Promise.all(workers.map((worker) => worker.terminate()));
    },
  };
}
