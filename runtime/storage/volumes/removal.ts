// Deletes volumes. Deletion never crosses a mount point and never follows a link.

import { chmod, lstat, rmdir, unlink } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { isPodDirectory, podLayout } from '../../host/data-layout.ts';
import { foreignIn, isDirectory, ownedIn } from '../../host/ownership.ts';
import { entriesOf, ignoring, withPinned } from './file-tree.ts';
import { linkedVolumeFolders, removeLinkedFolder } from './kubelet-root.ts';
import { mountsWithin, unmountWithin } from './mounts.ts';
import type { NodeStorage } from './node-storage.ts';
import { noteProgress, whileBusy } from './progress.ts';

export async function tearDownPod(storage: NodeStorage, pod: string): Promise<void> {
  const memory = await storage.findMemory(pod);
  const home = storage.podPath(pod),
    owned = isPodDirectory(pod, storage.podPath()) ? ownedIn(home, podLayout) : [];
  // The pod's directory goes last, because `list` finds the pod by it. Its marker sorts first.
  const directories = [...(memory === null ? [] : [memory]), ...owned.reverse()];
  if (directories.length === 0 && !isPodDirectory(pod, storage.podPath())) return;
  // Unmounts inside a volume have to propagate, or its copies elsewhere in the mount table keep it busy.
  const linked = linkedVolumeFolders(storage, pod);
  for (const volumes of [storage.podPath(pod, 'volumes'), ...linked]) {
    for (const path of await mountsWithin(volumes)) if (dirname(path) !== volumes) await unmountWithin(path);
  }
  for (const directory of [...linked, ...directories]) await unmountWithin(directory);
  for (const directory of linked) await removeTree(storage, directory);
  await removeLinkedFolder(storage, pod);
  for (const directory of directories) await removeTree(storage, directory);
  await ignoring(['ENOENT', 'ENOTEMPTY', 'EEXIST'], rmdir(home));
}

/** False for the engine's probe, and for a pod's directory in which only the files of others are left. */
export const hasPodFiles = (path: string): boolean =>
  !basename(path).startsWith('.') &&
  isDirectory(path) &&
  (ownedIn(path, podLayout).length > 0 || foreignIn(path, podLayout).length === 0);

export async function requireNoMount(root: string): Promise<void> {
  const [mounted] = await mountsWithin(root);
  if (mounted !== undefined) throw new Error(`can't delete ${root} while ${mounted} is mounted; unmount it`);
}

export async function removeTree({ engine }: NodeStorage, root: string): Promise<void> {
  await requireNoMount(root);
  if ((await ignoring(['EACCES', 'EPERM'], remove(Buffer.from(root)))) !== null) return;
  // Containers create files as users that a peer without root has no power over.
  if (engine === undefined) throw new Error(`can't delete ${root}: permission denied`);
  await whileBusy(engine.erase(root));
}

/**
 * Unlike `fs.rm`, this stays inside the tree if a directory turns into a link meanwhile. It also takes one file at a
 * time, and so one thread.
 */
async function remove(path: Buffer): Promise<void> {
  noteProgress();
  const stats = await ignoring(['ENOENT'], lstat(path));
  if (stats === null) return;
  if (!stats.isDirectory()) return unlink(path);
  await withPinned(path, async (directory) => {
    if (!directory.stats.isDirectory()) return;
    if ((directory.stats.mode & 0o700) !== 0o700) await chmod(directory.path, 0o700);
    for (const entry of await entriesOf(directory)) await remove(entry);
  });
  await rmdir(path);
}
