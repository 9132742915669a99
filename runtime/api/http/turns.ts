// Spreads work that arrives all at once over several turns of the event loop. A thousand simultaneous requests must
// not keep the peer from hearing its leader, or a small read from being answered.
//
// Work runs in the order of its arrival. It takes at most `sliceMs` of each turn, plus the rest of one piece.

import { limits } from '../../../cluster/limits.ts';

export interface Turns {
  /** Runs at once if nothing waits and this turn has time left. */
  take(work: () => void): void;
  /** Runs in a later turn. */
  defer(work: () => void): void;
}

export function createTurns(nowMs: () => number = () => performance.now(), sliceMs: number = limits.requestsPerTurnMs): Turns {
  const waiting: (() => void)[] = [];
  let spentMs = 0, scheduled = false;

  function run(work: () => void): void {
    const startedMs = nowMs();
    work();
    spentMs += nowMs() - startedMs;
  }
  function schedule(): void {
    if (!scheduled) setImmediate(turn);
    scheduled = true;
  }
  function turn(): void {
    const isOverdrawn = spentMs > 2 * sliceMs;
    spentMs = 0;
    // A small request needs several turns from its first byte to its last. They shouldn't each hold a long piece.
    if (isOverdrawn && waiting.length > 0) return void setTimeout(turn, limits.heavyWorkPauseMs);
    scheduled = false;
    for (let left = waiting.length; left > 0 && spentMs < sliceMs; left--) run(waiting.shift() as () => void);
    if (waiting.length > 0) schedule();
  }
  function defer(work: () => void): void {
    waiting.push(work);
    schedule();
  }
  return {
    defer,
    take(work) {
      if (waiting.length > 0 || spentMs >= sliceMs) return defer(work);
      run(work);
      schedule();
    },
  };
}
