// Limits of the workload and volume controllers.

export const workloadLimits = {
  /** Pods that a StatefulSet or DaemonSet creates or deletes in one round, as Kubernetes' DaemonSets do. */
  podsPerRoundMax: 250,
  /** Claims, volumes or revisions written in one round. Each is a command, and may need a webhook call. */
  writesPerRoundMax: 32,
  /** Operations of one controller that wait for a webhook's answer at once. Leaves calls free for clients. */
  reviewsInFlightMax: 32,
  /** Wait before replacing a pod that its node rejected. It doubles, so that failed pods don't flood the log. */
  rejectionBackoffMsMin: 1_000,
  rejectionBackoffMsMax: 300_000,
  /** Longest wait for StatefulSets and DaemonSets. It is shorter because they leave no failed pods behind. */
  recreationBackoffMsMax: 30_000,
} as const;
