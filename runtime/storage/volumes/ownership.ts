// Gives a pod's user and fsGroup access to files. A peer without root can't give files away, so it opens them to all
// of the pod's users instead.

import { chmod, chown, mkdir, rename, stat } from 'node:fs/promises';
import type { FsGroup } from '../../../cluster/ports/volumes.ts';
import { exists, ignoring, walk } from './file-tree.ts';

const fileBits = 0o660;
/** Includes setgid, so that new files inherit the group. */
const directoryBits = 0o2770;

export async function applyFsGroup(root: string, { id, onRootMismatch }: FsGroup): Promise<void> {
  const { gid, mode } = await stat(root);
  if (onRootMismatch && gid === id && (mode & directoryBits) === directoryBits) return;
  // The root changes last, so that OnRootMismatch resumes an interrupted walk.
  await walk(root, {
    async after({ path, stats }) {
      const wanted = (stats.mode & 0o7777) | (stats.isDirectory() ? directoryBits : fileBits);
      if (stats.gid === id && (stats.mode & 0o7777) === wanted) return;
      if (await changeOwner(path, -1, id)) await chmod(path, wanted);
    },
  });
}

/** Creates a world-writable directory in one step. An existing one keeps the mode that its pod gave it. */
export async function createOpenDirectory(path: string, fsGroup?: FsGroup): Promise<string> {
  if (await exists(path)) return path;
  const draft = `${path}~`;
  await mkdir(draft, { recursive: true });
  await chmod(draft, 0o777);
  if (fsGroup !== undefined) await applyFsGroup(draft, fsGroup);
  await rename(draft, path);
  return path;
}

export async function setFileAccess(
  path: string,
  mode: number,
  owner = -1,
  fsGroup?: number,
  ownGroup = -1,
): Promise<void> {
  const wanted = fsGroup === undefined ? mode : mode | 0o440;
  const owned = await changeOwner(path, owner, fsGroup ?? ownGroup);
  await chmod(path, owned ? wanted : wanted | ((wanted & 0o500) >> 6));
}

/** EINVAL means that the id is outside this user namespace. */
async function changeOwner(path: string, owner: number, group: number): Promise<boolean> {
  return (await ignoring(['EPERM', 'EINVAL'], chown(path, owner, group))) !== null;
}
