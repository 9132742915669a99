// Evaluates large writes, such as applies of CRDs, a few passes in each event, so that they hold up nothing else.
//
// They go one after the other, because a write that is under way takes many times the memory of its body. The limit
// on requests in flight bounds the queue.

import { limits } from '../../../cluster/limits.ts';
import { computationLimits } from '../../../cluster/limits/computations.ts';
import type { Passes } from '../../../cluster/protocol/passes.ts';
import type { ApiRequest } from '../../../cluster/protocol/request.ts';
import type { Core } from '../../core/core.ts';

/** `evaluate` may be started twice, so it must have no effects before its last yield. */
export type Pacer = (request: ApiRequest, evaluate: () => Passes<void>) => void;

interface Job {
  readonly passes: Passes<void>;
  /** In the largest object that it has met. */
  values: number;
}

export function paceLargeBodies(core: Pick<Core, 'arm'>): Pacer {
  const waiting: Job[] = [];
  const schedule = (): void => core.arm('serving/large-bodies', limits.heavyWorkPauseMs, next);

  function next(): void {
    if (waiting[0] !== undefined && advance(waiting[0])) waiting.shift();
    if (waiting.length > 0) schedule();
  }

  return (request, evaluate) => {
    if ((request.body?.length ?? 0) < limits.largeBodyBytesMin && runIfSmall(evaluate())) return;
    if (waiting.push({ passes: evaluate(), values: 0 }) === 1) schedule();
  };
}

/** A short body may change a large object, or get many defaults. Then its work is dropped, to wait without memory. */
function runIfSmall(passes: Passes<void>): boolean {
  for (const values of passes) if ((values ?? 0) > computationLimits.inlineValuesMax) return false;
  return true;
}

/** Does one event's work, and returns whether that was the last. */
function advance(job: Job): boolean {
  for (let visited = 0; visited < computationLimits.valuesPerEvent; visited += job.values) {
    const step = job.passes.next();
    if (step.done === true) return true;
    job.values = Math.max(job.values, step.value ?? 0);
  }
  return false;
}
