// Returns memory to the system once a peer has become idle. V8 collects garbage only when a program allocates, so
// an idle peer would keep the pages of its busiest moment.

import { availableParallelism, loadavg } from 'node:os';
import { getHeapStatistics } from 'node:v8';
import { memoryLimits } from '../../cluster/limits/memory.ts';
import { dropUnusedTexts } from '../../cluster/objects/values/encoded.ts';
import { readResidentBytes } from './descriptors.ts';
import { releaseStartupMemory } from './node-flags.ts';

export interface MemorySample {
  readonly residentBytes: number;
  readonly heapBytes: number;
  /** The share of the time since the last sample in which the event loop was busy. */
  readonly utilization: number;
  readonly loadPerCore: number;
}

/** Returns a function that stops it. */
export function releaseMemoryWhenIdle(): () => void {
  // Start-up counts as growth too.
  const isDue = createIdleDetector(0);
  let before = performance.eventLoopUtilization();
  const timer = setInterval(() => {
    const { utilization } = performance.eventLoopUtilization(before),
      heapBytes = getHeapStatistics().used_heap_size;
    const loadPerCore = (loadavg()[0] ?? 0) / availableParallelism();
    dropUnusedTexts(memoryLimits.unusedTextReviews);
    if (isDue({ residentBytes: readResidentBytes(), heapBytes, utilization, loadPerCore })) releaseStartupMemory();
    before = performance.eventLoopUtilization();
  }, memoryLimits.reviewMs).unref();
  return () => clearInterval(timer);
}

/** Asks for one collection after each period of growth, once the history of that period has expired. */
export function createIdleDetector(startBytes: number): (sample: MemorySample) => boolean {
  let settledBytes = startBytes,
    idleMs = 0,
    hasCollected = false;
  return ({ residentBytes, heapBytes, utilization, loadPerCore }) => {
    settledBytes = hasCollected ? residentBytes : Math.min(settledBytes, residentBytes);
    idleMs = utilization < memoryLimits.idleUtilizationMax ? idleMs + memoryLimits.reviewMs : 0;
    hasCollected =
      idleMs > memoryLimits.changesKeptMs &&
      residentBytes - settledBytes >= memoryLimits.growthBytesMin &&
      heapBytes <= memoryLimits.collectedHeapBytesMax &&
      loadPerCore <= memoryLimits.loadPerCoreMax;
    return hasCollected;
  };
}
