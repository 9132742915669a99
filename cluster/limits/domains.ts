// Limits of domains: who owns them, and how they are checked.

export const domainLimits = {
  /** Characters of a namespace's list of domains. Beyond it, only an Ingress holds a domain. */
  claimsCharsMax: 64 * 1024,
  /** TLS Secrets of which Traefik gets a copy, and the base64 characters of each. */
  copiesMax: 1_000,
  copyCharsMax: 32 * 1024,
  /** PEM blocks of a TLS Secret that admission reads. Each takes a millisecond. */
  chainMax: 16,
  /** Domains that are checked, and proxies through which each is. */
  checkedMax: 2_000,
  proxiesMax: 64,
  /** The pause between two checks of a domain. It grows so that each visit has `visitSpacingMs` to itself. */
  checkMsMin: 15_000,
  visitSpacingMs: 100,
  /** A failed visit is repeated this soon, and is reported once it has failed for `graceMs`. */
  retryMs: 2_000,
  graceMs: 15_000,
  /** A handshake and a request. */
  visitMs: 3_000,
  /** The pause between two lookups of a domain's addresses, and how many of its A and of its AAAA records are kept. */
  lookupMs: 5 * 60_000,
  recordsMax: 16,
  callsInFlightMax: 8,
  /** The timeout for fetching a site's page with its redirects, and how many a peer fetches at once for deployments. */
  pageMs: 10_000,
  pagesInFlightMax: 16,
  /** Redirects that the check of a page follows. A longer chain is usually a loop that waits for a cookie. */
  redirectsMax: 5,
  /** The interval between the leader's checks of a healthy page. A failing page is retried after `checkMsMin`. */
  pageCheckMs: 60_000,
  /** The size limit of the Secret that holds all of Traefik's middlewares. About 3,000 fit. */
  middlewaresBytesMax: 512 * 1024,
  passwordCharsMax: 256,
  /** The middlewares of one route, and the characters of their JSON. */
  optionsMax: 32,
  optionsCharsMax: 32 * 1024,
  /** The routes that labels may give one project. A deployment checks each with two requests. */
  labelRoutesMax: 64,
  /** An Ingress may be applied before its backend, so one younger than this has no problem yet. */
  backendGraceMs: 30_000,
} as const;
