// Tunes V8 for simulations.

import { setFlagsFromString } from 'node:v8';

/** V8 renames and drops its flags from version to version, and complains of those that it doesn't know. */
const hasTunedV8 = process.versions.node.startsWith('26.');

/**
 * A run spreads its time over thousands of functions, and by default V8 spends a sixth of an hour's run on optimizing
 * those that never repay it. This comes after the imports, because cached code is valid only under the same flags.
 */
export function optimizeLater(runsPrograms = false): void {
  if (hasTunedV8) {
    setFlagsFromString('--invocation-count-for-maglev=2000');
    setFlagsFromString('--invocation-count-for-turbofan=50000');
  }
  if (runsPrograms) for (const flag of flagsForPrograms) setFlagsFromString(flag);
}

/**
 * Comes after `optimizeLater`. Linux programs take tens of thousands of turns through the same few functions. Their files
 * are large buffers.
 */
export function tuneForImages(): void {
  if (!hasTunedV8) return;
  setFlagsFromString('--invocation-count-for-maglev=500');
  setFlagsFromString('--invocation-count-for-turbofan=10000');
  countBuffersWithHeap();
}

/** By default, V8 collects its whole heap after every 64 MB of new buffers. */
export function countBuffersWithHeap(): void {
  if (hasTunedV8) setFlagsFromString('--external-memory-accounted-in-global-limit');
}

/** Programs' threads are short-lived, so they start with room in their heaps, and optimize only what is really hot. */
const flagsForPrograms = [
  '--min-semi-space-size=8',
  '--initial-old-space-size=192',
  '--no-parallel-scavenge',
  '--invocation-count-for-maglev=4000',
];
