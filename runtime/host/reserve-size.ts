// Counts the reserve for the neighbours as free space, so that it causes no disk pressure and no refused write.

import { statfsSync } from 'node:fs';
import type { StatsFs } from 'node:fs';
import { statfs } from 'node:fs/promises';
import type { Amounts } from '../../cluster/ports/disk-space.ts';

export interface HeldReserve extends Amounts {
  /** The file system's size in blocks, by which its figures are told from those of the node's other disks. */
  readonly diskBlocks: number;
}

let held: HeldReserve | undefined;

export const heldReserve = (): HeldReserve | undefined => held;

/** The peer calls it when its reserve changes, and a helper process when the peer tells it. */
export function noteReserve(reserve: HeldReserve | undefined): void {
  held = reserve;
}

export const spaceAt = async (path: string): Promise<StatsFs> => withReserve(await statfs(path));

export const spaceAtSync = (path: string): StatsFs => withReserve(statfsSync(path));

function withReserve(space: StatsFs): StatsFs {
  if (held === undefined || held.diskBlocks !== space.blocks) return space;
  space.bavail += Math.floor(held.bytes / space.bsize);
  space.ffree += held.inodes;
  return space;
}
