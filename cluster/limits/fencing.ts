// Limits of fenced failover. docs/guides/fencing.md has the safety argument that rests on them.

export const fencingLimits = {
  /** A shorter lease could expire during an ordinary leader election. */
  leaseSecondsMin: 10,
  /** An hour. A longer lease is more likely a mistaken unit. */
  leaseSecondsMax: 3_600,
  /** The lease of a pod with a replicated volume. It rides out 6.4 s without a leader, and fails over in under 13 s. */
  volumeLeaseSeconds: 8,
  /** That lease grows so that it outlasts `--election-timeout` by this much: time for the election and one commit. */
  electionMarginMs: 4_000,
  /** The lease of such a pod while its peer restarts. After a stop for good, it delays the failover by as much. */
  restartLeaseSeconds: 60,
  /** A stopping peer waits this long for that lease to commit: enough for an election. Without a quorum it never would. */
  restartLeaseWaitMs: 4_000,
  /** The lease of a scheduled run. It outlasts a voter's reboot, and the run starts elsewhere after four minutes. */
  runLeaseSeconds: 180,
  /** Leaves at least four fifths of a lease for a peer restart or an election. */
  renewalsPerLease: 5,
  /** Longest time between renewals, so that a pod with a long lease doesn't wait minutes after a failed one. */
  renewalIntervalMsMax: 10_000,
  /** How much faster the leader's clock may run than a node's. Raft's leader lease assumes the same. */
  clockRatioMax: 4 / 3,
  /** Time for the watchdog to notice an expired lease, and for killed processes to end. */
  killMarginMs: 2_000,
  /** How often the watchdog reads the clock. It polls because timers stand still while the host is suspended. */
  watchdogIntervalMs: 100,
  /** A watchdog that hasn't confirmed an order after this long is replaced. */
  watchdogSilenceMs: 2_000,
  /** An order fails after this long. Starting a watchdog can take seconds on a busy host. */
  watchdogTimeoutMs: 15_000,
  /** The watchdog keeps looking for an expired pod's processes this long, to catch starts that were under way. */
  sweepMs: 5_000,
  /** Container and sandbox ids kept per pod. Beyond it the oldest are dropped, unless they still run. */
  guardedIdsMax: 256,
  /** A pod's record is deleted this long after its lease expired: well past the timeout of any start call. */
  recordRetentionMs: 600_000,
  /** How often the pod garbage collector checks whether a removed node's pod still has a lease. */
  collectionRetryMs: 5_000,
} as const;
