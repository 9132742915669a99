// Where a session keeps its snapshot: beside the volumes, where there is most room and a copy may be a reflink.

import { statfsSync } from 'node:fs';
import { join } from 'node:path';

export const scratchOf = (dir: string): string => join(dir, 'volumes', 'shoal-snapshot');

/** A snapshot leaves this share of the disk free, which keeps the node above its eviction threshold. */
const freeShareMin = 0.1;

/** The bytes that a snapshot must leave free, as of now. */
export function reserveBytes(path: string): number {
  const { bavail, bsize, blocks } = statfsSync(path);
  return Math.min(blocks * freeShareMin, bavail / 2) * bsize;
}

export function freeBytes(path: string): number {
  const { bavail, bsize } = statfsSync(path);
  return bavail * bsize;
}
