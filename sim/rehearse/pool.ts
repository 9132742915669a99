// Runs trials side by side: a share of them in this thread, and the other shares in worker threads.

import { setImmediate } from 'node:timers/promises';
import { threadsFor } from '../world/threads.ts';
import type { Failure, Trial } from './report.ts';
import type { Snapshot } from './snapshot.ts';
import { runTrials } from './trial.ts';
import type { TrialReply, TrialRequest } from './worker.ts';

export interface Pool {
  /** The trials come back in the order of the failures. */
  run(snapshot: Snapshot, failures: readonly Failure[], onTrial: (done: number) => void): Promise<Trial[]>;
  close(): Promise<void>;
}

export function createPool(size: number): Pool {
  const threads = threadsFor<TrialRequest, TrialReply>(import.meta.url, 'worker', size - 1);
  return {
    async run(snapshot, failures, onTrial) {
      const lanes = Math.min(size, failures.length);
      let done = 0;
      const count = (): void => onTrial((done += 1));
      // Each thread gets one job, because copying and indexing the snapshot costs far more than a trial.
      const shares = await Promise.all(
        Array.from({ length: lanes }, async (_, lane) => {
          const share = failures.filter((_failure, i) => i % lanes === lane);
          if (lane === 0) return runTrials(snapshot, share, () => setImmediate(count()));
          const trials = await threads.run({ snapshot, failures: share });
          trials.forEach(count);
          return trials;
        }),
      );
      return failures.map((_, i) => shares[i % lanes]?.[Math.floor(i / lanes)] as Trial);
    },
    close: threads.close,
  };
}
