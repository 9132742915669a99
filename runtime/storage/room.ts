// Keeps bulk writes from filling a node's disk: they leave more free than the amount below which pods are evicted.

import { mebibytes } from '../../cluster/objects/values/amounts.ts';
import type { Thresholds } from '../../cluster/ports/pressure.ts';
import { thresholdOf } from '../host/pressure.ts';
import { spaceAtSync } from '../host/reserve-size.ts';

export class NoRoom extends Error {}

/** The margin above the eviction threshold covers what is written between two readings. */
const thresholdFactor = 1.25;
/** Applications need some room also where evictions are turned off. */
const floorBytesMin = 16 * 2 ** 20;
const pollMs = 50;

export function freeBytes(path: string): number {
  const { bavail, bsize } = spaceAtSync(path);
  return bavail * bsize;
}

/** The bytes that must stay free on the disk of `path`. */
export function floorBytes(path: string, thresholds: Thresholds | undefined): number {
  const { blocks, bsize } = spaceAtSync(path);
  return floorOf(blocks * bsize, thresholds);
}

export const floorOf = (diskBytes: number, thresholds: Thresholds | undefined): number =>
  Math.max(floorBytesMin, thresholdFactor * thresholdOf(thresholds, 'nodefs.available', diskBytes));

/** How many more files the disk of `path` can take. Some file systems, such as Btrfs, have no limit. */
export function spareInodes(path: string, thresholds: Thresholds | undefined): number {
  const { files, ffree } = spaceAtSync(path);
  return files === 0 ? Infinity : ffree - thresholdFactor * thresholdOf(thresholds, 'nodefs.inodesFree', files);
}

export interface BulkWrite {
  /** Begins a message, such as "the restore". */
  readonly subject: string;
  readonly path: string;
  /** 0 if it isn't known. */
  readonly neededBytes: number;
  readonly floorBytes: number;
  readonly signal: AbortSignal;
}

/** Rejects with `NoRoom` if the write won't fit, or aborts it once the disk is down to its floor. */
export async function withRoom<T>(write: BulkWrite, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const { subject, path, neededBytes, floorBytes: floor } = write;
  const kept = `${mebibytes(floor)} must stay free for the running applications`;
  const free = freeBytes(path);
  if (free - neededBytes < floor) {
    const need = neededBytes > 0 ? `needs ${mebibytes(neededBytes)}` : 'needs room';
    throw new NoRoom(`${subject} ${need}, but the disk has ${mebibytes(free)} free, and ${kept}`);
  }
  const full = new AbortController();
  function check(): void {
    if (isBelow(path, floor))
      full.abort(new NoRoom(`${subject} was stopped, because the disk was filling up and ${kept}`));
  }
  const timer = setInterval(check, pollMs);
  try {
    const result = await work(AbortSignal.any([write.signal, full.signal]));
    // It may have ended between two readings.
    check();
    full.signal.throwIfAborted();
    return result;
  } catch (error) {
    throw full.signal.aborted ? full.signal.reason : error;
  } finally {
    clearInterval(timer);
  }
}

function isBelow(path: string, floor: number): boolean {
  try {
    return freeBytes(path) < floor;
  } catch {
    // The path is gone, and the write will say so.
    return false;
  }
}
