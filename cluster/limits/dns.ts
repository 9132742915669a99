// Limits of cluster DNS.

export const dnsLimits = {
  /** Nameservers in a resolv.conf. The C library ignores any further ones. */
  nameserversMax: 3,
  /** Search domains in a resolv.conf, and their total characters. Both are Kubernetes' limits. */
  searchesMax: 32,
  searchCharactersMax: 2_048,
  /** Characters of a Linux host name. */
  hostnameLengthMax: 64,
  /** Seconds that clients may cache a cluster record. Short, so that they follow a failover. */
  ttlSeconds: 5,
  /** ExternalName Services followed for one query, so that a loop of them ends. */
  aliasesMax: 8,
} as const;
