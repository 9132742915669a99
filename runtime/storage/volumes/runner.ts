// Decides in which process a volume call runs.
//
// All of a process's file operations share four threads, and the log's writes are among them. An operation on a hung
// file system keeps its thread, and keeps the process from exiting. So the peer runs one call at a time, and only on
// its own directory. Everything else goes to worker processes.

import { volumeLimits } from '../../../cluster/limits/volumes.ts';
import type { VolumeCall, VolumeResult } from '../../../cluster/ports/volumes.ts';
import type { NodeStorage } from './node-storage.ts';
import { perform } from './operations.ts';
import { withProgress } from './progress.ts';
import { createWorkers } from './workers.ts';

export type Runner = (call: VolumeCall, onProgress: () => void) => Promise<VolumeResult>;

export function createRunner(storage: NodeStorage): Runner {
  const inWorker = createWorkers(storage);
  const waiting = new Set<() => void>();
  let busySinceMs: number | null = null;

  /** Resolves to false if the peer's turn doesn't come soon. */
  function takeTurn(): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const waitMs = busySinceMs === null ? 0 : busySinceMs + volumeLimits.turnWaitMs - performance.now();
    const timer = setTimeout(() => resolve(!waiting.delete(begin)), Math.max(1, waitMs));
    function begin(): void {
      waiting.delete(begin);
      clearTimeout(timer);
      busySinceMs = performance.now();
      resolve(true);
    }
    if (busySinceMs === null) begin();
    else waiting.add(begin);
    return promise;
  }

  return async (call, onProgress) => {
    const here = (): Promise<VolumeResult> => withProgress(onProgress, () => perform(storage, call));
    // It only waits for `du`.
    if (call.call === 'measure-local') return here();
    if (reachesOtherDisks(call) || !(await takeTurn())) return inWorker(call, onProgress);
    return here().finally(() => {
      busySinceMs = null;
      const [next] = waiting;
      next?.();
    });
  };
}

function reachesOtherDisks(call: VolumeCall): boolean {
  if (call.call === 'set-up') return ['host', 'nfs', 'local'].includes(call.source.kind);
  return ['sub-path', 'mount-point', 'delete-local', 'measure-deleted', 'find-deleted'].includes(call.call);
}
