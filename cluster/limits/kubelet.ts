// Limits of the kubelet.

export const kubeletLimits = {
  /** How long a sandbox must outlive a container that exited with 0, to show that neither was told to stop. */
  finishDelayMs: 2_000,
  containerBackoffMsMin: 10_000,
  containerBackoffMsMax: 300_000,
  /** A container that ran this long is healthy again: its back-off starts over. */
  containerBackoffResetMs: 600_000,
  imagePullBackoffMsMin: 10_000,
  imagePullBackoffMsMax: 300_000,
  imagePullsMax: 4,
  /** A failed pull is shown as ErrImagePull this long, then as ImagePullBackOff. */
  imagePullErrorShownMs: 3_000,
  /** A runtime call that failed is made again after this, doubling. */
  runtimeRetryMsMin: 1_000,
  runtimeRetryMsMax: 30_000,
  /** A status that only acknowledges a new spec waits this long, so that the client's next update doesn't conflict. */
  observedGenerationDelayMs: 1_000,
  /** Changes of a pod's status within this time are written together. */
  statusSettleMs: 20,
  /** A status that could not be written is tried again after this, doubling; the newest is written. */
  statusRetryMsMin: 500,
  statusRetryMsMax: 3_000,
  /** Environment of one container, names and values together, in bytes: the kernel takes no more (execve). */
  containerEnvBytesMax: 1024 * 1024,
  /** Runtime calls: create, start, remove. A stop may take its grace period longer. */
  runtimeCallTimeoutMs: 120_000,
  /** A pull brings gigabytes over slow lines; Kubernetes sets it no limit. */
  imagePullTimeoutMs: 1_800_000,
  relistIntervalMs: 10_000,
  /** Bytes of one container's log file in the embedded runtime before it is rotated once. */
  containerLogBytesMax: 10 * 1024 * 1024,
  logStreamsMax: 256,
  logChunkBytes: 32 * 1024,
  /** Containers whose out-of-memory event is remembered, in case the engine leaves it out of their state. */
  oomEventsKept: 1_024,
} as const;
