// Decides the size of the reserve that is released to the neighbours when one program takes the rest of a disk.

import { sharingLimits } from '../../../cluster/limits/sharing.ts';
import type { DiskSpace, SpaceUnit } from '../../../cluster/ports/disk-space.ts';

/**
 * How much of the reserve a full disk may get. After each `part` there is a pause of `nothing`, in which a writer that
 * took that part can be found and stopped. Once it has been, the neighbours get `all`.
 */
export type Release = 'nothing' | 'part' | 'all';

export function wantedReserve(unit: SpaceUnit, space: DiskSpace, release: Release): number {
  const free = space.free[unit];
  const held = space.reserve[unit];
  const threshold = space.threshold[unit];
  const { reserveShare, reserveMax, reserveParts } = sharingLimits;
  // Bulk writes leave the eviction threshold free, so they never need the room that a smaller reserve takes.
  const size = Math.min(space.capacity[unit] * reserveShare, reserveMax[unit], threshold / 4);
  const part = Math.floor(size / reserveParts);
  const whole = part * reserveParts;
  if (free + held - whole > threshold / 2) return whole;
  if (release === 'all' && free < whole) return 0;
  return free < part / 2 && release === 'part' ? Math.max(0, held - part) : held;
}
