// Limits of GPUs.

export const gpuLimits = {
  /** Time between two looks at a node's cards, because a driver may load late, be upgraded or hang. */
  lookMs: 60_000,
  /** After a failed look, the next comes this soon. The wait doubles up to `lookMs`. */
  retryMsMin: 1_000,
  /** Time for `nvidia-smi` or `nvidia-ctk`. Without the persistence daemon, they first wake every card. */
  toolTimeoutMs: 30_000,
  /** What a node offers of the shared resource. Sharers don't add up, so it exceeds what its pods can ask for. */
  shares: 10_000,
  /** Cards, device files and CDI names that a Node lists, each. They are in an annotation. */
  listedMax: 64,
  /** The length of a tool's complaint on the Node. */
  detailCharsMax: 300,
} as const;
