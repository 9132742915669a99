// Limits that keep one site's visitors from exhausting the Traefik that all sites share.

export const ingressLoadLimits = {
  /**
   * The default bound on a route's open requests, for each MiB that the node offers to pods. A waiting request takes
   * about 85 KB of Traefik, so one route can fill about a third of that memory.
   */
  openRequestsPerMebibyte: 4,
  /** The default bound on the smallest nodes, where a third of the memory would not hold an ordinary rush. */
  openRequestsMin: 1_000,
  /** The highest bound that an administrator can set. */
  openRequestsMax: 10_000_000,
  /** Traefik is restarted only if it has grown by this much. Less isn't worth interrupting every site. */
  restartGrowthBytesMin: 48 * 1024 * 1024,
  /** Nor is it restarted if, within this time, another pod has grown by that much, and by more than Traefik. */
  latelyMs: 30_000,
  /** How long a node keeps reporting a refusal or a restart, so that a site that hangs now and then is one problem. */
  reportMs: 10 * 60_000,
  /** The backends that a node reports at once. */
  reportedBackendsMax: 20,
} as const;
