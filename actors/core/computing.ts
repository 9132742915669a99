// Runs the requests' long computations, one slice in each event. The limits on requests in flight bound the queue.
//
// The oldest request gets most slices. Under overload some requests then finish instead of none, and of several that
// write one object, the oldest wins. The others take turns, so that a short one doesn't wait for a long one.

import type { RequestId } from '../../cluster/ids.ts';
import { limits } from '../../cluster/limits.ts';
import { computationLimits } from '../../cluster/limits/computations.ts';
import type { Computations } from '../../cluster/protocol/computations.ts';
import type { Core } from './core.ts';

export interface Computing {
  add(id: RequestId, job: Job): void;
  cancel(id: RequestId): void;
}

interface Job {
  readonly computations: Computations;
  /** When the request first had to wait. */
  readonly sinceMs: number;
  done(): void;
}

export function createComputing(core: Pick<Core, 'arm'>): Computing {
  /** In the order of their next shared turn. */
  const jobs = new Map<RequestId, Job>();
  let slices = 0;
  const schedule = (): void => core.arm('computing', limits.heavyWorkPauseMs, runSlice);

  function runSlice(): void {
    slices += 1;
    const isShared = slices % computationLimits.sharedSliceEvery === 0;
    const [next] = isShared ? jobs : [...jobs].sort(([, a], [, b]) => a.sinceMs - b.sinceMs);
    if (next === undefined) return;
    const [id, job] = next;
    const isDone = job.computations.advance();
    if (isDone || isShared) jobs.delete(id);
    if (!isDone) jobs.set(id, job);
    if (jobs.size > 0) schedule();
    if (isDone) job.done();
  }

  return {
    add(id, job) {
      if (jobs.size === 0) schedule();
      jobs.set(id, job);
    },
    cancel: (id) => void jobs.delete(id),
  };
}
