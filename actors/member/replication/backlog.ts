// Committed entries that wait to be applied. A member that catches up gets thousands at once, and must answer
// heartbeats and requests meanwhile. Slices are cut by count and size, so simulations stay deterministic.

import { limits } from '../../../cluster/limits.ts';
import type { Entry } from '../../../cluster/protocol/log.ts';

export interface Backlog {
  /** Applies one slice now, and the rest in later events. */
  add(entries: readonly Entry[]): void;
  /** Applies everything now. */
  drain(): void;
  /** A snapshot covers what is left. */
  clear(): void;
}

/** `later` runs the work in an event of its own, in place of any that it was given before. */
export function createBacklog(apply: (entries: readonly Entry[]) => void, later: (work: () => void) => void): Backlog {
  let waiting: readonly Entry[] = [];
  let waitingBytes = 0;

  /** The backlog is bounded: beyond the bound, the peer slows its leader down instead. */
  function sliceLength(): number {
    let count = 0;
    for (let bytes = 0; count < waiting.length; count += 1) {
      const isWhole = count >= limits.applySliceEntries || bytes >= limits.applySliceBytes;
      const mayWait =
        waiting.length - count <= limits.unappliedEntriesMax && waitingBytes - bytes <= limits.unappliedBytesMax;
      if (isWhole && mayWait) break;
      bytes += waiting[count]?.data.length ?? 0;
    }
    return count;
  }

  function applyFirst(count: number): void {
    if (count === 0) return;
    const slice = waiting.slice(0, count);
    waiting = waiting.slice(count);
    waitingBytes -= bytesIn(slice);
    if (waiting.length > 0) later(() => applyFirst(sliceLength()));
    apply(slice);
  }

  return {
    add(entries) {
      waiting = waiting.length === 0 ? entries : waiting.concat(entries);
      waitingBytes += bytesIn(entries);
      applyFirst(sliceLength());
    },
    drain: () => applyFirst(waiting.length),
    clear() {
      waiting = [];
      waitingBytes = 0;
    },
  };
}

const bytesIn = (entries: readonly Entry[]): number => entries.reduce((sum, { data }) => sum + data.length, 0);
