// Sizes the reserve: the last room of a disk, which a writer must leave to its neighbours. The node holds it in files
// while there is room, so that a program can't take it in one step.

import { sharingLimits } from '../../../cluster/limits/sharing.ts';
import type { DiskSpace, SpaceUnit } from '../../../cluster/ports/disk-space.ts';

export function reserveSize(unit: SpaceUnit, { capacity, threshold }: DiskSpace): number {
  const { reserveShare, reserveMax } = sharingLimits;
  // A share of a small disk's inodes would be gone before a walk has found the writer.
  if (unit === 'inodes') return Math.min(reserveMax.inodes, threshold.inodes);
  // Bulk writes leave the eviction threshold free, so they never need the room that a smaller reserve takes.
  return Math.min(capacity.bytes * reserveShare, reserveMax.bytes, threshold.bytes / 4);
}

/** What would be free if the node held nothing. */
export const roomOn = (unit: SpaceUnit, { free, reserve }: DiskSpace): number => free[unit] + reserve[unit];

/**
 * What becomes of the last part of the held reserve. It is kept while a writer that runs might have to be stopped, and
 * taken back when a stopped one restarts.
 */
export type LastPart = 'keep' | 'release' | 'take-back';

/** How much the node should hold. It gives way as the disk fills, so that it makes no write fail. */
export function wantedReserve(unit: SpaceUnit, space: DiskSpace, lastPart: LastPart): number {
  const room = roomOn(unit, space);
  const whole = Math.floor(Math.min(reserveSize(unit, space), sharingLimits.reserveHeldMax[unit]));
  if (room - whole > space.threshold[unit] / 2) return whole;
  const last = Math.floor(whole * sharingLimits.reserveLastShare);
  const wanted = Math.min(space.reserve[unit], Math.max(lastPart === 'release' ? 0 : last, room - whole));
  return lastPart === 'take-back' ? Math.max(wanted, Math.min(last, Math.floor(room / 2))) : wanted;
}

export const isFull = (unit: SpaceUnit, { free }: DiskSpace): boolean => free[unit] < sharingLimits.growthMin[unit] / 4;
