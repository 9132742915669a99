// Limits of the relays that carry connections between members that can't reach each other.
//
// A circuit has no limit on its duration or its bytes. It joins two members, and carries their log and `exec` sessions
// for as long as they run. The windows of the two ends' streams bound what a relay holds for it.

export const relayLimits = {
  /** A member that can't be dialled for this long is tried through relays. A restart or an election is over sooner. */
  afterMs: 2_000,
  /** Relays that one attempt asks. The next attempt goes on with the following ones. */
  triedPerDial: 2,
  /** For a circuit and the handshake over it, which take about ten round trips. */
  dialTimeoutMs: 10_000,
  /** Circuits that one connection to a relay carries in each direction: the mesh, the voters, and some on demand. */
  circuitsPerConnectionMax: 96,
  /** How often a relayed member is dialled directly again. The wait doubles after each failure. */
  directRetryMsMin: 5_000,
  directRetryMsMax: 120_000,
  /** The same for a voter, without back-off. There are at most five. */
  voterRetryMs: 1_000,
} as const;
