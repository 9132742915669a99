// Runs trials side by side: one in this thread, and the others in worker threads.

import { once } from 'node:events';
import { extname } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import { BadInput } from '../world/artefact.ts';
import type { Failure, Trial } from './report.ts';
import type { Snapshot } from './snapshot.ts';
import { openBench } from './trial.ts';
import type { TrialReply, TrialRequest } from './worker.ts';

export interface Pool {
  /** The trials come back in the order of the failures. */
  run(snapshot: Snapshot, failures: readonly Failure[], onTrial: (done: number) => void): Promise<Trial[]>;
  close(): Promise<void>;
}

const workerFile = new URL(`./worker${extname(import.meta.url)}`, import.meta.url);

export function createPool(size: number): Pool {
  const workers: Worker[] = [];
  let closed = false;

  async function ask(lane: number, request: TrialRequest): Promise<Trial | null> {
    const worker = (workers[lane - 1] ??= new Worker(workerFile));
    worker.postMessage(request);
    const [reply] = (await once(worker, 'message')) as [TrialReply];
    if (reply !== null && 'badInput' in reply) throw new BadInput(reply.badInput);
    return reply;
  }

  return {
    async run(snapshot, failures, onTrial) {
      const queue = failures.entries();
      const trials: Trial[] = [];
      let done = 0;
      await Promise.all(
        Array.from({ length: Math.min(size, failures.length) }, async (_, lane) => {
          const bench = lane === 0 ? await openBench(snapshot) : null;
          if (bench === null) await ask(lane, { snapshot });
          try {
            for (const [i, failure] of queue) {
              if (closed) return;
              trials[i] = bench?.run(failure) ?? ((await ask(lane, { failure })) as Trial);
              onTrial((done += 1));
              // Lets the other lanes' replies in.
              await setImmediate();
            }
          } finally {
            bench?.close();
          }
          if (bench === null) await ask(lane, {});
        }),
      );
      return trials;
    },
    async close() {
      closed = true;
      await Promise.all(workers.map((worker) => worker.terminate()));
    },
  };
}
