// Makes a full copy of a local volume as of one instant, within the room that the node's disk can spare.

import { mkdirSync, statfsSync } from 'node:fs';
import { dirname } from 'node:path';
import type { SnapshotRoom } from '../../../cluster/objects/records/backups/backup-margins.ts';
import type { Thresholds } from '../../../cluster/ports/pressure.ts';
import { freeBytes, NoRoom, spareInodes, withRoom } from '../room.ts';
import { copyScript } from './copy-scripts.ts';
import { SnapshotInterrupted } from './live-snapshot.ts';
import type { Meter } from './meter.ts';
import { startMirror, TreeChanged, emptyMirror } from './mirror.ts';
import type { Mirror } from './mirror.ts';
import { diskBytesOf, inodesOf, runChecked, script } from './programs.ts';

export interface LocalSnapshot {
  readonly from: string;
  readonly to: string;
  /** Measures the room, and copies what it can while the pods run. It may be called again, to catch up. */
  prepare(): Promise<SnapshotRoom>;
  hasRoom(): boolean;
  /** Completes the copy, if it has room. Returns what `paused` returns: how long the pause took. */
  take(paused: (work: (signal: AbortSignal) => Promise<unknown>) => Promise<number>): Promise<number>;
}

interface Options {
  readonly from: string;
  /** Its parent is for the snapshot alone, and also gets temporary files. */
  readonly to: string;
  /** What must stay free on the disk. */
  readonly floorBytes: number;
  readonly thresholds: Thresholds | undefined;
  readonly meter: Meter;
  readonly signal: AbortSignal;
}

/** A volume up to this size is copied whole about as quickly as a last pass would be. */
const smallBytesMax = 8 * 2 ** 20;

const fits = ({ neededBytes, spareBytes, lacksInodes }: SnapshotRoom): boolean =>
  lacksInodes !== true && neededBytes <= spareBytes;

export function createLocalSnapshot({ from, to, floorBytes, thresholds, meter, signal }: Options): LocalSnapshot {
  const write = { subject: 'the snapshot', path: to, neededBytes: 0, floorBytes };
  let mirror: Mirror | null = null;
  let room: SnapshotRoom = { neededBytes: 0, spareBytes: 0 };
  let hasRunOutOfRoom = false;
  mkdirSync(to);

  async function hasInodes(): Promise<boolean> {
    const spare = spareInodes(to, thresholds);
    const { files, ffree } = statfsSync(from);
    // Most disks could take all their files again, which saves counting.
    if (files > 0 && files - ffree <= spare) return true;
    return spare === Infinity || (await inodesOf(from, signal)) <= spare;
  }

  async function measure(): Promise<SnapshotRoom> {
    const neededBytes = await diskBytesOf(from, signal);
    const spareBytes = Math.max(0, Math.floor(freeBytes(to) - floorBytes));
    return (await hasInodes()) ? { neededBytes, spareBytes } : { neededBytes, spareBytes, lacksInodes: true };
  }

  async function makePasses(bounded: AbortSignal): Promise<void> {
    if (mirror === null) mirror = await startMirror({ from, to, verifies: false, meter }, bounded);
    else await mirror.catchUp(bounded);
  }

  async function prepare(): Promise<SnapshotRoom> {
    if (hasRunOutOfRoom) return room;
    if (mirror === null) room = await measure();
    if (!fits(room) || room.neededBytes <= smallBytesMax) return room;
    try {
      await withRoom({ ...write, signal }, makePasses);
    } catch (error) {
      if (!(error instanceof NoRoom)) throw error;
      // The room has gone since it was measured, as to a hook's dump or another snapshot. It seems to be back once
      // that snapshot has given up too, so what counts is how far the copy got.
      const copiedBytes = await diskBytesOf(dirname(to), signal);
      hasRunOutOfRoom = true;
      mirror = null;
      await emptyMirror(to, signal);
      room = await measure();
      if (fits(room)) room = { ...room, spareBytes: Math.min(copiedBytes, room.neededBytes) };
    }
    return room;
  }

  async function copyRest(bounded: AbortSignal): Promise<void> {
    if (mirror === null) {
      meter.begin('copying', room.neededBytes);
      await runChecked(script(copyScript, from, to, 'auto'), { signal: bounded });
      return;
    }
    await mirror.finish(bounded).catch((error: unknown) => {
      // A container that has just started is not paused. The next attempt will find it.
      throw error instanceof TreeChanged ? new SnapshotInterrupted(error.message) : error;
    });
  }

  return {
    from,
    to,
    prepare,
    hasRoom: () => !hasRunOutOfRoom && fits(room),
    async take(paused) {
      const pausedMs = await paused((limited) => withRoom({ ...write, signal: limited }, copyRest));
      await mirror?.seal(signal);
      return pausedMs;
    },
  };
}
