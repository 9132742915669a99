// Limits of the probes that nodes send each other over the pod network.

export const pathLimits = {
  roundMs: 1_000,
  /** Nodes that a round probes in turn. It also probes up to this many whose last probe failed. */
  nodesPerRound: 8,
  /** A packet without an answer is sent again after this, so that a single loss doesn't fail the probe. */
  resendMs: 250,
  /** A probe waits this long for any answer, and as long again for a large one if only a small one came. */
  answerTimeoutMs: 800,
  /** Failed probes in a row after which the path is tested with TCP connections. */
  missesToConfirm: 3,
  /** Failed probes in a row that count when the node has no pod to connect to. A restarted peer answers sooner. */
  missesUnconfirmed: 6,
  /** Failed probes in a row after which a path that carries everything else is reported as unprobed. */
  missesToReportDropped: 10,
  /** Rounds between avoiding a path and reporting it, in which the other end comes to the same verdict. */
  reportAfterRounds: 2,
  /** Rounds between connection tests of a path that has a verdict. Each test starts a process. */
  reconfirmRounds: 10,
  /** Successful probes in a row after which a broken path is used again. */
  passesToRecover: 2,
  /** Pods of one node that a connection test tries. */
  podsToTryMax: 3,
  /** Long enough for one retransmitted SYN. */
  connectTimeoutMs: 1_500,
  /** A call to the port is abandoned after this. It may have to start a process on a busy host. */
  callTimeoutMs: 15_000,
  /** Rounds without any incoming probe after which a node suspects that nobody reaches it. */
  unheardRounds: 4,
  /** Rounds for which a restarted peer keeps the failure that it reported before. Finding it again takes fewer. */
  warmUpRounds: 15,
  /** Rounds for which isolated nodes wait for each other's reports, to learn whether they are the majority. */
  isolatedRounds: 2,
  /** Nodes that a condition names for each kind of fault. */
  namesPerFaultMax: 3,
  /** A node that this many others have reported is left out of further reports, to spare the log. */
  reportsPerNodeMax: 3,
  /** How long the adapter waits before it checks or sets up its sockets again. */
  reopenMs: 5_000,
  /** That wait doubles with each failure, up to this. */
  reopenMsMax: 120_000,
  /** The peer closes each connection to its probe port at once, so few are ever open. */
  connectionsMax: 64,
} as const;
