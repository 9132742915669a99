// Makes a full copy of a local volume as of one instant, within the room that the node's disk can spare.

import { mkdirSync, rmdirSync, statfsSync } from 'node:fs';
import { dirname } from 'node:path';
import type { SnapshotRoom } from '../../../cluster/objects/records/backups/backup-margins.ts';
import type { Thresholds } from '../../../cluster/ports/pressure.ts';
import { freeBytes, NoRoom, spareInodes, withRoom } from '../room.ts';
import { copyScript } from './copy-scripts.ts';
import { SnapshotInterrupted } from './live-snapshot.ts';
import type { Meter } from './meter.ts';
import { TreeChanged } from './mirror/still-tree.ts';
import { startMirror, emptyMirror } from './mirror.ts';
import type { Mirror } from './mirror.ts';
import { diskBytesOf, inodesOf, runChecked, script } from './programs.ts';

export interface LocalSnapshot {
  readonly from: string;
  readonly to: string;
  /** Measures the room, and copies what it can while the pods run. It may be called again, to catch up. */
  prepare(): Promise<SnapshotRoom>;
  hasRoom(): boolean;
  /**
   * Reads the rest, which fixes the instant. The pods must stand still. Whether or not it succeeds, `prepare` may begin
   * another try. After `NoRoom`, that gives the copy up.
   */
  fix(signal: AbortSignal): Promise<void>;
  /** Completes the copy after `fix`, while the pods run. */
  seal(): Promise<void>;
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
  /** Set by a `fix` that has left in `to` what no further pass can build on. */
  let leftover: 'copy' | 'no-room' | null = null;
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

  /** A hook's dump may have taken the room for the files that only the pause can copy, such as an open database. */
  async function measureAgain(): Promise<SnapshotRoom> {
    const neededBytes = await diskBytesOf(from, signal);
    const copiedBytes = await diskBytesOf(to, signal);
    return { neededBytes, spareBytes: Math.max(0, Math.floor(freeBytes(to) - floorBytes + copiedBytes)) };
  }

  async function dropCopy(): Promise<void> {
    mirror = null;
    leftover = null;
    await emptyMirror(to, signal);
    // The next copy's folders would inherit its setgid bit and its default ACL.
    rmdirSync(to);
    mkdirSync(to);
  }

  /**
   * The room has gone since it was measured, as to a hook's dump or another snapshot. It seems to be back once that
   * snapshot has given up too, so what counts is how far the copy got.
   */
  async function giveUp(): Promise<SnapshotRoom> {
    const copiedBytes = await diskBytesOf(dirname(to), signal);
    hasRunOutOfRoom = true;
    await dropCopy();
    room = await measure();
    if (fits(room)) room = { ...room, spareBytes: Math.min(copiedBytes, room.neededBytes) };
    return room;
  }

  async function makePasses(bounded: AbortSignal): Promise<void> {
    if (mirror === null) mirror = await startMirror({ from, to, verifies: false, meter }, bounded);
    else await mirror.catchUp(bounded);
  }

  async function prepare(): Promise<SnapshotRoom> {
    if (hasRunOutOfRoom) return room;
    if (leftover === 'no-room') return giveUp();
    if (leftover === 'copy') await dropCopy();
    room = mirror === null ? await measure() : await measureAgain();
    if (!fits(room)) return mirror === null ? room : giveUp();
    if (mirror === null && room.neededBytes <= smallBytesMax) return room;
    try {
      await withRoom({ ...write, signal }, makePasses);
    } catch (error) {
      if (!(error instanceof NoRoom)) throw error;
      return giveUp();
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
    async fix(limited) {
      leftover = mirror === null ? 'copy' : null;
      try {
        await withRoom({ ...write, signal: limited }, copyRest);
      } catch (error) {
        if (!(error instanceof SnapshotInterrupted)) leftover = error instanceof NoRoom ? 'no-room' : 'copy';
        throw error;
      }
    },
    seal: async () => mirror?.seal(signal),
  };
}
