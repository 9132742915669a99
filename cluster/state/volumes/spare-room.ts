// How much of a disk Shoal may reserve for a new replicated volume without being asked to.

import { replicatedLimits } from '../../limits/replicated-volumes.ts';

/**
 * Whether a disk keeps room for its neighbours once a copy has taken `addedBytes` more, and so has `sizeBytes`.
 * `freeBytes` is what the node offers to copies.
 */
export function hasSpareRoom(freeBytes: number, sizeBytes: number, addedBytes = sizeBytes): boolean {
  const { spareShare, spareBytesMax } = replicatedLimits;
  return freeBytes - addedBytes >= Math.min(spareBytesMax, sizeBytes * spareShare);
}
