// The DNS port: the server that this node's pods query. The adapter owns the sockets, the wire format and
// forwarding. It delivers each question as a `DnsEvent`, and the peer answers while it handles that event.

export interface DnsPort {
  /** Starts serving UDP and TCP, as soon as there is an address to bind. */
  open(): void;
  close(): void;
  /** Where this node's pods reach the server. Null if they can't. */
  address(): string | null;
  answer(id: number, answer: DnsAnswer): void;
  hostFiles(): HostFiles;
  /** Why the open server doesn't get queries, or null. Upstream servers don't count. */
  problem?(): string | null;
}

export interface DnsEvent {
  readonly id: number;
  readonly question: DnsQuestion;
  /** The address that asked. */
  readonly client?: string;
}

export interface DnsQuestion {
  /** In lower case, without the final dot. */
  readonly name: string;
  /** `A`, `SRV`, `PTR` and so on. */
  readonly type: string;
}

export interface DnsAnswer {
  readonly code: 'NOERROR' | 'NXDOMAIN' | 'SERVFAIL' | 'REFUSED';
  readonly records: readonly DnsRecord[];
  /** Addresses of the targets of SRV records. */
  readonly additional?: readonly DnsRecord[];
  /** A name outside the cluster. The host's resolvers supply the code and the rest of the records. */
  readonly forward?: string;
}

export type DnsRecord =
  | { readonly name: string; readonly type: 'A' | 'AAAA' | 'CNAME' | 'PTR' | 'TXT'; readonly data: string }
  | { readonly name: string; readonly type: 'SRV'; readonly data: ServiceLocation };

export interface ServiceLocation {
  readonly target: string;
  readonly port: number;
  readonly weight: number;
}

export interface HostFiles {
  /** The text of the host's /etc/resolv.conf. */
  readonly resolvConf: string;
  /** The text of the host's /etc/hosts. */
  readonly hosts: string;
}

/** What a node contributes to its pods' resolv.conf and hosts files. */
export interface NodeDns extends HostFiles {
  /** Addresses of cluster DNS, this node's own first. Empty if this node serves none. */
  readonly servers: readonly string[];
}
