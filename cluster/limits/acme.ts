// Limits of certificates from an ACME authority.

const minuteMs = 60_000,
  hourMs = 60 * minuteMs,
  dayMs = 24 * hourMs;

export const acmeLimits = {
  /** Let's Encrypt allows 300 in all. First orders, retries and renewals get this many each, so none starves another. */
  ordersOfKind: { max: 20, windowMs: 3 * hourMs },
  /** New certificates below one registered domain. Let's Encrypt allows 50. */
  certificatesOfDomain: { max: 20, windowMs: 7 * dayMs },
  /** New certificates of all domains. It bounds the records of orders. */
  newCertificates: { max: 200, windowMs: 7 * dayMs },
  /** Certificates for the same set of names. Let's Encrypt allows 5. */
  duplicates: { max: 3, windowMs: 7 * dayMs },
  /** Failed orders for one host, as at Let's Encrypt. Shoal's own retries leave most of them to the owner. */
  failuresOfName: { max: 5, windowMs: hourMs },
  unpromptedFailuresShare: 2 / 5,
  /** The most that `--acme-limit` can allow. It bounds the records of orders. */
  raisedMax: 2_000,
  /** A host of the current certificate is left out of the next once it has failed this often. */
  failuresToLeaveOut: 2,
  /** An authority gives two requests for the same names one order, and only one of them can have the certificate. */
  openDuplicates: { max: 1, windowMs: 10 * minuteMs },
  /** The pause after a failed order. Let's Encrypt suspends a name that fails more than once a day for long. */
  backoffMsMin: 15 * minuteMs,
  backoffMsMax: dayMs,
  /** A member that dies while it answers a challenge fails the order, so a first such failure gets only this pause. */
  quickRetryMs: 15_000,
  /** The longest pause that an authority can ask for. */
  retryAfterMsMax: 7 * dayMs,
  /** A change in DNS ends that pause only up to this many failures, since some names change their address all day. */
  earlyRetriesMax: 10,
  /** An order that is still open by then is given up. */
  orderMsMax: dayMs,
  /** Names in one certificate. Let's Encrypt allows 100. */
  certificateNamesMax: 50,
  /** Names in all certificates, which keeps Traefik's routes within one ConfigMap. */
  namesMax: 1_000,
  /** Users' own certificates that `shoal status` reads. Each takes a millisecond, once. */
  listedMax: 200,
  /** Certificates that it reads of each chain. */
  chainReadMax: 5,
  /** The pause between two requests for a certificate's renewal information, and its age at the first. */
  renewalInfoMs: 6 * hourMs,
  renewalInfoAgeMsMin: hourMs,
  /** Of each limit that the cluster shares: what one confined namespace may use, and what all of them together may. */
  confinedShare: 1 / 2,
  allConfinedShare: 3 / 4,
  /** Less than that, because a production project is confined too once its CI has a grant. */
  allPreviewsShare: 1 / 2,
  /** The share of its lifetime that a certificate has left when it is renewed, and when it becomes a problem anyway. */
  renewalShare: 1 / 3,
  warningShare: 1 / 6,
  /** The pause between looks at an order, and after a failed check or call. */
  pollMsMin: 1_000,
  pollMsMax: minuteMs,
  /** A failed check or call is reported once it has failed this often in a row, which takes half a minute. */
  quietTriesMax: 5,
  /** A step that the authority answers with "not found" is repeated this often, which takes a minute or more. */
  notFoundRetriesMax: 6,
  /** Timers don't follow the wall clock, so dates are looked at this often. */
  lookMs: 10 * minuteMs,
  callsInFlightMax: 4,
  /** A call makes several requests. */
  callMs: 90_000,
  requestMs: 15_000,
  /** For a DNS query, or a request to one of the cluster's proxies. */
  checkMs: 3_000,
  /** Proxies that are asked for the challenge before an order. */
  checkedProxiesMax: 16,
  /** Pages of an account's list of orders, and orders at its end, that are searched for one whose URL was lost. */
  searchedOrdersMax: 30,
  /** Bytes of an authority's answer, and characters of its error that are kept. */
  answerBytesMax: 64 * 1024,
  detailCharsMax: 400,
} as const;
