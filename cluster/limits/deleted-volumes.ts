// Limits of the data that nodes keep after its claims are deleted.

export const deletedVolumeLimits = {
  /** How long it is kept, if its room isn't needed. */
  hours: 7 * 24,
  /** The length of such an hour. A simulated week shortens it. */
  hourMs: 3_600_000,
  /** How long its PersistentVolume is retained instead, if it is a CSI driver's or the feature level is below 12. */
  hoursRetained: 24,
  /** No quota counts deleted volumes, and each has a record in the state. A further one replaces the oldest. */
  perNamespaceMax: 100,
  perClusterMax: 1_000,
  /** The most of a claim's labels and annotations that is remembered, in characters of JSON. */
  metadataCharsMax: 32_768,

  /** Data is erased when less than this multiple of the eviction threshold is free. */
  thresholdsMin: 2,
  /** It goes sooner, up to this multiple, if the disk would be full within `horizonMs` at its latest rate. */
  thresholdsMax: 4,
  horizonMs: 4_000,
  /** How fast a busy disk is taken to erase files. With many of them, the erasure begins sooner still. */
  filesErasedPerMs: 5,
  /** How long the room of erased data may take to show. Btrfs commits every 30 s. */
  lateRoomMsMax: 40_000,
  /** The threshold that applies if evictions begin lower or are off: this share of the disk, up to these amounts. */
  thresholdShareMin: 0.025,
  thresholdMin: { bytes: 128 * 2 ** 20, inodes: 2_500 },

  /** A disk that holds such data is read about as often as the fastest writer could fill it, within these bounds. */
  readIntervalMsMin: 100,
  readIntervalMsMax: 5_000,
  /** Any other is read only to tell whether it would have room. */
  idleIntervalMs: 30_000,
  /** The wait after a failure to measure, erase or report. Data that can't be erased doesn't count as free meanwhile. */
  retryMs: 10_000,
  /** The wait before the next look for data that is missing doubles up to this. */
  lookAgainMsMax: 600_000,
} as const;
