// Limits on how long a node takes to stop its pods when its host shuts down.

export const shutdownLimits = {
  /** Default time for all pods. It leaves ordinary pods twice their default grace period. */
  graceMs: 90_000,
  /** The part of that time kept for critical pods, unless a flag says otherwise. */
  criticalShare: 1 / 3,
  /** Extra time per group of pods for SIGKILL to take effect. A runtime that takes longer is not waited for. */
  killMs: 5_000,
  /** How long the last status updates may take to commit. Without a quorum they never would. */
  reportMs: 2_000,
  /** Time for a replicated volume to write out what its pods have left in the cache. Then it is taken by force. */
  unmountMs: 15_000,
  /** How often progress is checked. */
  pollMs: 100,
} as const;
