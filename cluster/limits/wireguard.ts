// Limits of the encrypted pod network, and of the detours that pod traffic takes around a path that fails.

export const wireguardLimits = {
  /** Bytes that WireGuard adds to a packet: IPv4 (20), UDP (8), and its own header and tag (32). */
  overheadBytes: 60,
  /** A node behind NAT sends something this often. Routers forget a UDP flow after 30 s at the earliest. */
  keepaliveSeconds: 20,
  /** A session is renewed every 120 s while in use, so one that is older than this has ended. */
  sessionSecondsMax: 180,
  /** `wg` and `wireguard-go` answer in milliseconds. One that takes this long is stuck. */
  commandTimeoutMs: 10_000,
  /** Nodes that relay pod traffic. Each keeps a tunnel to every node that needs a relay. */
  relaysMax: 4,
  /** Detours that a Node lists by name. Beyond this, one entry stands for all nodes. */
  namedDetoursMax: 8,
  /** Characters of a problem in a Node's annotation. */
  problemLengthMax: 300,
  /** Rounds of probes that a direct route gets before it is given up. */
  directRounds: 3,
  /** The same for a tunnel. A handshake that came before the other end knew the key is repeated after 5 s. */
  tunnelRounds: 12,
  /** Rounds between probes of the paths that were given up. */
  trialRounds: 3,
  /** Such probes that must pass in a row before the path is used again. */
  trialPasses: 2,
  /** Rounds for which a detour stays at least. This doubles each time the path fails again, so that it can't flap. */
  holdRoundsMin: 10,
  holdRoundsMax: 3_600,
  /** Rounds for which a peer that has just started keeps its NAT address, while it connects to the other members. */
  natWarmUpRounds: 30,
} as const;
