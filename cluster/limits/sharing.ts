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
  /** A stopped writer restarts after this pause, which doubles with each stop of its namespace within `reportMs`. */
  holdMsMin: 20_000,
  holdMsMax: 600_000,
  /**
   * If a restart made no room, the pause also doubles for each 64th of the reserve that it cost, up to a year. So a
   * writer that has kept a third of the reserve has had its last restart for that long.
   */
  holdDoublingsPerReserve: 64,
  runawayHoldMsMax: 365 * 86_400_000,
  /** The writers are measured whenever the disk has lost this share of its free space. */
  sampleShare: 1 / 8,
  samplesMax: 64,
  /** Older growth and writes are not recent. */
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
  /** A writer is suspended for this long when it is stopped, because the engine is slow to send its stop signal. */
  suspendMs: 2_000,
  /** It is killed if it then takes this share of the free space. The second applies if its last restart made no room. */
  endingShare: 1 / 2,
  runawayEndingShare: 1 / 8,

  /** The reserve for the neighbours is this share of the disk's bytes, and the threshold of inodes, up to these amounts. */
  reserveShare: 0.02,
  reserveMax: { bytes: 256 * 2 ** 20, inodes: 4_096 },
  /** How much of it the node holds in files. An inode costs a descriptor. */
  reserveHeldMax: { bytes: Infinity, inodes: 256 },
  /** This share of that is released last, so that a writer that is still running can't take all of it. */
  reserveLastShare: 1 / 4,
  /** How long a full disk waits for that share, while a writer is sought or ends. */
  reserveReleaseMs: 1_000,

  /** How long a problem lasts after the node last had to act. */
  reportMs: 3_600_000,
  reportsMax: 32,
} as const;
