// Counts the reserve for the neighbours, and the data of deleted claims, as free space. Both give way when the disk
// fills, so they must cause no disk pressure and no refused write.

import { EventEmitter } from 'node:events';
import { statfsSync } from 'node:fs';
import type { StatsFs } from 'node:fs';
import { statfs } from 'node:fs/promises';
import { isDeepStrictEqual } from 'node:util';
import type { Amounts } from '../../cluster/ports/disk-space.ts';

export interface HeldReserve extends Amounts {
  /** The file system's size in blocks, by which its figures are told from those of the node's other disks. */
  readonly diskBlocks: number;
}

let held: HeldReserve | undefined;
let erasable: HeldReserve | undefined;

/** Emits `change` when more or less deleted data counts as free. */
export const erasableEvents: EventEmitter<{ change: [] }> = new EventEmitter<{ change: [] }>().setMaxListeners(0);

/** The reserve and the deleted data together, for a helper process. Both are on the disk of the claims. */
export function heldReserve(): HeldReserve | undefined {
  if (held === undefined || erasable === undefined) return held ?? erasable;
  return { ...erasable, bytes: held.bytes + erasable.bytes, inodes: held.inodes + erasable.inodes };
}

/** The peer calls it when its reserve changes, and a helper process when the peer tells it. */
export function noteReserve(reserve: HeldReserve | undefined): void {
  held = reserve;
}

/** What the deleted data on the disk of the claims takes. */
export const erasableAmounts = (): Amounts => erasable ?? { bytes: 0, inodes: 0 };

export function noteErasable(amounts: HeldReserve): void {
  const next = amounts.bytes + amounts.inodes > 0 ? amounts : undefined;
  if (isDeepStrictEqual(next, erasable)) return;
  erasable = next;
  erasableEvents.emit('change');
}

export const spaceAt = async (path: string): Promise<StatsFs> => withReserve(await statfs(path));

export const spaceAtSync = (path: string): StatsFs => withReserve(statfsSync(path));

function withReserve(space: StatsFs): StatsFs {
  const more = heldReserve();
  if (more === undefined || more.diskBlocks !== space.blocks) return space;
  space.bavail += Math.floor(more.bytes / space.bsize);
  space.ffree += more.inodes;
  return space;
}
