// The routes that serve memory estimates to users who may list the pods concerned.
//
//     GET /shoal/v1/memory                      → MemoryEstimates
//     GET /shoal/v1/memory/NAMESPACE            → NamespaceUse
//     GET /shoal/v1/memory/NAMESPACE/shortages  → {items: Dependency[]}: what would lack memory after a node's failure

import type { NodeEstimate, WorkloadEstimate } from '../objects/records/memory/memory-estimates.ts';
import type { GpuList } from './gpu-use.ts';

export const memoryPath = '/shoal/v1/memory';

export interface MemoryEstimates {
  readonly nodes: readonly NodeEstimate[];
  readonly workloads: readonly WorkloadEstimate[];
}

/**
 * A workload's memory figures, each for its largest replica and without page cache. A figure is null if it is unknown,
 * and the request is null if none is set.
 */
export interface MemorySummary {
  readonly useBytes: number | null;
  readonly peakBytes: number | null;
  /** A suggested memory request: the peak plus a margin, capped at the memory limit. */
  readonly suggestedBytes: number | null;
  readonly requestBytes: number | null;
}

export interface WorkloadUse extends MemorySummary {
  readonly kind: string;
  readonly name: string;
  /** The total CPU usage of the workload's pods. */
  readonly cpuMilli: number | null;
  /** The GPU memory that its pods hold together, or null if that is unknown. Absent if they use no GPU. */
  readonly gpuBytes?: number | null;
}

export interface NamespaceUse {
  readonly items: readonly WorkloadUse[];
  /** The cards of the nodes on which the namespace's pods use GPUs. Absent if they use none. */
  readonly gpus?: GpuList;
}

export interface MemoryRoute {
  /** Empty for the whole cluster. */
  readonly namespace: string;
  readonly wantsShortages: boolean;
}
