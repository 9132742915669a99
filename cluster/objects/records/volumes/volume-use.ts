// How full a local or replicated volume is. Its node measures that, and keeps a rough figure on the PersistentVolume.

import { volumeLimits } from '../../../limits/volumes.ts';
import type { PersistentVolume } from '../../kinds/storage.ts';
import { mebibytes } from '../../values/amounts.ts';

/** `USED AVAILABLE` in bytes, and for a replicated volume the same in inodes. */
export const useAnnotation = 'shoal.dev/use';

/** Replaces the figures of a local volume whose directory is gone. */
export const missingUse = 'missing';

export const isDataMissing = ({ metadata }: PersistentVolume): boolean =>
  metadata.annotations?.[useAnnotation] === missingUse;

/** A local volume shares its disk's inodes, and what is available of it is what its size leaves. */
export interface VolumeUse {
  readonly usedBytes: number;
  readonly availableBytes: number;
  readonly inodesUsed?: number;
  readonly inodesFree?: number;
}

export const useText = ({ usedBytes, availableBytes, inodesUsed, inodesFree }: VolumeUse): string =>
  [usedBytes, availableBytes, ...(inodesUsed === undefined ? [] : [inodesUsed, inodesFree])].join(' ');

/** How full the volume was at its last measurement. Null if the volume hasn't been measured. */
export function recordedUse({ metadata }: PersistentVolume): VolumeUse | null {
  const text = metadata.annotations?.[useAnnotation] ?? '';
  if (!/^\d{1,16} \d{1,16}( \d{1,16} \d{1,16})?$/.test(text)) return null;
  const [usedBytes = 0, availableBytes = 0, inodesUsed, inodesFree = 0] = text.split(' ').map(Number);
  return { usedBytes, availableBytes, ...(inodesUsed !== undefined && { inodesUsed, inodesFree }) };
}

/** Rounded up, as by `df`. */
const percentOf = (used = 0, free = 0): number => (used === 0 ? 0 : Math.ceil((100 * used) / (used + free)));
export const usedPercent = ({ usedBytes, availableBytes }: VolumeUse): number => percentOf(usedBytes, availableBytes);

/** Says how full the volume is, if it is nearly out of space or of inodes. */
export function fullnessOf(use: VolumeUse): string | null {
  const inodesPercent = percentOf(use.inodesUsed, use.inodesFree);
  if (usedPercent(use) > volumeLimits.fullPercent)
    return `is ${usedPercent(use)}% full, with ${mebibytes(use.availableBytes, Math.floor)} left`;
  return inodesPercent > volumeLimits.fullPercent ? `has used ${inodesPercent}% of its inodes` : null;
}

/** Whether a new reading is worth a write to the log. */
export function hasDrifted(recorded: VolumeUse | null, use: VolumeUse): boolean {
  if (recorded === null || (fullnessOf(recorded) === null) !== (fullnessOf(use) === null)) return true;
  const differs = (before = 0, now = 0, step: number): boolean => Math.abs(now - before) > step;
  const { useDriftShare, useDriftBytesMin } = volumeLimits;
  const stepBytes = Math.max(useDriftBytesMin, useDriftShare * recorded.usedBytes);
  return (
    differs(recorded.usedBytes, use.usedBytes, stepBytes) ||
    differs(recorded.availableBytes, use.availableBytes, stepBytes) ||
    differs(percentOf(recorded.inodesUsed, recorded.inodesFree), percentOf(use.inodesUsed, use.inodesFree), 1)
  );
}
