// The bounds of calls to webhooks and aggregated APIs, part of `limits`.
// What always holds: another server, slow or broken as it may be, costs a peer no more than these say.

export const calloutLimits = {
  /** Endpoints that one call may try, calls of one peer under way, and those that wait: more fail. */
  calloutAddressesMax: 3, calloutsInFlightMax: 256, calloutsWaitingMax: 4_096,
  /** Times that a request is evaluated anew with more answers, and how long it may wait, as in Kubernetes. */
  calloutRoundsMax: 64, calloutRequestMsMax: 60_000, webhookTimeoutMs: 10_000, conversionTimeoutMs: 30_000,
  /** Characters of a conversion's objects in one review; times it is tried; changes that wait for one. */
  conversionReviewCharsMax: 1024 * 1024, conversionRoundsMax: 8, convertedChangesMax: 10_000,
  /** An answer (an object and its patch in base64 twice over), and what is told of a server's failure. */
  calloutAnswerBytesMax: 6 * 1024 * 1024, calloutMessageCharsMax: 2_048,
  /** Connections that are kept open to one server, for the next call, and for how long. */
  calloutConnectionsKeptMax: 16, calloutConnectionKeptMs: 30_000,
  /** What aggregated APIs say of themselves counts for so long, and of so many answers. */
  calloutAnswerKeptMs: 10_000, calloutAnswersKeptMax: 256,
  /** They answer within this long what every client asks first; looked at again, sooner where they fail. */
  aggregatedCheckMs: 5_000, aggregatedRecheckMsMin: 1_000, aggregatedRecheckMsMax: 10_000,
  /** Requests passed on by one peer at once; bytes under way of each answer; how long a watch may begin. */
  proxiedMax: 2_048, proxiedWindowBytes: 256 * 1024, proxiedWatchMsMax: 3_600_000,
} as const;
