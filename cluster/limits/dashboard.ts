// Limits of the dashboard.

export const dashboardLimits = {
  /** Entries in a peer's timeline: enough for 100 nodes to fail and return. */
  timelineEntriesMax: 500,
  /** The deployments and rollbacks that it shows besides. */
  releaseEntriesMax: 100,
  /** Objects of each kind in one overview. It is built in one turn of the event loop, and is about 1 MB at this size. */
  objectsMax: 5_000,
  /** The newest events of one object, and the characters of each message: more than anyone reads on a page. */
  eventsMax: 100,
  eventCharsMax: 2_000,
  /** The cause of a pod's or workload's trouble: enough for a registry's error. The full text is on its page. */
  causeCharsMax: 600,
  /** The further pods that a problem names. Those of a larger workload would swell the status. */
  otherCulpritsMax: 200,
  /** How often a node is asked for its use while a page shows it, how long the answer is kept, and how many are asked at once. */
  usageRefreshMs: 10_000,
  usageKeptMs: 120_000,
  usageQueriesMax: 16,
  /** API servers to fail over to: all voters and as many learners. */
  serversMax: 10,

  /** Actors in one report, and its size as JSON. The leader runs about 50 controllers. */
  actorsMax: 200,
  actorReportCharsMax: 512 * 1024,
  /** Selectors in one query for actors. Each holds at most a namespace and a name. */
  selectorsMax: 16,
  selectorCharsMax: 512,
  /** Queries that wait for other peers, and for how long. An open page has at most two. */
  actorQueriesMax: 256,
  actorQueryMs: 3_000,

  /** A sign-in link works once. It lasts long enough to read the README after `npm start`. */
  signInLinkMs: 60 * 60_000,
  /** Anyone on the machine can ask for a link to be printed, but not flood the terminal. */
  signInPrintEveryMs: 2_000,
  /** Signed-in browsers, and their connections, for one `shoal dashboard`. */
  sessionsMax: 32,
  connectionsMax: 256,
  /** A peer builds the overview from memory. If it takes longer than this, the next peer is tried. */
  failoverMs: 3_000,
  /** Other requests may have to wait for an election or for another node. */
  requestMs: 20_000,
  /** The JSON of one rehearsal, which the browser holds in memory. */
  rehearsalBytesMax: 64 * 1024 * 1024,

  /** The pause between two refreshes of a visible page. */
  refreshMs: 1_000,
  /** A page this old is marked as stale. One failover fits into it. */
  staleMs: 5_000,
  /** The tail of a log, which each refresh reads again. */
  logLinesMax: 500,
  logBytesMax: 1024 * 1024,
} as const;
