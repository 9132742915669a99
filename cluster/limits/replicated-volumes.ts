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
  /** An absent node keeps its copy for this long, which covers a reboot. Then the copy is rebuilt elsewhere. */
  rebuildAfterMs: 300_000,
  /** The speed of a background resync: about a third of a gigabit link. */
  rebuildBytesPerSecond: 40 * mebibyte,
  /** Background resyncs that one node sends or receives at once, except for volumes whose writes wait for one. */
  rebuildsPerNodeMax: 2,
  /** A checkpoint is taken once this much has changed. It is about what a new epoch has to copy. */
  checkpointBytes: 32 * mebibyte,
} as const;
