// Limits of node-pressure eviction.

export const pressureLimits = {
  /** How often free memory and disk are read. The reads are cheap, and memory can fill within seconds. */
  intervalMs: 2_000,
  /** How often pods are checked against their storage limits, which walks their files. */
  storageIntervalMs: 15_000,
  /** A measurement that takes longer, for example on a hung file system, is given up. */
  measureTimeoutMs: 60_000,
  /** How long an evicted pod gets to free its resources before the next is chosen, as in Kubernetes. */
  cleanupTimeoutMs: 30_000,
  /** The time from SIGTERM to SIGKILL in an eviction. The node can't afford the pod's own grace period. */
  evictionGraceMs: 1_000,
  /** A growing pod gets no grace period if, at its latest rate, memory would last for fewer readings than this. */
  graceReadingsMin: 3,
  /**
   * How long a pressure condition lasts while the resource stays near its threshold. As in Kubernetes, this prevents
   * flapping.
   */
  transitionMs: 300_000,
  /** A pressure condition ends once the available amount has stayed `clearShare` above the threshold for this long. */
  recoveryMs: 10_000,
  clearShare: 0.1,
  /** For this long after a container's start, all of its memory counts as growth. */
  newcomerMs: 30_000,
  /** A pod that has grown by less than this counts as steady. Garbage collection alone causes swings of this size. */
  growthBytesMin: 16 * 1024 * 1024,
  /** How long a pod's growth and peak are remembered. A day covers nightly jobs. */
  memoryHistoryMs: 86_400_000,
  /**
   * The length of a pod's startup phase. The memory peak in this phase never expires, because it recurs at every start.
   */
  startupMs: 300_000,
  /**
   * The initial back-off for replacing the pods of a workload that is repeatedly evicted for memory growth. It doubles
   * with each further eviction.
   */
  leakBackoffMsMin: 60_000,
  leakBackoffMsMax: 300_000,
  /** How long to wait for the figures of all containers before a victim is chosen among the measured ones. */
  figuresWaitMs: 6_000,
  /** Evicting a pod that uses less disk than this would destroy it and free nothing worth having. */
  reclaimableBytesMin: 1024 * 1024,
  /** The same for inodes. Every pod has a few dozen. */
  reclaimableInodesMin: 100,
} as const;
