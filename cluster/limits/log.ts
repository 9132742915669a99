// Limits of the Raft log.

export const logLimits = {
  /**
   * A voter without a leader asks for an election after a random time in this range. The minimum is also how long it
   * refuses votes after hearing a leader. Leases rest on that, so it is the same in every release and has no setting.
   */
  electionTimeoutMsMin: 600,
  electionTimeoutMsMax: 1200,
  heartbeatMs: 200,
  /** That range doubles with each election that fails, up to this factor, so that slow disks get time to vote. */
  electionBackoffMax: 4,
  /** Followers ask for an election in turn, this far apart, so that they don't split the vote. */
  electionStaggerMs: 150,
  /** The first one waits this long more, because the others may have heard the leader a little later. */
  electionSlackMs: 50,
  /** The default of `--election-timeout`. It outlasts a pause of 1.5 s, and leaves a second of a 3 s failover. */
  leaderSilenceMs: 1_800,
  /** Delays raise the timeout to this at most, well within the shortest fencing lease. A longer gap is an outage. */
  leaderSilenceMsMax: 5_000,
  /** The highest `--election-timeout`. */
  leaderSilenceSettingMsMax: 60_000,
  /** The timeout is at least this many times the longest recent gap between heartbeats. */
  delayMargin: 2,
  /** The longest gap is forgotten within about half a minute. */
  delayFadeMsPerSecond: 50,
  /** A timer that is this late shows that the peer itself was stalled. */
  stallMsMin: 250,
  /** After a stall, a peer gives others two heartbeats' time to be heard. */
  stallGraceMs: 400,
  /** A disk that takes this long for a write is stuck. A leader then hands over to a voter that has stored it. */
  slowDiskMs: 3_000,
  /** A write that takes this long is logged, as in etcd, but no more often than the interval. */
  slowWriteMs: 1_000,
  slowWriteNoticeIntervalMs: 10_000,
  /** A peer logs which voters it needs after this long without a leader: longer than a restart takes to connect. */
  quorumNoticeMs: 8_000,
  /** A peer that reaches enough voters logs that they elect nobody after this long: several failed elections. */
  leaderNoticeMs: 20_000,
  /** A leader that is told to stop waits so long for another to lead: for an election, and for its news. */
  handOverMs: 1_500,
  /** A recovery begins a new stretch of so many terms: others may have gone on for as long as they like. */
  recoveryTermStep: 2 ** 20,
  /** News of a commit waits this long for an append to travel with, unless the follower waits for it. */
  commitNoticeMs: 20,
  /** Bytes of entries in one append message: larger ones hold up heartbeats on slow links. */
  appendBytesMax: 512 * 1024,
  /** Appends in flight to one follower before an answer. */
  appendsInFlightMax: 16,
  /** Entries not yet committed on the leader; beyond it proposals are refused with `full`. */
  uncommittedEntriesMax: 16_384,
  /** … or this many bytes of them: a leader without a quorum must not fill its memory. */
  uncommittedBytesMax: 64 * 1024 * 1024,
  /** Entries and bytes that are applied in one event: about 50 ms of work. */
  applySliceEntries: 512,
  applySliceBytes: 128 * 1024,
  /** Committed entries and bytes that may wait for their slice. */
  unappliedEntriesMax: 65_536,
  unappliedBytesMax: 64 * 1024 * 1024,
  /** Bytes of a received snapshot that are decoded in one event. */
  decodeSliceBytes: 2 * 1024 * 1024,
  /** A membership of up to this many is logged whole, about 1 KB. So is any change of a vote or of the feature level. */
  wholeMembershipMax: 8,
  /** Answers waiting for a slow disk; beyond it the newest are dropped, as a network may. */
  heldMessagesMax: 4_096,
  /** Reads waiting for a confirming round on the leader; beyond it they are refused with `full`. */
  logReadsMax: 4_096,
  /** One entry's data. Kubernetes' own limit for an object is 1.5 MiB (etcd request size). */
  entryBytesMax: 3 * 512 * 1024,
  /** How far a peer has applied goes to its disk this long after a commit: a peer that starts again
   *  without a quorum shows the state as of then, not as of its last snapshot. */
  commitNoteMs: 1_000,
  /** Entries kept in memory and on disk before a snapshot is taken … */
  logEntriesBeforeSnapshot: 50_000,
  /** … or bytes of them. */
  logBytesBeforeSnapshot: 64 * 1024 * 1024,
  /** Entries kept behind a snapshot, so that a follower a little behind needs none. */
  logEntriesKept: 2_000,
  /** … unless they are larger than this together. */
  logBytesKept: 16 * 1024 * 1024,
  snapshotChunkBytes: 256 * 1024,
  /** Chunks on their way to one follower before an answer. */
  snapshotChunksInFlightMax: 4,
  /** A transfer that made no progress for this long starts again from what was acknowledged. */
  snapshotRetryMs: 1_000,
  /** A snapshot larger than this is refused: the state no longer fits this design. */
  snapshotBytesMax: 2047 * 1024 * 1024,
  /** The highest limit of the state. A smaller member lowers it: see `budget.ts`. */
  stateBytesMax: 896 * 1024 * 1024,
  /** A peer with a larger heap than Node's default 4 GiB takes this share of it instead … */
  stateShareOfHeap: 0.2,
  /** … up to this. */
  largeStateBytesMax: 1792 * 1024 * 1024,
  votersMax: 5,
  /** A learner is promoted only while it lags the best member by at most this many entries: else it would
   *  hold up commits until it has caught up. */
  promotionLagMax: 1_000,
} as const;
