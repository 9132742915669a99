// Limits of the network between peers.

export const networkLimits = {
  /** One framed message between peers. */
  messageBytesMax: 4 * 1024 * 1024,
  /** Bytes queued to one peer before messages to it are dropped; Raft and gossip repeat what matters. */
  sendQueueBytesMax: 16 * 1024 * 1024,
  dialTimeoutMs: 3_000,
  /** Above this many links, idle ones are closed. The hard limit is in `connections.ts`. */
  connectionsMax: 64,
  /** Up to this many members every peer is connected to every other; beyond it, to a ring with fingers. */
  fullMeshMembersMax: 20,
  /** Addresses of one member that are tried in one dial, each for `dialTimeoutMs`. */
  addressesDialledMax: 4,
  /** Two, when both dialled at once, and as many that are being replaced. */
  connectionsPerPeerMax: 4,
  /** A connection that is hung up has this long to send what it holds. */
  hangUpMs: 500,
  dialBackoffMsMin: 100,
  dialBackoffMsMax: 2_000,
  /** Of two peers that want each other, the one with the greater id gives the other this long to dial. */
  dialYieldMs: 150,
  /** A stream that has nothing to say says so this often … */
  keepaliveMs: 5_000,
  /** … and one that hears nothing for this long is dead: three keepalives. */
  streamSilenceMsMax: 16_000,
  /** How often links are looked after: keepalives, redials, strangers that stay too long. */
  linkTendMs: 1_000,
  /** Strangers connected at once; few machines join at the same time. */
  strangersMax: 16,
  /** A stranger says something on the join protocol within this long, or its connection is closed. */
  strangerSilenceMsMax: 3_000,
  /** … after that, within this long: the cluster may be electing a leader while it waits for an answer. */
  joinSilenceMsMax: 10_000,
  /** A stranger is a member by then or it is closed and may dial again. */
  joinDurationMsMax: 60_000,
  joinFrameBytesMax: 64 * 1024,
  /** A joiner is sent all members and their addresses. A thousand members take half of this. */
  doorFrameBytesMax: 2 * 1024 * 1024,
  joinQueueBytesMax: 2 * 1024 * 1024 + 64 * 1024,
  /** Bytes handed to a stream in one call; the rest waits in the queue, where it can be counted. */
  streamWriteBytesMax: 256 * 1024,

  /** Addresses in one Endpoints object, as in Kubernetes; further ones are in slices only. */
  addressesPerEndpointsMax: 1_000,
} as const;
