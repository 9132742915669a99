// Measures for how long a volume's device has had requests pending without completing any.

import { readText } from './daemon.ts';

interface Direction {
  readonly pending: boolean;
  readonly completed: number;
}

/**
 * Returns a function to call at intervals. The kernel's counters leave out a pending flush, so when writes have ended,
 * a flush of our own finds out whether the stores still answer. A tick bypasses the device, so it is counted here too.
 */
export function createStallMeter(flush: () => Promise<void>): (device: string, isTicking: boolean) => number {
  const waiting: ({ completed: number; sinceMs: number } | null)[] = [null, null];
  let lastWritten = -1,
    probedWritten = -1,
    isProbing = false;

  return (device, isTicking) => {
    const numbers = (file: string): number[] =>
      readText(`/sys/block/${device}/${file}`).trim().split(/\s+/).map(Number);
    const [reads = 0, , , , writes = 0] = numbers('stat'),
      [pendingReads = 0, pendingWrites = 0] = numbers('inflight');
    if (writes === lastWritten && writes !== probedWritten && pendingWrites === 0 && !isProbing) {
      [probedWritten, isProbing] = [writes, true];
      void flush()
        .catch(() => undefined)
        .then(() => {
          isProbing = false;
        });
    }
    lastWritten = writes;
    const directions: Direction[] = [
      { pending: pendingReads > 0, completed: reads },
      { pending: pendingWrites > 0 || isProbing || isTicking, completed: writes },
    ];
    const nowMs = performance.now();
    return Math.round(
      Math.max(
        ...directions.map(({ pending, completed }, index) => {
          const earlier = waiting[index],
            sinceMs = pending && earlier?.completed === completed ? earlier.sinceMs : nowMs;
          waiting[index] = pending ? { completed, sinceMs } : null;
          return nowMs - sinceMs;
        }),
      ),
    );
  };
}

/** Counts flushes too, where the kernel does. */
export function completedWrites(device: string): number {
  const counters = readText(`/sys/block/${device}/stat`).trim().split(/\s+/).map(Number);
  return (counters[4] ?? 0) + (counters[15] ?? 0);
}
