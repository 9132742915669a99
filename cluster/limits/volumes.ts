// Limits of volumes and registry credentials.

export const volumeLimits = {
  /** Time for one call to the volumes port. The kubelet waits as long for a mount. */
  callTimeoutMs: 120_000,
  /** Time for `mount` or `umount`, so that a silent NFS server is reported before the call times out. */
  mountTimeoutMs: 60_000,
  /** Time to unpack an image volume, which may hold a model of many gigabytes. Retries queue up behind it. */
  unpackTimeoutMs: 30 * 60_000,
  /** Calls queued for one pod. Retries pile up behind a call that hangs in the kernel. */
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
