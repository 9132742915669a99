// Limits of reading containers' logs.

export const containerLogLimits = {
  /** Records handled in one turn of the event loop, which also has heartbeats to send. */
  turnRecordsMax: 4_096,
  /** Interval between reads of a followed Docker log. It doubles while the container is silent. */
  pollMsMin: 50,
  pollMsMax: 500,
  /** Records that one such read asks for at least. It asks for more if that doesn't reach back far enough. */
  pollRecordsMin: 16,
  /** Time that followers get for a container's last lines before it is removed. */
  drainMs: 2_000,
  /** Time that a client gets to receive the reason before its broken stream is reset. */
  breakOffMs: 250,
  /** Time that the program which swaps two log files may hold up the peer. */
  exchangeMs: 500,
  /** Age at which a log or link without a container is removed. It outlasts any call that creates one. */
  strayAgeMs: 5 * 60_000,
} as const;
