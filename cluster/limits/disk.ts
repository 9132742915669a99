// Limits of the log on disk.

export const diskLimits = {
  /** One segment of the log; it is written full of zeros before it is used. */
  segmentBytes: 16 * 1024 * 1024,
  /** Records joined into one synced frame. */
  diskFrameBytesMax: 4 * 1024 * 1024,
  /** One record; the largest is an entry. */
  diskRecordBytesMax: 8 * 1024 * 1024,
  /** Bytes that wait for the disk; a disk that is this far behind has failed. */
  diskBacklogBytesMax: 256 * 1024 * 1024,
  /** A snapshot is synced in steps of this size. The log's syncs wait behind each, and would wait seconds for the whole. */
  snapshotSyncBytes: 8 * 1024 * 1024,
  /** Emptied segments kept to be written again, which spares filling new ones with zeros. */
  segmentsSpareMax: 2,
  /** Files of a segment's size that are set aside for a full disk: the log between two snapshots, and both snapshots. */
  reserveFiles: 10,
  /** Small files that are set aside for the peer's other files, so that it can start on a full disk. */
  slackFiles: 4,
  slackBytes: 1024 * 1024,
  /** How often a reserve that has been used is replaced, if the disk has room again. */
  reserveRefillMs: 15_000,
  factsMax: 64,
  factBytesMax: 4_096,
} as const;
