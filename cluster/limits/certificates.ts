// Limits of certificates.

export const certificateLimits = {
  /** How long a certificate of the cluster's signers holds, unless a shorter time is asked for: a year. */
  certificateSecondsMax: 365 * 24 * 3_600,
  /** A peer that runs this long gets new certificates. */
  renewalMs: 30 * 24 * 3_600_000,
  /** Twice what it is backdated by. */
  certificateSecondsMin: 600,
  /** Requests that were decided are kept for an hour, others for a day, as in Kubernetes; looked at … */
  signingRequestDecidedMs: 3_600_000,
  signingRequestPendingMs: 24 * 3_600_000,
  /** … this often. */
  signingRequestsLookMs: 600_000,
  /** Bytes of a signing request, which bounds the time to parse it. Hundreds of names fit. */
  signingRequestBytesMax: 16 * 1024,
  /** How long a certificate authority is valid: ten years. */
  authorityLifetimeMs: 3_650 * 24 * 3_600_000,
  /** The CA is replaced this long before it expires, so that no certificate that it signs is cut short. */
  authorityRenewalMs: 365 * 24 * 3_600_000,
  /** `shoal status` warns this long before a certificate expires. */
  expiryWarningMs: 30 * 24 * 3_600_000,
  /** Timers don't follow the wall clock, so the leader looks at the CA's dates at least this often. */
  rotationCheckMs: 600_000,
  /** `certs rotate` waits at most this long for live members to report that they trust the new CA, looking this often. */
  announcementWaitMsMax: 10_000,
  announcementPollMs: 100,
  /** An automatic rotation announces its CA this far ahead. One that was announced over a day ago is not used. */
  announcementLeadMs: 60_000,
  announcementAgeMsMax: 24 * 3_600_000,
  /** Rotations that a client can miss and still verify the server. Each adds 500 bytes to a handshake. */
  previousAuthoritiesMax: 4,
  /** Signatures checked in the search for one certificate's chain, as in Go. It bounds what a crafted chain costs. */
  chainSignatureChecksMax: 100,
  /** Join tokens deleted by one log entry at the end of a rotation. */
  tokenRevocationsMax: 512,
} as const;
