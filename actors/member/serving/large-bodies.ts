// Evaluates requests with large bodies, such as applies of CRDs, one in each event. Many can become ready at once,
// when the read that they share is confirmed, and together they would hold up everything else.
//
// The limit on requests in flight bounds the queue.

import { limits } from '../../../cluster/limits.ts';
import type { ApiRequest } from '../../../cluster/protocol/request.ts';
import type { Core } from '../../core/core.ts';

export type Pacer = (request: ApiRequest, evaluate: () => void) => void;

export function paceLargeBodies(core: Pick<Core, 'arm'>): Pacer {
  const waiting: (() => void)[] = [];
  const schedule = (): void => core.arm('serving/large-bodies', limits.heavyWorkPauseMs, next);

  function next(): void {
    waiting.shift()?.();
    if (waiting.length > 0) schedule();
  }

  return (request, evaluate) => {
    if ((request.body?.length ?? 0) < limits.largeBodyBytesMin) evaluate();
    else if (waiting.push(evaluate) === 1) schedule();
  };
}
