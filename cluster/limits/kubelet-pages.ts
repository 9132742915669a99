// Limits of the kubelet's metrics and statistics pages.

export const kubeletPageLimits = {
  /** Scrapes this close together share one reading of the runtime. */
  freshMs: 1_000,
  /** Measuring the disk use of pods walks their files, so it happens at most this often, as in the kubelet. */
  diskIntervalMs: 60_000,
  /** A node answers within this, which is just under Prometheus' default scrape timeout. */
  answerMs: 9_000,
  /** Requests that wait for one node's reading, and for pages of any node on one peer. */
  waitersMax: 256,
  /** A page that travels between peers must fit into one message. */
  pageBytesMax: 3 * 1024 * 1024,
  pathLengthMax: 64,
} as const;
