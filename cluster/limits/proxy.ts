// Limits of the proxy subresources.

export const proxyLimits = {
  /** Open requests on one peer. Each holds a connection to its backend and counts as a request in flight. */
  requestsMax: 512,
  /** Open requests of one user, so that nobody takes them all. */
  requestsPerUserMax: 384,
  /** Time to connect to a backend, as in Kubernetes. */
  connectMs: 30_000,
  /** Bytes of an unfinished HTML tag that are held back. Links in a longer tag may pass unchanged. */
  htmlTagBytesMax: 256 * 1024,
} as const;
