// Limits of floating addresses: the cluster's virtual IP and the addresses of load balancers.

export const floatingIpLimits = {
  /** Addresses in the load balancer range. The leader may walk all of them to find a free one. */
  rangeSizeMax: 1_024,
  /** Nodes that stand by for one address. It outlasts the loss of all five voters, and keeps the record small. */
  holdersMax: 8,
  /** Nodes that are compared as a load balancer's holders, beside those that it has. */
  comparedNodesMax: 32,
  /** The kernel drops an address this long after its last renewal. A busy peer may miss two renewals. */
  lifetimeSeconds: 6,
  renewMs: 2_000,
  /** How long a load balancer's address outlives a peer that stops with no successor: enough for an upgrade. */
  restartLifetimeSeconds: 60,
  /** How long addresses outlive an agent that ends without handing them over. One that has failed is back by then. */
  failureLifetimeSeconds: 2,
  /** When announcements follow a change. The last comes after the address has expired on a dead holder. */
  announceAfterMs: [0, 500, 1_500, 3_500, 7_000],
  /** How often a ready holder announces again. A cut-off node may have drawn clients away, and then died unseen. */
  refreshMs: 30_000,
  /** A node goes on answering this long after it has yielded to a node that may not know yet: one heartbeat, plus a probe. */
  overlapMs: 3_000,
  /** How long a new holder passes older connections on to the previous one, if that stays alive. */
  passOnMs: 3_600_000,
  /** A stopping peer goes on answering this long after it has told its successors. */
  handOverMs: 1_000,
  /** How often a node checks that it can still hold addresses. */
  inspectMs: 5_000,
  /** A failure to add an address keeps the node from holding any for this long, and internal errors from holding that one. */
  failureMemoryMs: 30_000,
  /** ARP requests, a second apart, that must go unanswered for an address to count as free. */
  probeCount: 2,
  /** Addresses that one node checks at once, and announces at once. Each takes a process. */
  probesInFlightMax: 8,
  announcementsInFlightMax: 32,
  /** Time for a call of ip or arping. */
  commandTimeoutMs: 10_000,
  /** How long an address that another host uses is left alone before it is checked again. */
  recheckMs: 20_000,
  /** Nodes whose reasons one message lists. */
  namedNodesMax: 3,
} as const;

export const clearedStatusLimits = {
  /** The first wait after another controller has cleared a load balancer's status twice. It doubles each time. */
  backoffMsMin: 30_000,
  backoffMsMax: 600_000,
  /** A status that has lasted this long is no longer contested. */
  forgetMs: 60_000,
} as const;
