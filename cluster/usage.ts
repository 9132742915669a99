// What a machine and the containers on it use: counters as a runtime reads them, and the figures of a node as
// peers tell them to each other.
//
// What always holds: figures are not part of the state: they are measured when somebody asks, go from peer to
// peer, and are forgotten. The log never carries one.

import type { NodeName } from './ids.ts';

/** Counters of one reading. CPU time since the start of what is counted, in microseconds. */
export interface UsageCounters {
  readonly cpuUs: number;
  /** The working set: what can't be had back at once when memory runs out. */
  readonly memoryBytes: number;
}

/** One reading of the whole machine, and of each container that runs. */
export interface RuntimeUsage {
  readonly machine: UsageCounters;
  /** By container id, in any order. */
  readonly containers: readonly (UsageCounters & {
    readonly id: string;
    readonly details?: UsageDetails;
    /** Memory without any page cache, where the runtime can tell. */
    readonly heldBytes?: number;
  })[];
  /** Running sandboxes that have a network of their own. Like `details`, only in a `detailed` reading. */
  readonly sandboxes?: readonly SandboxUsage[];
  /** Only in a `detailed` reading. */
  readonly host?: HostDetails;
}

export interface SandboxUsage {
  readonly id: string;
  readonly image?: string | undefined;
  readonly interfaces: readonly InterfaceCounters[];
}

export interface HostDetails extends UsageDetails {
  readonly bootedAtMs: number;
  /** Without the links of containers. The one with the default route comes first. */
  readonly interfaces: readonly InterfaceCounters[];
}

/** What a container's cgroup counts besides CPU time and the working set. A runtime leaves out what it can't read. */
export type UsageDetails = {
  readonly [Name in
    | 'cpuUserUs' | 'cpuSystemUs' | 'cpuPeriods' | 'cpuThrottledPeriods' | 'cpuThrottledUs'
    | 'memoryUsageBytes' | 'memoryRssBytes' | 'memoryCacheBytes' | 'pageFaults' | 'majorPageFaults' | 'threads'
    | 'memorySwapBytes' | 'memoryMappedBytes' | 'memoryPeakBytes' | 'memoryLimitHits' | 'oomKills' | 'threadsMax'
  ]?: number | undefined;
} & { readonly disks?: readonly DiskCounters[]; readonly cgroup?: string | undefined };

export interface DiskCounters {
  /** For example `/dev/sda`. */
  readonly device: string;
  readonly readBytes: number;
  readonly writtenBytes: number;
  readonly reads?: number | undefined;
  readonly writes?: number | undefined;
}

export type TrafficCounters = Readonly<Record<'bytes' | 'packets' | 'errors' | 'dropped', number>>;

export interface InterfaceCounters {
  readonly name: string;
  readonly receive: TrafficCounters;
  readonly transmit: TrafficCounters;
}

export interface Usage {
  /** Billionths of a core, on average over the window. */
  readonly cpuNano: number;
  readonly memoryBytes: number;
}

export interface PodUsage {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  /** Of its containers that run, by name. */
  readonly containers: readonly (Usage & { readonly name: string })[];
}

export interface NodeUsage {
  /** When its last reading was taken, by the wall clock of its peer, and over how long it is averaged. */
  readonly takenAtMs: number;
  readonly windowMs: number;
  readonly node: Usage;
  /** By namespace and name; none where nobody asked for them. */
  readonly pods: readonly PodUsage[];
  /** Absent before the feature `memory-figures`, and on hosts that don't report their available memory. */
  readonly memory?: NodeMemory;
}

/** A node's memory without page cache, as the node itself has followed it. */
export interface NodeMemory {
  readonly totalBytes: number;
  /** Pods are evicted when less than this is available. */
  readonly thresholdBytes: number;
  /** What the kernel, the peer, the engine and the host's other programs use. */
  readonly outsideBytes: number;
  /** Largest first. A pod that was killed or has ended stays, with 0 `bytes`, until it is deleted. */
  readonly pods: readonly PodMemory[];
}

export interface PodMemory {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly bytes: number;
  /** The most that it held during its start-up or in the last day, since the peer started. */
  readonly peakBytes: number;
  readonly isGrowing: boolean;
}

/** Of which nodes somebody wants to know, and whether of their pods, too. */
export interface UsageWanted {
  readonly nodes: readonly NodeName[];
  readonly pods: boolean;
  /** Only `memory` is wanted, which costs a node no call of its engine. Needs the feature `memory-estimates`. */
  readonly onlyMemory?: boolean;
}

/** By node; a node is missing whose peer has not answered in time, or could not measure. */
export type UsageFound = ReadonlyMap<string, NodeUsage>;
