// Bounds of sign-in with OpenID Connect.

export const oidcLimits = {
  /** One request to the issuer. A token with a new key waits for two of them at most. */
  requestMs: 5_000,
  /** A discovery document, key set or token response. Real ones have a few kilobytes. */
  responseBytesMax: 1024 * 1024,
  /** Keys are fetched again this often, so that a withdrawn key stops working. */
  refreshMs: 300_000,
  /** The least time between two fetches, so that tokens with made-up key ids can't flood the issuer. */
  cooldownMs: 2_000,
  /** Requests that wait for the issuer at once. Further ones are judged by the keys at hand. */
  waitersMax: 256,
  /** Sign-ins of the dashboard that are being completed at once. Anyone can start one. */
  exchangesMax: 8,
  /** How far the issuer's clock may be ahead, as in Kubernetes. Expiry gets no such allowance. */
  clockSkewSeconds: 300,
  /** The same reason for refusing tokens is logged at most this often. */
  logIntervalMs: 60_000,
} as const;
