// The port for path probes: packets that take the same way to another node as the traffic of this node's pods.

export interface PathsPort {
  /** Probes the targets. From the first call on, the adapter also answers other nodes' probes. */
  probe(op: string, targets: readonly PathTarget[]): void;
  /** Probes the targets' trial addresses. The adapter answers such probes while its plan has a path on trial. */
  probeTrials?(op: string, targets: readonly PathTarget[]): void;
  /** For each group, tests whether any of its addresses accepts a TCP connection. */
  connect(op: string, groups: readonly ConnectGroup[]): void;
}

export interface PathTarget {
  readonly node: string;
  /** Where the node answers probes. */
  readonly ip: string;
  /** The node's pods share its network, so `ip` is the node's own address. */
  readonly onHost: boolean;
}

export interface ConnectGroup {
  /** Its probe address is tried as well. */
  readonly target: PathTarget;
  readonly pods: readonly { readonly ip: string; readonly port: number }[];
}

export type PathsReply =
  /** This node can't probe or answer, at least for now. */
  | { readonly type: 'closed' }
  /** `heard` counts the probes that have arrived since the previous round. */
  | { readonly type: 'probed'; readonly results: readonly ProbeOutcome[]; readonly heard: number }
  | { readonly type: 'connected'; readonly results: readonly ConnectOutcome[] };

export type ProbeOutcome =
  | { readonly passed: 'all' | 'none' }
  /** Packets of the pods' MTU are lost. `bytes` is the largest size that was seen to pass. */
  | { readonly passed: 'small'; readonly bytes: number };

/** From where a connection succeeded. `host` means that it failed from the pod network. */
export type ConnectOutcome = 'pod' | 'host' | 'none';
