// Limits of the programs that move the data of replicated volumes.

export const volumeEngineLimits = {
  /** Each copy listens on the first free TCP port of this range, which therefore bounds the copies on one host. */
  portFirst: 10_810,
  portLast: 10_909,
  /** Time for a daemon to open its files and connections. A store that is cut off never answers. */
  startTimeoutMs: 20_000,
  /** Time for a QMP command, or for the next block of a survey. The slowest wait for the disk's outstanding writes. */
  commandTimeoutMs: 60_000,
  /** A store that spins this long without an answer is killed. An epoch without it comes sooner, and also frees it. */
  livelockMs: 25_000,
  /** Time for a killed daemon to exit. It can't while the kernel holds it in I/O. */
  exitTimeoutMs: 10_000,
  /** The shortest interval at which the start and the end of a process are polled. */
  pollMs: 5,
  /** A status waits this long for a store, and then gives what it last knew. */
  statusWaitMs: 200,
  /** Time for a program that works on a copy's file. The slowest reserves terabytes. */
  toolTimeoutMs: 10 * 60_000,
  /**
   * How often a mounted file system's page cache is written back, so that every write reaches all copies within two
   * seconds.
   */
  writeBackMs: 1_000,
  /** Time for a file system to write out its cache when its peer is removed. */
  writeOutMs: 5_000,
  /** Time for the kernel to release a device after its file system was unmounted. */
  releaseMs: 5_000,
  /** At a shutdown, the grace period of pods that neither the peer nor the engine has stopped. It is Kubernetes' default. */
  leftPodsGraceMs: 30_000,
  /** Time to write out what they have left in the cache. */
  shutdownWriteOutMs: 15_000,
  /** Time for both, and to unmount. Then systemd kills the daemons. */
  shutdownMs: 60_000,
  /** Calls of one kind that wait for one volume. */
  queuedCallsMax: 64,
  /** I/O waits this long for a connection before it fails: in effect for ever, since the log decides who has failed. */
  reconnectSeconds: 365 * 24 * 3_600,
  /** One bit of a bitmap covers this much, which makes 2 MiB of memory per mark and terabyte. */
  chunkBytes: 64 * 1024,
  /** Changed ranges this close are copied as one, because a job costs as much as copying the gap. */
  gapBytes: 256 * 1024,
  /** The most that one job copies. It bounds the copier's memory, and the bursts of a copy whose rate is limited. */
  pieceBytes: 4 * 2 ** 20,
  /** Copies are compared in blocks of this size. Each takes 40 bytes in a list. */
  hashBlockBytes: 4 * 2 ** 20,
  /** Copies that a node hashes at once. Each takes a process of about 60 MB, and they share the disk. */
  hashersMax: 4,
  /** Threads that hash one copy, at about 20 MB each, and the blocks that make it worth starting another. */
  hashThreadsMax: 4,
  blocksPerThreadMin: 64,
  /** A vote decides each part of this size by itself. It is the block of the file system. */
  voteBlockBytes: 4_096,
  /** A copy with this many unreadable parts, 4 MiB in all, fails as a whole. A disk may take seconds for each. */
  unreadablePartsMax: 1_024,
  /** A copy that is outvoted in more blocks than this takes no part in the vote. Writes would wait half a minute. */
  outvotedBlocksMax: 256,
  /** What votes have overwritten is kept for this many of them, and likewise for resyncs. */
  savedVotesMax: 4,
  /** A record names this many directories of a lasting doubt's blocks, and as many of warnings. They stay until it ends. */
  savedDoubtsMax: 8,
  /** At most this many of a copy's blocks are saved before they are overwritten in doubt, which is 1 GiB. */
  savedBlocksMax: 256,
  /** Saving may take room for this many from the share of the disk that copies leave free. */
  savedBlocksMin: 16,
  /** A node refreshes one table of hashes at a time, at this speed. One refresh reads for about two minutes at most. */
  refreshBytesPerSecond: 16 * 2 ** 20,
  refreshBlocksMax: 512,
  /** The rounds of reading that a table remembers: enough for a scrub, and a resync to each other copy. */
  tableRoundsMax: 8,
  /** The rows of a table that the peer handles at once, in a few milliseconds. */
  tableSliceRows: 1_024,
  /** A hasher is started once this many blocks wait for it, which bounds their list. */
  hasherBlocksMax: 4_096,
  /** Time to load a saved table, or to seal it at a shutdown. If either fails, the copy is read again. */
  tableTimeoutMs: 10_000,
  /** A transfer shows its progress once it has run for this long. */
  progressAfterMs: 2_000,
  /** Copies leave this share of the peer's own disk free, below which the kubelet would evict pods. */
  sharedDiskFreeShareMin: 0.1,
  /** Devices that the nbd module creates if Shoal loads it. Further volumes use FUSE. */
  nbdDevices: 64,
  /** Handshakes with each store that measure the round trip. A mount waits for them. */
  roundTripSamples: 4,
  /** Synced writes that measure a disk, the time allowed for that, and how long the result is used. */
  flushSamples: 15,
  flushTimingMs: 8_000,
  flushTimeKeptMs: 10 * 60_000,
  /** How much of the end of a daemon's output is read. */
  outputBytesMax: 64 * 1024,
} as const;
