// Limits of probes and lifecycle hooks.

export const probeLimits = {
  /** Bytes of a command's output or a response that are kept. Kubernetes keeps the same. */
  outputBytesMax: 10 * 1024,
  /** The start of a redirect's body that an event quotes. */
  excerptBytesMax: 512,
  /** Bytes of a response's headers and chunk sizes. Go's HTTP client, which the kubelet uses, allows the same. */
  headerBytesMax: 10 * 1024 * 1024,
  /** Header fields in an HTTP/2 response. Far more than any server sends; Node's default is 128. */
  headerFieldsMax: 10_000,
  /**
   * For this long after a claim was replicated by default, a probe that has never passed kills nothing. A database sets
   * itself up several times more slowly there than its chart expects, and doesn't recover if that is interrupted.
   */
  volumeSetUpMs: 600_000,
  /** Redirects that an HTTP probe follows, as in Kubernetes. */
  redirectsMax: 10,
  /** How long past its timeout the kubelet waits for a probe's result. Covers a slow container runtime. */
  replySlackMs: 125_000,
  /**
   * How long the node's and the runtime's own delays may prolong a probe. It then counts neither way.
   * A kubelet waits as long. Giving up sooner would only add further commands to an overloaded engine's backlog.
   */
  nodeSlackMs: 120_000,
  /** A probe's timeout takes this many turns of the event loop. An exchange over TLS needs about half as many. */
  timerSteps: 10,
  /** Added to the timeout of a relayed probe, whose bytes pass through the runtime. */
  relaySlackMs: 2_000,
  /** No probe or hook runs longer than this, so that a hung one can't block its container for good. */
  timeoutMsMax: 24 * 3_600_000,
  /** The time from SIGTERM to SIGKILL that a container still gets when waiting has used up its grace period. */
  graceMsMin: 2_000,
  /** Until a container has been ready once, readiness is probed at this interval for up to one period. */
  firstReadinessIntervalMs: 1_000,
  /**
   * For this long after its start, a container of `shoal deploy` is probed at `firstReadinessIntervalMs` whenever it
   * isn't ready.
   */
  deployedStartMs: 300_000,
  /**
   * For this long after its start, the closed port of such a container is tried again after a fifth of its age, and
   * that counts as no failure. Most servers listen within a fraction of a second.
   */
  quickStartMs: 5_000,
  quickIntervalMsMin: 100,
} as const;
