// Limits of how the namespaces on one node share its processor, process IDs and disk.

export const sharingLimits = {
  /** How often the namespaces' cgroups are read and corrected. systemd resets them when it reloads. */
  cgroupIntervalMs: 2_000,
  /** A pod that uses this share of a core is busy. A pod with the lowest weight gets more if it wants to run. */
  busyShareMin: 0.01,
  /** A reading that takes longer, for example on a hung disk, is given up. */
  callTimeoutMs: 10_000,

  /** The disk's free space is read about as often as the fastest writer could use it up, within these bounds. */
  diskIntervalMsMin: 100,
  diskIntervalMsMax: 500,
  fastestPerSecond: { bytes: 8 * 2 ** 30, inodes: 400_000 },
  /** A writer is stopped when the disk would be full within this time, at its latest rate. */
  horizonMs: 2_000,
  /** The same above the eviction threshold, where a burst may well end in time. */
  earlyHorizonMs: 750,
  /** A stopped writer waits at least this long, even if there is room. */
  holdMsMin: 10_000,
  /** The writers are measured whenever the disk has lost this share of its free space. */
  sampleShare: 1 / 8,
  samplesMax: 64,
  /** Older growth is not recent. */
  growthWindowMs: 3_600_000,
  /** A writer that has grown by less is steady. A database's log segment is 16 MiB. */
  growthMin: { bytes: 24 * 2 ** 20, inodes: 200 },
  /** The share of the time for which a claim's files are walked, until the disk is about to run out. */
  walkTimeShareMax: 0.2,
  walksMax: 4,
  /**
   * Below this multiple of the eviction threshold, the pods of a node's growing folder are watched for new files, for
   * this long whenever the disk has lost so many bytes.
   */
  watchThresholds: 4,
  watchMs: 500,
  watchStepBytes: 2 ** 20,
  /** Without a watch, a new file that a pod has open counts from this size. */
  listedFileBytesMin: 2 ** 20,
  /** A stopped writer's time from SIGTERM to SIGKILL, if the disk can wait that long. */
  stopGraceMs: 1_000,

  /** The reserve for the neighbours is this share of the disk, up to these amounts. An inode costs a descriptor. */
  reserveShare: 0.02,
  reserveMax: { bytes: 256 * 2 ** 20, inodes: 256 },
  /** The reserve is released in parts, so that a writer that is still running can't take all of it. */
  reserveParts: 4,
  reserveReleaseMs: 1_000,

  /** How long a problem lasts after the node last had to act. */
  reportMs: 3_600_000,
  reportsMax: 32,
} as const;
