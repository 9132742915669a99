// When a peer gives back the memory that a burst of writes has taken.

export const memoryLimits = {
  /** How often it looks. */
  reviewMs: 15_000,
  /** Changes are kept this long for watches and continued lists, as in Kubernetes' watch cache. */
  changesKeptMs: 75_000,
  /** This many of the newest are kept however old they are, so that a quiet cluster never expires a watch. */
  changesKeptMin: 2_000,
  /** A list of this many objects is kept once a client asks for a second page. Smaller ones are cheap to rebuild. */
  pagedListObjectsMin: 5_000,
  /** As long as a continue token lasts in Kubernetes. */
  pagedListKeptMs: 300_000,
  /** Each holds on to the objects that have been replaced since. */
  pagedListsMax: 8,
  /** With fewer entries between two reviews, the log counts as quiet. */
  quietEntriesMax: 300,
  /** A quiet log is compacted once it holds this many entries or bytes. */
  quietLogEntries: 5_000,
  quietLogBytes: 16 * 1024 * 1024,
  /** Reviews after which cached JSON that nobody has asked for is dropped. */
  unusedTextReviews: 4,
  /** A process that was busy for a smaller share of the time counts as idle. */
  idleUtilizationMax: 0.1,
  /** Growth of resident memory that is worth a compacting collection. */
  growthBytesMin: 48 * 1024 * 1024,
  /** That collection blocks for about 2 ms per MB, so larger heaps are left to V8. */
  collectedHeapBytesMax: 192 * 1024 * 1024,
  /** On a host with more runnable processes per core, the pause could grow into an election. */
  loadPerCoreMax: 4,
} as const;
