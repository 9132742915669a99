// Limits of gossip and the commit feed.

export const gossipLimits = {
  probeIntervalMs: 1_000,
  probeTimeoutMs: 500,
  indirectProbes: 3,
  /** A relay that hears nothing says so after this, so that its `nack` is back before the probe ends. */
  relayTimeoutMs: 400,
  /** Probes carried out for others at once. */
  relaysMax: 256,
  /** Every how many probe intervals one dead member is pinged too, to see it again after a partition. */
  deadProbeEvery: 10,
  /** Suspicion lasts at least this many probe intervals × log10(members + 1); Lifeguard's α. */
  suspicionMultiplier: 2.5,
  /** … and at most this many times the minimum while nobody confirms; Lifeguard's β. */
  suspicionMaxMultiplier: 2.5,
  /** Independent confirmations that shrink a suspicion to its minimum; Lifeguard's K. */
  suspicionConfirmations: 2,
  /** Lifeguard's local health score: 0 is healthy, each step slows the own probes by one interval. */
  localHealthMax: 4,
  /** A rumour is retold this many times × log2(members + 1). */
  retellMultiplier: 4,
  /** A beat, which the next one replaces anyway, this many times × log2(members + 1). */
  beatRetellMultiplier: 2,
  /** About 2.5 KB of either at most: one message fits a few packets. */
  rumoursPerMessage: 24,
  beatsPerMessage: 16,
  /** Refutations that a peer makes while its disk has not synced the first: a new run begins above them. */
  refutationsUnsyncedMax: 64,
  beatIntervalMs: 2_000,
  /** Clocks that differ by this much are reported, until they differ by less than the second bound. */
  clockSkewWarningMs: 3_000,
  clockSkewClearMs: 2_000,
  /** A clock is read to within half a round trip. Slower pings are not used for it. */
  clockSampleRoundTripMsMax: 1_000,
  /** Each member knows of every other, and holds the whole state. Further nodes join as workers. */
  membersMax: 1_000,
  /** Up to this size, a new leader hears from every member at once. Beyond it, only from those with recent news. */
  greetingMembersMax: 64,
  /** News is recent until gossip has surely spread it. */
  recentNewsMs: 60_000,
  /** The leader collects committed entries this long before it publishes a batch. */
  feedBatchMs: 20,
  feedBatchBytesMax: 512 * 1024,
  /** A larger batch is only announced, and pulled once. The mesh delivers about two copies, which below this cost less. */
  feedInlineBytesMax: 512,
  /** Learners that pull from one member. Four voters and four levels reach 1,360. */
  feedFanOut: 4,
  /** How long a member holds a pull for entries that it is still waiting for itself. Less than `repairTimeoutMs`. */
  feedPullHeldMs: 1_000,
  /** A source that failed is passed over for this long, so that a broken path delays few batches. */
  feedSourceAvoidedMs: 30_000,
  /** A leader that has nothing to publish says every so often who leads and how far the log is. */
  feedAnnounceMs: 2_000,
  /** Out-of-order feed batches held while a gap is repaired. */
  feedBatchesHeldMax: 64,
  /** A gap older than this is pulled from another member. */
  repairAfterMs: 300,
  repairTimeoutMs: 2_000,
  repairBytesMax: 1024 * 1024,
  /** Members asked on the off-chance, before the leader is, while beats don't say who has what is missing. */
  repairGuessesMax: 2,
  /** A snapshot that changes under way is begun again this often before another member is asked. */
  repairRestartsMax: 3,
  /** How often a member that is encoding a snapshot is asked for it again. */
  repairPollMs: 200,
  /** Polls before another member is asked: two minutes, in which the largest state is encoded several times over. */
  repairPollsMax: 600,
  /** An encoded snapshot that nobody asked for any more is dropped after this. */
  repairSnapshotKeptMs: 30_000,
} as const;
