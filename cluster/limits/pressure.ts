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
  /** A condition outlasts its cause by this long so that it doesn't flap, as in Kubernetes. */
  transitionMs: 300_000,
  /** Disk pressure ends this soon once the disk is clear of its threshold by this share. Disks don't refill by themselves. */
  diskTransitionMs: 10_000,
  diskClearShare: 0.1,
  /** How long to wait for the figures of all containers before a victim is chosen among the measured ones. */
  figuresWaitMs: 6_000,
  /** Evicting a pod that uses less disk than this would destroy it and free nothing worth having. */
  reclaimableBytesMin: 1024 * 1024,
  /** The same for inodes. Every pod has a few dozen. */
  reclaimableInodesMin: 100,
} as const;
