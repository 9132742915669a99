// Limits of a peer's checks of its own node. They count ticks rather than elapsed time, so that a process that was
// paused or starved of CPU doesn't blame its disk or engine for the delay.

export const healthLimits = {
  tickMs: 1_000,
  /** A disk that has completed nothing for this long gets a test write. */
  diskIdleTicks: 4,
  /** A disk has stalled when that write waits this long. Busy disks pause for a second or two. */
  diskStallTicks: 6,
  /** It has recovered once a test write takes no longer than this, so that a crawling disk doesn't flap. */
  diskRecoveredTicks: 2,
  /** Committed entries that a peer applies while its disk has stalled. They wait in memory until it can store them. */
  unstoredBytesMax: 64 * 1024 * 1024,
  /** An engine that has answered nothing for this long gets a test call. */
  engineIdleTicks: 5,
  /** It hangs when it answers nothing for this long. Starting many pods at once slows it, but some calls complete. */
  engineHungTicks: 15,
  /** After an outage, the kubelet gets this long to find out which containers survived. */
  engineRecoveredTicks: 2,
  /** A process at its limit of open files frees one now and then, so it must have some for this long. */
  descriptorsRecoveredTicks: 5,
  /** How often a peer that serves no reads asks the leader whether its state is current. */
  logProbeMs: 2_000,
  /** Learners ask less often in a large cluster, so that the leader gets at most ten questions a second. */
  logProbeMsPerMember: 100,
  /** A peer asks at once if the leader is silent for this long. The commit feed speaks every two seconds. */
  leaderSilentMs: 3_000,
  /** A peer has lost the log when it gets no confirmation for this long, which is enough for several elections. */
  logLostTicks: 5,
  /** Time between queries to the node's own DNS server, and the time allowed for each. */
  dnsProbeMs: 2_000,
  /** Failed queries in a row before DNS counts as down. UDP may drop one. */
  dnsFailuresMax: 4,
} as const;
