// Limits of cluster DNS.

export const dnsLimits = {
  /** Nameservers in a resolv.conf. The C library ignores any further ones. */
  nameserversMax: 3,
  /** Nodes behind the Service kube-dns. Few programs use it, and every node is told when they change. */
  serviceEndpointsMax: 3,
  /** Search domains in a resolv.conf, and their total characters. Both are Kubernetes' limits. */
  searchesMax: 32,
  searchCharactersMax: 2_048,
  /** Characters of a Linux host name. */
  hostnameLengthMax: 64,
  /** Seconds that clients may cache a cluster record. Short, so that they follow a failover. */
  ttlSeconds: 5,
  /** ExternalName Services followed for one query, so that a loop of them ends. */
  aliasesMax: 8,
  /** Records in one answer. A message of 64 KiB can't hold more. */
  recordsMax: 4_096,
  /** Bytes of a UDP response to a client that supports EDNS. This size avoids fragmentation. */
  udpBytesMax: 1_232,
  /** Queries waiting for the peer, and queries waiting for upstream servers. Clients share the latter fairly. */
  pendingMax: 1_024,
  /** Sockets open to upstream servers. Clients share them fairly, and can't use up the peer's file descriptors. */
  upstreamSocketsMax: 256,
  /** How long an upstream server has before the next is asked as well. Three can be tried within a client's 5 s. */
  upstreamTimeoutMs: 1_500,
  /** How long a late answer is still used. It ends just before the client's 5 s, so that the client hears SERVFAIL. */
  upstreamDeadlineMs: 4_800,
  /** Upstream servers that are remembered as slow. Old ones pile up only if the host's resolvers keep changing. */
  slowServersMax: 64,
  /** Pods that are remembered so that a refused lookup gets each only one event. */
  deniedPodsMax: 1_024,
  /** Seconds that a forwarded answer is cached, as in CoreDNS' usual configuration. */
  cacheSecondsMax: 30,
  /** Forwarded answers in the cache, and bytes of one with its query: 16 MiB at most. */
  cacheEntriesMax: 4_096,
  cacheEntryBytesMax: 4_096,
  /** TCP connections of clients, and how long one may be idle. */
  connectionsMax: 256,
  connectionIdleMs: 10_000,
  /** How long the host's resolv.conf and hosts file are used before they are read again. */
  hostFilesMs: 2_000,
  /** Delay between attempts to bind an address that is in use. */
  bindRetryMs: 1_000,
} as const;
