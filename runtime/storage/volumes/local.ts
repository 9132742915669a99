// The directories of the built-in provisioner's volumes.

import { mkdir, open, rename, stat, unlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { volumeLimits } from '../../../cluster/limits/volumes.ts';
import type { SpaceUnit } from '../../../cluster/ports/disk-space.ts';
import type { LocalSource, VolumeResult } from '../../../cluster/ports/volumes.ts';
import { diskUsage } from '../../host/disk-usage.ts';
import { requireDisk } from './disks.ts';
import { exists, ignoring, resolveExisting } from './file-tree.ts';
import type { NodeStorage } from './node-storage.ts';
import { createOpenDirectory } from './ownership.ts';
import { whileBusy } from './progress.ts';
import { removeTree, requireNoMount } from './removal.ts';

/** Pods that share a claim may start together. */
const creating = new Map<string, Promise<void>>();

export async function openLocalVolume(
  storage: NodeStorage,
  { handle, mustExist = false }: LocalSource,
): Promise<string> {
  const path = await locate(storage, handle);
  await requireDisk(storage, await resolveExisting(path));
  await unmark(path);
  if (!mustExist) {
    const creation = creating.get(path) ?? createDurably(path).finally(() => creating.delete(path));
    creating.set(path, creation);
    await creation;
  }
  if ((await ignoring(['ENOENT', 'ENOTDIR'], stat(path)))?.isDirectory()) return path;
  throw new Error(
    `the volume's data is missing: there is no directory ${path}. Mount the disk that holds it, or copy ` +
      `the data there. To start with an empty volume instead, run: mkdir -m 777 ${path}`,
  );
}

/** Shoal mounts nothing in a claim's directory, so a mount there is someone else's and stops the deletion. */
export async function deleteLocalVolume(storage: NodeStorage, handle: string): Promise<void> {
  const path = await locate(storage, handle);
  // Otherwise the volume would count as deleted, and its data would stay on the absent disk.
  await requireDisk(storage, dirname(path));
  await requireNoMount(path);
  await unmark(path);
  // Deleted data may be asked for again, so a half-erased directory must not pass for it.
  await removeTree(storage, trashOf(path));
  if ((await ignoring(['ENOENT'], rename(path, trashOf(path)))) === null) return;
  await syncDirectory(dirname(path));
  await removeTree(storage, trashOf(path));
}

export async function findDeletedVolume(storage: NodeStorage, handle: string): Promise<VolumeResult> {
  const path = await locate(storage, handle);
  if (await isMissing(storage, path)) return { isMissing: true };
  await unmark(path);
  return {};
}

async function isMissing(storage: NodeStorage, path: string): Promise<boolean> {
  await requireDisk(storage, dirname(path));
  if (await exists(path)) return false;
  await unmark(path);
  await removeTree(storage, trashOf(path));
  return true;
}

export async function measureDeletedVolume(
  storage: NodeStorage,
  handle: string,
  marks: boolean,
): Promise<VolumeResult> {
  const path = await locate(storage, handle);
  if (await isMissing(storage, path)) return { isMissing: true };
  // Losing the mark is safe, so it needs no flush.
  if (marks) await ignoring(['ENOSPC', 'EDQUOT'], writeFile(markOf(path), ''));
  const usage = (unit: SpaceUnit): Promise<number | null> => diskUsage(path, unit, volumeLimits.measureTimeoutMs);
  const [bytes, inodes] = await whileBusy(Promise.all([usage('bytes'), usage('inodes')]));
  // The next try finds much of the tree in the cache.
  if (bytes === null || inodes === null) throw new Error(`can't measure ${path} in time`);
  return { amounts: { bytes, inodes }, ...((await exists(markOf(path))) && { isMarked: true }) };
}

const trashOf = (path: string): string => `${path}~erased`;
const markOf = (path: string): string => `${path}~deleted`;

async function unmark(path: string): Promise<void> {
  if (!(await exists(markOf(path)))) return;
  await ignoring(['ENOENT'], unlink(markOf(path)));
  await syncDirectory(dirname(path));
}

/** `volumes` may be a link to another disk. */
async function locate(storage: NodeStorage, handle: string): Promise<string> {
  const root = storage.localPath();
  return join(await resolveExisting(root), storage.localPath(handle).slice(root.length));
}

/** A database syncs its files, but it can't sync the directories above its mount. */
export async function createDurably(path: string): Promise<void> {
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  await createOpenDirectory(path);
  for (const each of [path, dirname(path), dirname(dirname(path))]) await syncDirectory(each);
}

async function syncDirectory(path: string): Promise<void> {
  const handle = await open(path);
  await handle.sync().finally(() => handle.close());
}
