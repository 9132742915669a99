// Limits of restarting a compose service that fails its health check.

export const healthRestartLimits = {
  /** How long a check must fail, while the rest of the project is ready, before the first restart. */
  waitMsMin: 5 * 60_000,
  /** The wait doubles with each restart in a row, up to this. */
  waitMsMax: 60 * 60_000,
  /** A container that has run this long before its check fails starts a new row. */
  forgiveMs: 60 * 60_000,
  /** How often the leader looks at the nodes and volumes of failing pods, whose changes it doesn't follow. */
  reviewMs: 10_000,
  /** After a search for databases that failed or found one, the node waits this long before the next. */
  searchRetryMs: 60_000,
  /** Characters of a check's name, and of its output, in the pod's status. A problem's cause has room for both. */
  nameCharsMax: 80,
  outputCharsMax: 160,
} as const;
