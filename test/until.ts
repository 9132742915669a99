// Waits on the real clock for something that a test expects. Scenarios use their scene's `until` instead.

import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '../cluster/error-message.ts';

type Seen<T> = T | undefined | null | false;

/** Looks until there is something to see: whatever is neither undefined, null nor false. */
export async function until<T>(what: string, look: () => Promise<Seen<T>> | Seen<T>, ms: number = 60_000): Promise<T> {
  let failed = '';
  const startMs = performance.now();
  let lookMs = 0;
  // A look may start a process, and slow down what it waits for. So it looks less often the longer it has waited, and
  // the longer a look takes.
  const pauseMs = (): number =>
    Math.min(Math.max(25, (performance.now() - startMs) / 5), Math.max(500, Math.min(2_000, 3 * lookMs)));
  for (; performance.now() < startMs + ms; await sleep(pauseMs())) {
    const lookStartMs = performance.now();
    try {
      const found = await look();
      if (found !== undefined && found !== null && found !== false) return found;
      failed = '';
    } catch (error) {
      failed = `: ${messageOf(error)}`;
    }
    lookMs = performance.now() - lookStartMs;
  }
  throw new Error(`${what}: not within ${ms} ms${failed}`);
}
