// The port `gpuUse`: how busy a node's cards are, and which containers hold their memory.

import type { GpuCard } from '../objects/records/nodes/gpus.ts';
import type { CardSample } from '../protocol/gpu-use.ts';

export interface GpuUsePort {
  /** Answers within `gpuUseLimits.waitMs`, even if the driver hangs. */
  measure(op: string, cards: readonly GpuCard[]): void;
}

export interface GpuSample {
  /** Those that could be measured. */
  readonly cards: readonly CardSample[];
  /** NVIDIA's compute processes. Absent if the driver didn't list them. */
  readonly processes?: readonly GpuProcess[] | undefined;
}

export interface GpuProcess {
  readonly card: string;
  /** The container ids in its cgroup's path. A process of the host has none. */
  readonly containers: readonly string[];
  readonly bytes?: number | undefined;
}
