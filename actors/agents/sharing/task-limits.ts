// Computes how many processes and threads a namespace may have: all that the machine has left, except for a reserve.

import type { CgroupReading, TaskCount } from '../../../cluster/ports/namespace-cgroups.ts';

/**
 * The group's next limit, or null for none. The reserve is twice the eviction threshold, so a leak ends before any
 * neighbour is evicted. Once a leak is down to the reserve, the others may still use half of that.
 */
export function taskLimit({ current, limit }: TaskCount, pids: NonNullable<CgroupReading['pids']>): number | null {
  const { available, threshold } = pids;
  if (threshold === 0) return null;
  const reserve = 2 * threshold;
  // In a shortage the limit never rises, or a leak would take half of the rest at each reading.
  const inShortage = Math.min(limit ?? Infinity, current + Math.floor(available / 2));
  const wanted = Math.max(current + available - reserve, inShortage, Math.ceil(threshold / 2));
  // The count of the machine's tasks changes all the time, and each new limit may cost a call to systemd.
  return limit !== null && Math.abs(wanted - limit) < reserve / 8 ? limit : wanted;
}
