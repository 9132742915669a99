// Measures on a monotonic clock how long things have been in some condition. Whatever deletes by age asks this too,
// because a wall clock may be wrong by months.

/** Takes all keys that are in the condition now, and forgets any other. Returns how long each has been in it. */
export type Stopwatches = (keys: readonly string[]) => ReadonlyMap<string, number>;

export function createStopwatches(nowMs: () => number): Stopwatches {
  let startedMs = new Map<string, number>();
  return (keys) => {
    const now = nowMs();
    startedMs = new Map(keys.map((key) => [key, startedMs.get(key) ?? now]));
    return new Map([...startedMs].map(([key, sinceMs]) => [key, now - sinceMs]));
  };
}

/** For ages that a leader stores in steps, so that they outlast it. */
export interface StepTimers {
  /** How long this leader has seen the key with this stored value. Another value starts from 0. */
  elapsedMs(key: string, stored: string | number): number;
  forget(key: string): void;
}

export function createStepTimers(nowMs: () => number): StepTimers {
  const seen = new Map<string, { readonly stored: string | number; readonly sinceMs: number }>();
  return {
    elapsedMs(key, stored) {
      const last = seen.get(key);
      if (last?.stored === stored) return nowMs() - last.sinceMs;
      seen.set(key, { stored, sinceMs: nowMs() });
      return 0;
    },
    forget: (key) => void seen.delete(key),
  };
}
