// Limits of backing up, restoring and moving the contents of claims.

export const volumeTaskLimits = {
  /** Tasks in the state at once: more than one for each claim of a large cluster. */
  tasksMax: 4_096,
  /** Claims that switch together. Each takes five of a command's 1,024 operations, and their pods take some more. */
  groupSizeMax: 100,
  /** Default of `--max-pause`. A liveness probe with Kubernetes' defaults tolerates this long. */
  pauseMsDefault: 20_000,
  /** A step fails once it has made no progress for this long. restic retries a request for half of that. */
  stallMsMax: 30 * 60_000,
  /** How often a step is measured, and the range of the intervals at which the log records that. */
  meterMs: 2_000,
  progressMsMin: 5_000,
  progressMsMax: 30_000,
  /** In case the process that measures a step hangs too. It is about the longest that a timer can wait. */
  stepTimeoutMs: 24 * 24 * 3_600_000,
  /** To open or create a repository. Left alone, restic retries an unreachable one for 15 minutes. */
  openTimeoutMs: 40_000,
  /** How long the main session waits for ended sessions to delete their copies, before it measures the room. */
  cleanupMsMax: 120_000,
  /** Pause before a write to the task, or a question to the engine, is repeated. */
  retryMs: 1_000,
  /** Pause before a failed restore is tried again. It never gives up, because its pods can't start without it. */
  restoreRetryMs: 30_000,
  /** A backup starts again this often if a container starts, or its copy changes epoch, during the snapshot. */
  attemptsMax: 4,
  /** A backup fails if its copy can't be read for this long, so that the claims after it are still saved. */
  unreadableMsMax: 600_000,
  /** How long a move waits for its new volume, while the application still runs. */
  prepareMsMax: 300_000,
  /** A move or a restore waits for a Job's pod that has started meanwhile until the pod is this old, and then fails. */
  jobWaitMsMax: 30 * 60_000,
  /** A fenced helper pod is deleted by force only once its node has not been ready for this long. */
  stuckHelperMs: 300_000,
  /** The time that a backup hook gets: as in Velero by default, and at most enough for a large dump. */
  hookMsDefault: 30_000,
  hookMsMax: 3_600_000,
  /** To write out a file system before its snapshot. After that the snapshot is taken anyway, as an incomplete one. */
  syncMsMax: 120_000,
  /** The post hooks run at the latest this long after the pre hooks, even without a quorum. */
  holdMsMax: 30 * 60_000,
  /** In a joint snapshot, a hook's lock waits this long for other pods' volumes, or as long as the pause may last. */
  hookLockMsMax: 20_000,
  /** A restore starts again elsewhere once its node has not been ready for this long. A peer restarts sooner. */
  lostNodeMs: 20_000,
  /** How long restic is tried again while another cluster's backup or prune has locked the repository. */
  lockWaitMsMax: 300_000,
  lockRetryMs: 5_000,
  /** A finished task stays this long for a client that has lost its connection. */
  retentionMs: 3_600_000,
  /** Characters of a program's error output that are kept. */
  messageCharsMax: 600,
  /** How often a command asks for progress, and how long it bears with a cluster that doesn't answer. */
  pollMs: 500,
  outageMsMax: 60_000,
} as const;
