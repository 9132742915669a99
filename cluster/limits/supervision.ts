// Limits of the supervisor, which contains the failures of agents, controllers and their objects.

export const supervisionLimits = {
  /** The pause before the first restart. It doubles with each further failure. */
  restartMsMin: 200,
  restartMsMax: 10_000,
  /** Fencing and floating addresses lose what they hold after a pause of a few seconds. */
  urgentRestartMsMax: 800,
  /**
   * A restart doesn't wait for a host call that may take this long. Such a call is safe to repeat, and may end only
   * through the successor: the flush of a stalled volume waits for its next writer.
   */
  endlessCallMs: 86_400_000,
  /** A failure is forgotten when it hasn't recurred for this long. Whatever retries must do so more often. */
  rememberMs: 60_000,
  /** Failures that a peer keeps apart. Beyond this, those of one controller or agent count as one. */
  failuresMax: 100,
  /** Failures that a peer publishes on its Node, for `shoal status`. */
  publishedMax: 8,
  messageLengthMax: 200,
  /** An agent keeps failing when it has failed this often, and for this long. That gives other nodes time to report. */
  persistentCount: 5,
  persistentMs: 15_000,
  /** It has recovered when it hasn't failed for this long: a pause, and time to meet the cause again. */
  recoveredMs: 25_000,
  /** How often a peer compares its failures with those on its Node, while it has any. */
  publishMs: 1_000,
  /** Failures in a row after which a node gives up its floating addresses, or removes a deleted pod without its actor. */
  giveUpCount: 3,
  /** The longest grace period that such a pod gets. Its own may be what its actor failed on. */
  givenUpGraceMsMax: 300_000,
} as const;
