// Restores one snapshot into scratch space beside the volumes, without taking the room or the I/O that those need.

import { existsSync } from 'node:fs';
import { mkdir, realpath } from 'node:fs/promises';
import { join } from 'node:path';
import { drillLimits } from '../../../cluster/limits/drills.ts';
import type { Repository, Snapshot } from '../../../cluster/objects/records/backups/volume-task.ts';
import { mebibytes } from '../../../cluster/objects/values/amounts.ts';
import { isLinuxRoot } from '../../host/command.ts';
import { drillScratch } from '../../host/data-layout.ts';
import { spaceAt } from '../../host/reserve-size.ts';
import { damageOf } from '../../storage/replicated/filesystem-check.ts';
import { mountImageScript } from '../../storage/loop-mount.ts';
import { makeFilesystem } from '../../storage/replicated/filesystem.ts';
import { runChecked } from '../../storage/tasks/programs.ts';
import { restoreSnapshot } from '../../storage/tasks/restic.ts';
import { unmountWithin } from '../../storage/volumes/mounts.ts';

/** Says nothing about the backup. */
export class NotTried extends Error {}

interface Source {
  readonly repository: Repository;
  /** Null for a claim that was empty. */
  readonly snapshot: Snapshot | null;
  /** Set for a replicated claim, whose files must fit into a new file system of this size. */
  readonly sizeBytes: number | null;
  readonly signal: AbortSignal;
}

/** `use` gets the files, what has been checked, and a signal that also aborts when the disk gets too full. */
export async function withRestored<Result>(
  dir: string,
  { repository, snapshot, sizeBytes, signal: outer }: Source,
  use: (directory: string, checked: string, signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  const point = join(drillScratch(dir), 'files');
  await mkdir(point, { recursive: true, mode: 0o700 });
  const full = new AbortController(),
    signal = AbortSignal.any([outer, full.signal]);
  let watch: NodeJS.Timeout | undefined;
  try {
    const root = await realpath(point),
      image = `${root}.img`,
      directory = join(root, 'data');
    const reserveBytes = await requireRoom(root, Math.min(snapshot?.bytes ?? 0, sizeBytes ?? Infinity));
    const checkRoom = async (): Promise<void> => {
      if ((await freeBytes(root)) < reserveBytes)
        full.abort(new NotTried('the drill gave way, because the disk was filling up'));
    };
    watch = setInterval(() => void checkRoom().catch(() => undefined), drillLimits.pollMs);
    const hasImage = sizeBytes !== null && (await mountNewImage(image, root, sizeBytes, snapshot));
    await mkdir(directory);
    if (snapshot !== null) {
      const restore = (): Promise<void> =>
        restoreSnapshot(repository, snapshot, directory, signal, drillLimits.bytesPerSecond);
      // Another cluster that shares the repository may have repacked it meanwhile.
      await restore().catch(restore);
    }
    if (hasImage) await checkImage(image, root);
    return await use(directory, hasImage ? 'its checksums and file system' : 'its checksums', signal);
  } catch (error) {
    throw full.signal.aborted ? full.signal.reason : error;
  } finally {
    clearInterval(watch);
    await clearScratch(dir);
  }
}

export async function clearScratch(dir: string): Promise<void> {
  if (!existsSync(drillScratch(dir))) return;
  const root = await realpath(drillScratch(dir));
  await unmountWithin(root);
  // Only root may delete from a directory that was restored as read-only.
  if (!isLinuxRoot()) await runChecked(['chmod', '-R', 'u+rwX', root]);
  await runChecked(['find', root, '-xdev', '-delete']);
}

/** Returns the bytes that must stay free. */
async function requireRoom(path: string, neededBytes: number): Promise<number> {
  const { bavail, blocks, bsize } = await spaceAt(path);
  const share = blocks * bsize * drillLimits.freeShareMin,
    free = bavail * bsize;
  // A disk that is that full already may still give a small drill a hundredth of what it has left.
  const reserveBytes = Math.min(share, free * 0.99);
  if (neededBytes <= free - reserveBytes) return reserveBytes;
  throw new NotTried(
    `there is no room: it needs ${mebibytes(neededBytes)}, and the node can spare ${mebibytes(free - reserveBytes)}`,
  );
}

async function freeBytes(path: string): Promise<number> {
  const { bavail, bsize } = await spaceAt(join(path, '..'));
  return bavail * bsize;
}

/** The image is sparse. Resolves to false if this member can't mount one, and the files then go into a directory. */
async function mountNewImage(
  image: string,
  point: string,
  sizeBytes: number,
  snapshot: Snapshot | null,
): Promise<boolean> {
  if (!isLinuxRoot()) return false;
  try {
    await runChecked(['truncate', '--size', String(sizeBytes), image]);
    await makeFilesystem(image, sizeBytes, snapshot?.layout);
    await runChecked(['sh', '-ec', mountImageScript('"$0"', '"$1"', 'nodev,nosuid,noinit_itable'), image, point]);
    return true;
  } catch {
    return false;
  }
}

/** A file system that is mounted read-only is as clean as one that is unmounted, in every mount namespace. */
async function checkImage(image: string, point: string): Promise<void> {
  await runChecked(['mount', '-o', 'remount,ro', point]);
  const damage = await damageOf(image);
  if (damage !== null) throw new Error(`the restored file system is damaged: ${damage}`);
  await runChecked(['mount', '-o', 'remount,rw', point]);
}
