// Limits of the connections that Traefik keeps to pods.

export const keptConnectionLimits = {
  /**
   * Only a busy site gains from a kept connection. A quiet one still has each request balanced anew, no server closes an
   * idle connection just as a request is sent on it, and an idle connection holds up a pod's drain for no longer.
   */
  idleMs: 100,
  /** For each Service. A burst beyond it reconnects. */
  idleMax: 1_000,
  /** Pods that lose their readiness within this time have had one failure. After a second, their Service keeps none. */
  oneFailureMs: 5_000,
  /** It keeps connections again after this long without a failure, which outlasts a crash loop's longest pause. */
  steadyMs: 10 * 60_000,
} as const;
