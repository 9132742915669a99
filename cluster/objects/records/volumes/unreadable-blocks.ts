// What a replicated volume's record says about the blocks that its disks can't read.

import { inSyncSet } from './replicated-volume.ts';
import type { Copy, VolumeRecord } from './replicated-volume.ts';

export const unreadableOn = (copy: Copy | undefined): readonly number[] => copy?.unreadable ?? [];

/** Whether a read of this copy may hang on a bad sector. */
export const hasBadSectors = (copy: Copy): boolean =>
  unreadableOn(copy).length > 0 || copy.report?.hasReadError === true;

/** The blocks that no in-sync copy can give. Copies may fail in different parts of a block, which only a vote shows. */
export function lostBlocks(record: VolumeRecord): readonly number[] {
  const [first, ...others] = inSyncSet(record).filter(({ report }) => report?.problem?.missing !== true);
  const isLost = (block: number): boolean =>
    others.every((copy) => unreadableOn(copy).includes(block)) &&
    (others.length === 0 || record.unrepaired?.blocks.includes(block) === true);
  return unreadableOn(first).filter(isLost);
}

/** Whether a read is waiting for a block that no in-sync copy can give. */
export const awaitsLostBlock = (record: VolumeRecord): boolean =>
  lostBlocks(record).length > 0 && record.copies.some(({ report }) => report?.hasReadError);

/** The lost blocks, unless a copy that is catching up may yet turn out to hold them. */
export function blocksToGiveUp(record: VolumeRecord): readonly number[] {
  const mayHoldThem = ({ inSync, role }: Copy): boolean => !inSync && role !== 'idle';
  return record.copies.some(mayHoldThem) ? [] : lostBlocks(record);
}

export const unionOf = (...lists: readonly (readonly number[])[]): number[] =>
  [...new Set(lists.flat())].sort((a, b) => a - b);
