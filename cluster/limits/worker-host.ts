// Limits on workers' certificates and on their kubelet port.

export const workerHostLimits = {
  /** Workers that one member signs for in a second. Each takes about 10 ms, and all ask at once after a rotation. */
  signingsPerSecondMax: 20,
  /** How long a worker waits to ask again for its certificates. It doubles, with jitter, up to the maximum. */
  retryMsMin: 1_000,
  retryMsMax: 20_000,
  /** How long an image transfer waits for the first certificates after a start. */
  firstCertificateMs: 10_000,
  /** How often a worker checks its certificates' age, and its kubeconfig against the members. */
  checkMs: 1_000,
  /** Connections to the kubelet port. Each scraper needs one for each page. */
  kubeletConnectionsMax: 1_024,
  /** Callers of the kubelet port that a member is being asked about. Anyone can cause such a request. */
  reviewsInFlightMax: 16,
  /** How long a caller stays allowed without a new review. The kubelet remembers tokens for as long. */
  allowedMs: 120_000,
  /** Remembered decisions: a few scrapers with a few pages each. */
  allowedMax: 256,
} as const;
