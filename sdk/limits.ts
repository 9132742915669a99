// Bounds of the client library.

export const sdkLimits = {
  /** Longer than a peer waits for a leader before it answers 503. */
  requestTimeoutMs: 30_000,
  /** Objects in one page of a list, as in kubectl. */
  pageSize: 500,
  /** A watch is renewed this often, so that one to a dead peer can't hang for longer. */
  watchRenewMs: 30_000,
  /** Reconcile calls of one controller in flight at once. */
  reconcilesMax: 8,
  /** The delay before a retry doubles from the first to the second. */
  retryMsMin: 100,
  retryMsMax: 30_000,
} as const;

export const retryDelayMs = (failures: number): number =>
  Math.min(sdkLimits.retryMsMax, sdkLimits.retryMsMin * 2 ** failures);
