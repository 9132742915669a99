// Work that came all at once, done over several turns of the event loop: a thousand requests that arrive
// together must not keep the peer from hearing its leader, nor its timers from being in time.
// What always holds: work is done in the order in which it came; of each turn no more than `sliceMs`, and the
// rest of one piece, go into it; what comes alone is done at once.

export interface Turns { take(work: () => void): void }

const sliceMs = 8;

export function createTurns(nowMs: () => number = () => performance.now()): Turns {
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
    scheduled = false;
    spentMs = 0;
    while (waiting.length > 0 && spentMs < sliceMs) run(waiting.shift() as () => void);
    if (waiting.length > 0) schedule();
  }
  return {
    take(work) {
      if (waiting.length === 0 && spentMs < sliceMs) run(work);
      else waiting.push(work);
      schedule();
    },
  };
}
