// Limits on how fast pods are moved when nodes fail and return.

export const failoverLimits = {
  /** Default toleration of an outage for replicas that can start elsewhere. Short, so that failover takes seconds. */
  replicaTolerationSeconds: 5,
  /** A replaced pod may return for this long if its replacement doesn't get ready. Kubernetes would keep it as long. */
  replacedKeptMs: 350_000,
  /** The same where the pod may be holding the quota that its replacement needs. */
  replacedOverQuotaMs: 60_000,
  /** How often a ReplicaSet looks at its replaced pods. Changes of their nodes don't wake it. */
  replacedRecheckMs: 1_000,
  /** The same while the leader has a backlog, and none of those pods is ready again. */
  replacedBacklogRecheckMs: 15_000,
  /** Default time for a node that is expected back: enough for an upgrade or an ordinary reboot. */
  restartGraceSeconds: 120,
  /** Time for a node that fails a check of its own, other than the engine's: enough to ride out a disk that hiccups. */
  failedCheckGraceSeconds: 30,
  /** A link that flaps is back within this time. Evictions that would break a disruption budget wait as long. */
  briefOutageSeconds: 20,
  /** A shorter absence is a refuted suspicion. A member that returns from a cut spreads those about all the others. */
  outageMsMin: 1_000,
  /** A node flaps if it fails again within this time of returning from a brief outage. */
  flapMemoryMs: 30_000,
  /** How soon the leader looks again at an eviction that waits for a replacement to be ready. */
  budgetRetryMs: 1_000,
  /** A new leader ignores reports of a lost log for this long: they date from before its election. */
  electionSettleMs: 5_000,
  /** A stopping peer waits this long for its notice to commit. Without a quorum it never would. */
  restartNoticeMs: 1_000,
  /** Pause before a notice is written again after a conflict or without a leader. */
  restartNoticeRetryMs: 200,
  /** How long a node may be silent before Kubernetes stops trusting it. */
  kubernetesNodeGraceMs: 50_000,
  /** Default time between batches of nodes whose pods are evicted; Kubernetes takes one node in this time. */
  evictionIntervalSeconds: 10,
  /** Nodes in one batch. Two may always fail together, and a third of a large cluster takes four batches. */
  evictionBatchNodesMin: 2,
  evictionBatchPercent: 10,
  /** Pods that are evicted at once after a calm spell. Further ones go in ticks, more in each while the leader keeps up. */
  evictionBurst: 256,
  evictionCalmMs: 3_000,
  evictionTickMs: 250,
  evictionsPerTickFirst: 16,
  evictionsPerTickMin: 2,
  evictionsPerTickStep: 4,
  /** Above this share of the state's limit, the objects of lost replicas are removed once they are deleted. */
  crowdedStateShare: 0.9,
  /** That is not needed with up to this many pods, whose replacements fit into the reserve for healing. */
  reservedPodsMax: 1_000,
  /** How long the eviction order of failed nodes is cached. Computing it scans all their pods. */
  rankingMs: 1_000,
  /** It is also kept for this multiple of the time that it took, up to the bound. */
  rankingRestFactor: 10,
  rankingMsMax: 20_000,
  /** An unfinished order is begun again after this long without a slice. That exceeds a controller's longest pause. */
  rankingAbandonedMs: 10_000,
  /** How soon a pod asks again while that order is being computed. */
  rankingSliceMs: 50,
  /**
   * In a zone that is mostly down, Kubernetes evicts nothing if the zone has at most this many nodes. In a larger zone,
   * it evicts one node's pods every `slowEvictionSeconds`.
   */
  smallZoneNodesMax: 50,
  slowEvictionSeconds: 100,
  /** Pods moved by one round of rebalancing, so that a returning node isn't flooded with image pulls. */
  rebalancedPodsMax: 5,
  /** ReplicaSets examined in one round. Each may cost a trial placement on the leader's event loop. */
  rebalanceSetsMax: 64,
  /** Pods on tainted nodes of which a leader remembers that a clock ahead of its own has bound them. */
  boundAheadPodsMax: 10_000,
} as const;
