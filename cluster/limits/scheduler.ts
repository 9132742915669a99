// Limits of the scheduler's search and caches.

export const schedulerLimits = {
  /** Up to this many nodes, all are compared for each pod. A larger cluster is sampled, to keep placements cheap. */
  fullSearchNodesMax: 1_000,
  /** Feasible nodes compared however low `percentageOfNodesToScore` is, as in Kubernetes. */
  scoredNodesMin: 100,
  /** Consecutive pods that search the same sample of nodes, which keeps those nodes in the CPU's cache. */
  podsPerSample: 32,
  /** Cached topologies, and counts of a pod group by domain. A count takes up to 4 bytes per node. */
  domainCountsMax: 1_024,
  /** A pod group on fewer nodes is quicker to count again than to add from the cache. */
  cachedGroupNodesMin: 16,
  /** With fewer nodes, a plain scan is quicker than computing a cache key. */
  cachedSearchNodesMin: 32,
  /** Kinds of pods whose filter results and scores are cached. Each takes 16 bytes per node. */
  cachedPodShapesMax: 256,
  /** The shortest time between looks at a pod that waits for its volumes, however often claims change. */
  volumeRecheckMs: 100,
  /** An object that the view can't take in is tried again this often, which keeps its failure on the list. */
  badObjectRecheckMs: 10_000,
  /** Distinct reasons in a Pending message. A policy may give a different one for every node. */
  reasonsMax: 32,
  /** Characters kept of a policy's reason or error, which is stored in the pod's status. */
  policyMessageLengthMax: 256,
} as const;
