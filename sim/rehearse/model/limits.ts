// Bounds of the model, and the times that it takes from Kubernetes.

export const modelLimits = {
  /** Kubernetes' own limit for a cluster. Each trial walks over every pod once. */
  podsMax: 150_000,
  /** How long a new Shoal leader takes to be elected and to start its controllers. */
  electionSeconds: 2,
  /** How long gossip takes to suspect a silent peer. */
  suspicionSeconds: 1.5,
  /** Timestamps count whole seconds, so a start-up measured as 0 still takes some time. */
  startSecondsMin: 1,
  /** kubectl's pause between attempts to evict a pod. */
  evictionRetrySeconds: 5,
} as const;

/** The defaults of kube-controller-manager. */
export const kubernetesDefaults = {
  /** --node-monitor-grace-period before release 1.32. */
  oldNodeGraceSeconds: 40,
  /** --leader-elect-lease-duration. */
  leaderLeaseSeconds: 15,
  /** --resource-quota-sync-period. */
  quotaSyncSeconds: 300,
} as const;
