// Limits of the pod network and of Services.

export const podNetworkLimits = {
  /** A /24 holds 252 pods, over twice a node's 110, so a freed address is not reused soon. */
  nodeSubnetPrefix: 24,
  /** Ranges in `clusterCIDR`. Even if each is a /16, they hold 8,192 nodes. */
  podRangesMax: 32,
  /** Nodes that get a subnet in one command. A conflict on any of them repeats the whole command. */
  subnetsPerCommandMax: 32,
  /** LANs that a node publishes, and exceptions from them. Nodes on a further LAN are reached through the tunnel. */
  lansMax: 16,
  /** The range of the pods' MTU in bytes: from what every IPv4 host accepts to a jumbo frame. */
  mtuMin: 576,
  mtuMax: 9_000,
  /** Node addresses in a LoadBalancer's status. Every node has a rule for each of them. */
  ingressAddressesMax: 32,
  /** Health check ports lie just below the node port range, so that they never collide with a node port. */
  healthCheckPortMin: 29_000,
  healthCheckPortMax: 29_999,
  /** Connections to one health check port. Load balancers use a few. */
  healthCheckConnectionsMax: 256,
  /** A health check connection that is silent for this long is closed. */
  healthCheckIdleMs: 10_000,
  /** Clients that the relay remembers for session affinity, per port. The kernel keeps as many per endpoint. */
  affinityClientsMax: 65_535,
  /**
   * A Service port with up to this many endpoints gets a rule for each; with more it gets a map. Every map makes all
   * nft commands slower, while a rule only costs a new connection one more comparison.
   */
  endpointRulesMax: 16,
  /** Labels per namespace by which pods are indexed for selectors. A selector of other labels reads all pods that have them. */
  indexedLabelsMax: 16,
  /** Nodes behind the Service `kubernetes`. Every node has a rule for each, and hears of each change. */
  apiEndpointsMax: 16,
  /** How often the kernel's rules are checked. This bounds the outage after a firewall reload. */
  repairIntervalMs: 2_000,
  /** How often links and iptables rules are checked as well, which takes several commands. */
  fullRepairIntervalMs: 10_000,
  /** With more nodes than this, both intervals grow in proportion, so that checking routes costs the same per second. */
  nodesPerCheck: 1_000,
  /** A port stays its host program's for this long after it was closed, which covers a restart. */
  listenerLingerMs: 6_000,
  /** Listening ports in a Node's annotation, about 5 KB. The node itself protects any further ones. */
  reportedPortsMax: 512,
  /** Ports from here on are reported only if a Service wants them, since clients and test servers churn through them. */
  ephemeralPortMin: 32_768,
  /** How often the annotation is compared with the ports. */
  portReportIntervalMs: 1_000,
  /** Entries of the kernel's connection table, about 300 bytes each while in use. These are kube-proxy's figures. */
  conntrackEntriesMin: 131_072,
  conntrackEntriesPerCore: 32_768,
  /** How long that table keeps a silent TCP connection that one side has closed, as with kube-proxy. */
  conntrackCloseWaitSeconds: 3_600,
  /** How long a new sandbox waits for its node's subnet before the kubelet is told to retry. */
  subnetWaitMs: 10_000,
  /** nft, ip, iptables and conntrack are killed after this. Loading thousands of Services takes seconds. */
  commandTimeoutMs: 60_000,
  /** Enough for a listing of a full default conntrack table. */
  commandOutputBytesMax: 64 * 1024 * 1024,
  /**
   * How long a node refuses new connections to the former address of a pod whose node is unreachable or deleted. It
   * outlasts clients' DNS caches.
   */
  refuseLostMs: 60_000,
  /**
   * The most nodes whose lost pod addresses are refused at once. For further nodes, existing connections are closed,
   * but new ones aren't refused.
   */
  refusedSubnetsMax: 64,
  /**
   * The pause between searches for connections to lost pod addresses, so that a burst of pod deletions causes only a
   * few searches.
   */
  sweepPauseMs: 500,
  /** The most attempts at one search for connections to lost addresses. */
  sweepAttemptsMax: 3,
  /** The most addresses in a conntrack filter. With more addresses, the peer reads the whole table. */
  flowFiltersMax: 1_024,
  /** The most sockets that one `ss` command closes. The kernel accepts a filter of up to 64 KiB. */
  socketsPerCommandMax: 256,
  /**
   * The most sockets of one pod that can wait to be closed. They wait while the container engine doesn't yet list the
   * pod's sandbox.
   */
  postponedSocketsMax: 4_096,
  /**
   * The shortest prefix of a route that counts as one of the host's networks. Wider routes, such as those that VPNs
   * add, act as default routes.
   */
  networkPrefixMin: 8,
  /** Distinct warnings that are remembered so that each is logged once. */
  warningsMax: 4_096,
} as const;
