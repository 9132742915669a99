// A pool of worker threads, for simulations that run side by side.

import { once } from 'node:events';
import { extname } from 'node:path';
import { parentPort, Worker } from 'node:worker_threads';
import { BadInput } from './artefact.ts';

export interface Threads<Job, Result> {
  /** Waits for a free thread. Rejects with `BadInput` if the job does. */
  run(job: Job): Promise<Result>;
  /** Yields the results in the order of the jobs. No further job begins once `mayBegin` is false. */
  map(jobs: readonly Job[], mayBegin?: () => boolean): AsyncGenerator<Result>;
  close(): Promise<void>;
}

type Reply<Result> = Result | { readonly badInput: string };

/** The threads run the module `name` beside the module at `url`. It must call `serveJobs`. */
export function threadsFor<Job, Result extends object>(
  url: string,
  name: string,
  count: number,
  workerData?: unknown,
): Threads<Job, Result> {
  const file = new URL(`./${name}${extname(url)}`, url);
  const all: Worker[] = [],
    idle: Worker[] = [],
    waiting: ((worker: Worker) => void)[] = [];

  async function run(job: Job): Promise<Result> {
    if (idle.length === 0 && all.length < count) idle.push((all[all.length] = new Worker(file, { workerData })));
    const worker = idle.pop() ?? (await new Promise<Worker>((take) => waiting.push(take)));
    worker.postMessage(job);
    const [reply] = (await once(worker, 'message')) as [Reply<Result>];
    const next = waiting.shift();
    if (next === undefined) idle.push(worker);
    else next(worker);
    if ('badInput' in reply) throw new BadInput(reply.badInput);
    return reply;
  }

  return {
    run,
    async *map(jobs, mayBegin = () => true) {
      const running: Promise<Result>[] = [];
      for (const job of jobs) {
        // Twice the threads, so that one slow job doesn't leave the others idle.
        if (running.length === 2 * count) yield await (running.shift() as Promise<Result>);
        if (!mayBegin()) break;
        const result = run(job);
        // It is awaited in its turn.
        result.catch(() => undefined);
        running.push(result);
      }
      for (const result of running) yield await result;
    },
    close: async () => void (await Promise.all(all.map((worker) => worker.terminate()))),
  };
}

export function serveJobs<Job, Result>(execute: (job: Job) => Promise<Result>): void {
  parentPort?.on('message', async (job: Job) => {
    const reply: Reply<Result> = await execute(job).catch((error: unknown) => {
      if (error instanceof BadInput) return { badInput: error.message };
      throw error;
    });
    parentPort?.postMessage(reply);
  });
}
