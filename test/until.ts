// Waits on the real clock for something that a test expects. Scenarios use their scene's `until` instead.

import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '../cluster/error-message.ts';

type Seen<T> = T | undefined | null | false;

/** Looks until there is something to see: whatever is neither undefined, null nor false. */
export async function until<T>(what: string, look: () => Promise<Seen<T>> | Seen<T>, ms: number = 60_000): Promise<T> {
  let failed = '';
  // A look may start a process, and slow down what it waits for. So it looks less often the longer it has waited.
  const startMs = performance.now(),
    pauseMs = (): number => Math.min(500, Math.max(25, (performance.now() - startMs) / 10));
  for (; performance.now() < startMs + ms; await sleep(pauseMs())) {
    try {
      const found = await look();
      if (found !== undefined && found !== null && found !== false) return found;
      failed = '';
    } catch (error) {
      failed = `: ${messageOf(error)}`;
    }
  }
  throw new Error(`${what}: not within ${ms} ms${failed}`);
}
