// Bounds and defaults of backups.

export const backupLimits = {
  intervalMsDefault: 6 * 3_600_000,
  /** A week at the default interval. */
  keepDefault: 28,
  /** How often the schedule is checked, and so how soon a failed backup is retried. */
  checkMs: 30_000,
  /** The default of the cluster's schedule, as often as that of the flags. */
  timesDefault: '0 */6 * * *',
  /** A schedule must name a time within this. */
  gapMsMax: 366 * 24 * 3_600_000,
  /** How often a member looks whether the cluster's backup is due, or has been taken from it. */
  pollMs: 2_000,
  /** Pauses before the cluster's backup is tried again. They are long, because each try pauses local claims' pods. */
  retryMsMin: 15 * 60_000,
  retryMsMax: 6 * 3_600_000,
  /** The member on which a backup has failed leaves the others this long to begin the next. */
  handOverMs: 6_000,
  /** A backup that is this late is a problem. */
  overdueMs: 3_600_000,
  /** Characters of a result's message that are kept. */
  messageCharsMax: 1_500,
  /** Claims that a result names as not saved. The backup itself lists them all. */
  skippedMax: 100,
  /** Earlier clusters whose backups a restored one reads as its own. */
  ancestorsMax: 32,
  /** Anything shorter could be guessed by whoever gets hold of a backup. */
  keyBytesMin: 16,
  /** Anything longer is some other file, named by mistake. */
  keyFileBytesMax: 4_096,
  /**
   * Added to the revision at a restore. It exceeds what the old cluster wrote after the backup (a week at 1,600
   * writes a second), so no resourceVersion is used twice and clients that kept one must list again.
   */
  revisionBump: 1_000_000_000,
  /** Nodes that join within a day of a restore count as the old ones returning, and take over replicas. */
  rejoinMsMax: 24 * 3_600_000,
  /** How long replicas move after such a node joined; enough to pull their images. And the time between moves. */
  spreadMs: 30 * 60_000,
  spreadIntervalMs: 2_000,
} as const;
