// Limits of the images that nodes keep for a failover.

export const spareLimits = {
  /** Holders for each workload, beside the nodes that run it. The status never promises more than two failures. */
  holders: 2,
  /** In a cluster of up to this many nodes, all are compared as holders, whenever one of them changes. */
  comparedNodesMax: 32,
  /** Nodes that a review compares in a larger cluster, and how many more it tries if those that suit are full. */
  candidates: 8,
  fullCandidatesMax: 32,
  /** Nodes that one review reads in search of those, beside as many as anti-affinities rule out. */
  searchedNodesMax: 128,
  /** Holders that may fail before no others are tried, because the cause then lies elsewhere. */
  failuresMax: 4,
  /** Of one workload. Together they bound its record. */
  imagesMax: 32,
  reasonLengthMax: 400,
  /** How often the leader checks that the holders still have room for the pod. */
  reviewMs: 60_000,
  /** How often a holder checks that nobody has pruned its spares. */
  checkMs: 15_000,
  /** The pause after a failed fetch, which may count against a registry's limit. */
  retryMsMin: 5_000,
  retryMsMax: 900_000,
  /** In multiples of the eviction threshold: the free space that a fetch must leave, and below which spares are dropped. */
  fetchAbove: 2,
  dropBelow: 1.5,
  /** A spare that is no longer wanted stays until it is this old, for a rollback or a node's return. */
  unwantedAgeMs: 3_600_000,
  /** A registry can only confirm access to a digest that the node has. A pod waits this long for that. */
  confirmMs: 3_000,
  /** A tag may have moved, so a pod waits longer for the registry's first answer, and then for the whole download. */
  answerMs: 5_000,
  /**
   * How long a pod waits for its image to be copied from another node. For a large image, pulling from the registry may
   * be faster.
   */
  borrowMs: 60_000,
} as const;
