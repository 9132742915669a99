// How much of a disk Shoal may reserve for a new replicated volume without being asked to.

import { replicatedLimits } from '../../limits/replicated-volumes.ts';

/**
 * Whether a disk keeps room for its neighbours once a copy has taken `sizeBytes`.
 * `freeBytes` is what the node offers to copies.
 */
export function hasSpareRoom(freeBytes: number, sizeBytes: number): boolean {
  const { spareShare, spareBytesMax } = replicatedLimits;
  return freeBytes - sizeBytes >= Math.min(spareBytesMax, sizeBytes * spareShare);
}
