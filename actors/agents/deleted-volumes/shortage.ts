// Decides when a disk needs the room that deleted data takes.

import { deletedVolumeLimits } from '../../../cluster/limits/deleted-volumes.ts';
import { sharingLimits } from '../../../cluster/limits/sharing.ts';
import type { Amounts, SpaceUnit } from '../../../cluster/ports/disk-space.ts';
import type { Room } from '../../../cluster/ports/room.ts';

export const noAmounts: Amounts = { bytes: 0, inodes: 0 };
const units: readonly SpaceUnit[] = ['bytes', 'inodes'];

function thresholdIn({ threshold, capacity }: Room, unit: SpaceUnit): number {
  const { thresholdMin, thresholdShareMin } = deletedVolumeLimits;
  return Math.max(threshold[unit], Math.min(thresholdMin[unit], capacity[unit] * thresholdShareMin));
}

/** The unit of which too little is left once `more` is free too. Erasing takes time, so a falling disk is short sooner. */
export function shortUnit(room: Room, more: Amounts, fallPerMs: Amounts = noAmounts): SpaceUnit | undefined {
  const { thresholdsMin, thresholdsMax, horizonMs } = deletedVolumeLimits;
  return units.find((unit) => {
    const threshold = thresholdIn(room, unit);
    const early = Math.min(thresholdsMax * threshold, fallPerMs[unit] * horizonMs);
    return room.capacity[unit] > 0 && room.free[unit] + more[unit] < Math.max(thresholdsMin * threshold, early);
  });
}

/**
 * The unit that would run short during one of these erasures, unless it begins now. Many small files take long to
 * erase, and a writer may fill the disk faster than that empties it. Erasing can't be undone, so the writer is
 * expected to take at most twice as much again as it has.
 */
export function outrunUnit(
  { room, fallPerMs, fallen }: Reading,
  erasuresFor: (unit: SpaceUnit) => readonly Amounts[],
): SpaceUnit | undefined {
  const { thresholdsMin, filesErasedPerMs } = deletedVolumeLimits;
  return units
    .filter((unit) => room.capacity[unit] > 0 && fallPerMs[unit] > 0)
    .find((unit) =>
      erasuresFor(unit).some((erased) => {
        const written = Math.min((fallPerMs[unit] * erased.inodes) / filesErasedPerMs, 2 * fallen[unit]);
        return room.free[unit] + erased[unit] - written < thresholdsMin * thresholdIn(room, unit);
      }),
    );
}

export interface Reading {
  readonly atMs: number;
  readonly room: Room;
  /** Zero unless the disk has fallen twice in a row. A single step, such as a new copy, says nothing of the next. */
  readonly fallPerMs: Amounts;
  readonly lastStepPerMs: Amounts;
  /** What the disk has lost since it last held still or rose. */
  readonly fallen: Amounts;
}

export function nextReading(last: Reading | null, room: Room, atMs: number): Reading {
  if (last === null) return { atMs, room, fallPerMs: noAmounts, lastStepPerMs: noAmounts, fallen: noAmounts };
  const byUnit = (amountOf: (unit: SpaceUnit) => number): Amounts => ({
    bytes: amountOf('bytes'),
    inodes: amountOf('inodes'),
  });
  const step = byUnit((unit) => Math.max(0, last.room.free[unit] - room.free[unit]) / Math.max(1, atMs - last.atMs));
  return {
    atMs,
    room,
    lastStepPerMs: step,
    fallen: byUnit((unit) => (step[unit] > 0 ? last.fallen[unit] + last.room.free[unit] - room.free[unit] : 0)),
    fallPerMs: byUnit((unit) => Math.min(step[unit], last.lastStepPerMs[unit])),
  };
}

export interface Erasure {
  readonly atMs: number;
  readonly bytes: number;
  readonly freeBefore: number;
}

/**
 * Whether the next erasure should wait for the room of this one, which some file systems show late: Btrfs only at its
 * next commit. A disk that goes on filling, or is nearly out of bytes or inodes, can't wait.
 */
export function isRoomComing({ atMs, bytes, freeBefore }: Erasure, { room, atMs: nowMs }: Reading): boolean {
  if (room.capacity.inodes > 0 && room.free.inodes < thresholdIn(room, 'inodes')) return false;
  const gain = room.free.bytes - freeBefore;
  const threshold = thresholdIn(room, 'bytes');
  const canWait = room.free.bytes >= threshold && gain > -threshold / 4;
  return canWait && bytes > 0 && gain < bytes / 2 && nowMs - atMs < deletedVolumeLimits.lateRoomMsMax;
}

/** The time until the next reading: half of what the fastest writer would need to fill the disk. */
export function readingPauseMs({ free, capacity }: Room): number {
  const limited = units.filter((unit) => capacity[unit] > 0);
  const seconds = Math.min(...limited.map((unit) => free[unit] / sharingLimits.fastestPerSecond[unit]));
  const { readIntervalMsMin, readIntervalMsMax } = deletedVolumeLimits;
  return Math.min(readIntervalMsMax, Math.max(readIntervalMsMin, Math.floor(seconds * 500)));
}
