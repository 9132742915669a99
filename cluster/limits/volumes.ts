// Limits of volumes and registry credentials.

export const volumeLimits = {
  /** Time for one call to the volumes port. The kubelet waits as long for a mount. */
  callTimeoutMs: 120_000,
  /** Time for `mount` or `umount`, so that a silent NFS server is reported before the call times out. */
  mountTimeoutMs: 60_000,
  /** Time to make a file system on a `local` volume's device. Discarding a large disk takes minutes. */
  formatTimeoutMs: 30 * 60_000,
  /** Time to unpack an image volume, which may hold a model of many gigabytes. Retries queue up behind it. */
  unpackTimeoutMs: 30 * 60_000,
  /** A call that makes no progress for this long is reported as hung. A disk that is spinning up takes less. */
  stallMs: 15_000,
  /** How often a long call shows that it is advancing. */
  progressIntervalMs: 1_000,
  /** A call waits this long for the one that the peer is running, and then goes to a worker, which takes as long to start. */
  turnWaitMs: 500,
  /** Calls in one worker process, which has a thread for each. */
  workerCallsMax: 64,
  /** An idle worker exits after this long, to free its memory. */
  workerIdleMs: 10_000,
  /** Time to measure one claim. */
  measureTimeoutMs: 100_000,
  /** Claims are measured this often, unless measuring would then take more than this share of the time. */
  claimCheckIntervalMs: 30_000,
  claimCheckTimeShareMax: 0.05,
  /** Likewise for a local volume whose size is enforced. It can overshoot by what is written in this time. */
  enforcedCheckIntervalMs: 2_000,
  /** A claim that is fuller is a problem. */
  fullPercent: 90,
  /** The log gets a claim's use again once that has changed by this share, and by at least so many bytes. */
  useDriftShare: 0.01,
  useDriftBytesMin: 2 ** 20,
  /** All ConfigMap, Secret, downward API and projected volumes of one pod, by default: 32 objects of the largest size. */
  podFilesBytesMax: 32 * 2 ** 20,
  /** Files in one projected volume, counted before duplicates are dropped. The peer holds the list in memory. */
  projectedFilesMax: 100_000,
  /** What a pod may always keep on a tmpfs of the host, such as /run. It fits a token and some certificates. */
  sharedMemoryBytesMax: 128 * 1024,
  /** Larger volumes must leave this share of that tmpfs free. */
  sharedMemoryFreeShareMin: 0.5,
  /** Calls queued for one pod. */
  queuedCallsMax: 1_024,
  /** Delay before a failed set-up or reclaim is retried. It doubles up to the maximum. */
  retryMsMin: 500,
  retryMsMax: 30_000,
  /** Interval at which tokens are checked. The shortest-lived one has two minutes left when it becomes due. */
  resyncMs: 60_000,
  /** A token is renewed after this share of its lifetime or after a day, as in Kubernetes. */
  tokenRenewalShare: 0.8,
  tokenAgeMsMax: 24 * 3_600_000,
  /** Directory levels walked in a volume. Each holds a file descriptor. */
  directoryDepthMax: 256,
  /** Entries of a host directory in which a process container needs a mount point. Each costs a mount. */
  standInEntriesMax: 2_048,
  /** Credentials tried for one pull. Each failed attempt costs a round trip to the registry. */
  pullCredentialsMax: 16,
  /** Time for a Docker credential helper, which may be waiting for a passphrase that nobody will type. */
  credentialHelperTimeoutMs: 15_000,
} as const;
