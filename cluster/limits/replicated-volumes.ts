// Bounds of replicated volumes.

const mebibyte = 2 ** 20;

export const replicatedLimits = {
  /** Survives the loss of one node without falling to a single copy. */
  copiesDefault: 3,
  /** A write that only one disk holds would be lost with it. */
  minCopiesDefault: 2,
  /** Each copy slows every write, and takes a round trip in every flush. */
  copiesMax: 5,
  /** Smaller claims are rounded up, because ext4 needs room for its journal. */
  sizeBytesMin: 16 * mebibyte,
  /** Sizes are rounded up to this, so that the engine's ranges divide them. */
  sizeStepBytes: mebibyte,
  /** A file system is filling once it has used this share of its space or its inodes. */
  fillingShare: 0.8,
  /** From this share on, it is also filling if its present rate would fill it within this time. Growing takes seconds. */
  fillingFastShare: 1 / 3,
  fillingFastMs: 20_000,
  /** Pods restart for a growth that nobody asked for only from this share on, because their work might have fitted. */
  nearlyFullShare: 0.95,
  /** Or once this little is left. PostgreSQL panics as soon as a log file of 16 MiB doesn't fit. */
  nearlyFullBytes: 32 * mebibyte,
  /** The shortest time over which that rate is measured. */
  fillRateMsMin: 500,
  /** It counts as filling for at least this long, so that bursts don't flood the log. */
  fillingMsMin: 10_000,
  /** A volume that grows by itself doubles, or takes what room there is if that adds this share. */
  growthShareMin: 0.1,
  /**
   * It leaves each disk this share of its new size, and this much, beyond what no copy may take. So the largest volume
   * stops first, and smaller ones can still grow.
   */
  growthSpareShare: 0.25,
  growthSpareBytesMin: 1024 * mebibyte,
  /** If a copy hasn't reserved the space to grow by then, all give theirs back, and the size is chosen again. */
  reserveTimeoutMs: 30_000,
  /** An absent node keeps its copy for this long, which covers a reboot. Then the copy is rebuilt elsewhere. */
  rebuildAfterMs: 300_000,
  /** The speed of a background resync: about a third of a gigabit link. */
  rebuildBytesPerSecond: 40 * mebibyte,
  /** Background resyncs that one node sends or receives at once, except for volumes whose writes wait for one. */
  rebuildsPerNodeMax: 2,
  /** A checkpoint is taken once this much has changed. It is about what a new epoch has to copy. */
  checkpointBytes: 32 * mebibyte,
  /** A learner joins after this many passes, even if the volume changes faster than they copy. */
  learnerPassesMax: 5,
  /** Passes after the first may go this much faster, so that they gain on the writer. */
  laterPassSpeedup: 4,
  /** How long a node may take to fence its store or take a mark for a new epoch, unless it reports progress. */
  stepTimeoutMs: 10_000,
  /** While writes can't go on without the late copies, that time doubles with each of their failures, up to this. */
  stepTimeoutMsMax: 80_000,
  /** The time allowed for a checkpoint, which holds nothing up. It covers a restart of the peer. */
  checkpointTimeoutMs: 60_000,
  /** Failed checkpoints in a row after which a new epoch takes their place. */
  checkpointAttemptsMax: 3,
  /** How long an epoch waits for further copies that are almost ready, which saves the next one. */
  gatherMs: 3_000,
  /** After an unclean stop, how long an absent in-sync copy is awaited if those present agree, and if they don't. */
  absentBrieflyMs: 10_000,
  absentLongMs: 30_000,
  /** The pause between ticks. Two follow each write, and both must be on disk within five seconds of it. */
  tickIntervalMs: 1_500,
  /** How often the copies are compared, and how fast each is read for that. A node takes part in one scrub at a time. */
  scrubIntervalMs: 7 * 86_400_000,
  scrubBytesPerSecond: 32 * mebibyte,
  /** How often a volume looks whether its scrub can start, and the pause after one that has failed. */
  scrubCheckMs: 600_000,
  scrubRetryMs: 3_600_000,
  /** A scrub clears the notice of a doubtful resync, so it waits this long after one. */
  noticeMsMin: 3 * 86_400_000,
  /** Writes wait for a vote, so it waits no longer than this for the copies to save their doubtful blocks. */
  voteSaveMsMax: 60_000,
  /** A copy that misses doubtful blocks tries again. Its resync waits meanwhile, and so may the volume's writes. */
  saveAttemptsMax: 4,
  saveRetryMs: 5_000,
  /** A database may still be setting itself up this long after its first mount, so further mounts keep the data journal. */
  databaseSetUpMs: 60_000,
  /** After a failed comparison, the pause before the tables of hashes are searched for a copy's damage. */
  locateRetryMs: 10_000,
  /** The pause between refreshes of a table of hashes. A block is hashed once it has gone unwritten for a whole pause. */
  tableRefreshMs: 120_000,
  /** Writes wait about a tenth of a second for each block that is repaired. A copy with more damage is resynced. */
  repairBlocksMax: 64,
  /** How long a resync or a scan that has met unreadable sectors waits to try again. Each try reads the whole disk. */
  unreadableRetryMs: 600_000,
  /** Progress is reported in steps of this size, each of which is a write to the log. */
  progressStepPercent: 5,
  /** The pause before a writer or a front is replaced, so that one that keeps dying can't flood the log. */
  replaceAfterMs: 500,
  /** A copy that has failed is tried again after this, doubled for each failure in a row. */
  faultBackoffMsMin: 2_000,
  faultBackoffMsMax: 120_000,
  /** The longest such wait while writes are waiting too. */
  blockedBackoffMsMax: 8_000,
  /** After this many failures in a row a copy is rebuilt elsewhere. */
  faultsMax: 4,
  /** A copy's failures are forgotten once it has taken writes for this long. */
  forgiveAfterMs: 30_000,
  /** How long another node waits for a live one to unmount. It allows for writing out a large page cache. */
  releaseTimeoutMs: 120_000,
  /** How often a resync that waits for its turn looks again. */
  turnCheckMs: 5_000,
  /** How often a node asks the engine about a volume that it has mounted or is primary of, and about the others. */
  activePollMs: 1_000,
  idlePollMs: 5_000,
  /** A writer that has stalled for this long probes its stores, which get as long again to answer. */
  stallMs: 2_000,
  /** A store that then takes this long for a flush is slow. It is dropped if enough others are not. */
  slowFlushMs: 5_000,
  /** A writer that stalls for this long is replaced, even if its stores answer the probes. */
  writerStallMsMax: 30_000,
  /** Writes that have waited for this long are reported. Dropping a dead copy usually takes less. */
  stallReportMs: 5_000,
  /** How often a mounted volume proves that it takes writes, with a tick, even if its pods write nothing. */
  writeCheckMs: 20_000,
  /** How often nodes try each other's copy ports while writes wait. */
  greetIntervalMs: 2_000,
  /** How long a node must be cut off from the copies, while another is not, before its pods move. */
  cutOffPatienceMs: 10_000,
  /** Their grace period is short, because they can't save anything. Their volume is taken a second after its end. */
  cutOffGraceSeconds: 2,
  /** How long the volume's pods then avoid that node, unless it reports that it reaches the copies again. */
  cutOffAvoidMs: 300_000,
  /** A resync that makes no progress for this long fails. */
  resyncStallMs: 10_000,
  /** For calls to the engine that move no data. Reserving a large file is the slowest. */
  callTimeoutMs: 120_000,
  /** For calls that last as long as writes wait. */
  longCallTimeoutMs: 86_400_000,
  /** In effect none. A scrub of a large volume takes days, and the engine fails a transfer that makes no progress. */
  transferTimeoutMs: 3_650 * 86_400_000,
  /** A failed call is repeated after this, doubled each time. */
  retryMsMin: 250,
  retryMsMax: 10_000,
  /** How long a pod waits for its volume before it gets an event that says why. */
  mountPatienceMs: 15_000,
  /** How long the end of a pod waits for its file system to be written out. */
  syncTimeoutMs: 20_000,
  /** A copy that can't be created is placed elsewhere after this, by when its node has reported its free space. */
  createTimeoutMs: 15_000,
  /** How often a claim that can't be provisioned is looked at again. */
  provisionRetryMs: 5_000,
  /** A copy that nobody asked for leaves this share of its size free for its neighbours, or this many bytes. */
  spareShare: 0.25,
  spareBytesMax: 2_048 * mebibyte,
  /** How long a claim without a class waits for the nodes' reports before it stays local, and how often it looks. */
  choicePatienceMs: 30_000,
  choiceRetryMs: 1_000,
  /** How often a node looks for the engine and measures its free space. */
  capacityPollMs: 10_000,
  /** Leftover files that a node reports, of about 130 bytes each. Others show once some are pruned. */
  leftoversMax: 256,
  /** Free space is reported again once it has changed by this share, and by the size of the smallest volume. */
  capacityChangePercent: 5,
  /** A disk's flush time is reported again once it has changed by this factor. */
  flushChangeFactor: 2,
} as const;
