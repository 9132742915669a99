// Decides which unsynced writes must survive a failure. The manual promises that writes survive once they are two
// seconds old, provided that the volume answers requests promptly. This check uses only the clock and the disk's
// response times, and is independent of how the engine writes back.

export interface UnsyncedWrites {
  /** Records a write that the program will never sync. `isAttached` returns false once the block device has failed. */
  wrote(block: number, value: number, isAttached: () => boolean): void;
  /**
   * Records that the file system has sent a request to its disk. Returns a function to call when the request completes.
   */
  requests(): () => void;
  /** By block: the last write that the next mount must find. */
  readonly promised: ReadonlyMap<number, number>;
  /** Drops the guarantee for all writes so far. Call it when the volume reverts to an older copy. */
  giveUp(): void;
}

export interface CheckClock {
  nowMs(): number;
  later(ms: number, work: () => void): void;
}

const promisedAfterMs = 2_000;
/** Unsynced writes are guaranteed to survive only while every disk request completes within this time. */
const slowRequestMs = 500;

export function watchUnsyncedWrites({ nowMs, later }: CheckClock): UnsyncedWrites {
  const promised = new Map<number, number>();
  const open = new Set<{ readonly sentMs: number }>();
  /** Writes made up to this time aren't guaranteed to survive. */
  let voidUntilMs = -1;

  const isSlow = ({ sentMs }: { readonly sentMs: number }): boolean => nowMs() - sentMs >= slowRequestMs;

  return {
    promised,
    wrote(block, value, isAttached) {
      const writtenMs = nowMs();
      later(promisedAfterMs, () => {
        const hasKeptUp = writtenMs > voidUntilMs && ![...open].some(isSlow);
        if (hasKeptUp && isAttached()) promised.set(block, value);
      });
    },
    requests() {
      const request = { sentMs: nowMs() };
      open.add(request);
      return () => {
        open.delete(request);
        if (isSlow(request)) voidUntilMs = nowMs();
      };
    },
    giveUp() {
      promised.clear();
      voidUntilMs = nowMs();
    },
  };
}
