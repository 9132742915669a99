// The DNS port: the server that this node's pods query.

/** What a node contributes to its pods' resolv.conf and hosts files. */
export interface NodeDns {
  /** Addresses of cluster DNS, this node's own first. Empty if this node serves none. */
  readonly servers: readonly string[];
  /** The text of the host's /etc/resolv.conf. */
  readonly resolvConf: string;
  /** The text of the host's /etc/hosts. */
  readonly hosts: string;
}
