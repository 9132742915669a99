// Gives the empty folder of an image's `VOLUME` the image's own files, as an engine does for its unnamed volumes.
//
// Containers may change the folder meanwhile, so each directory is pinned before anything is created in it. The files
// are gathered in a draft, and move up only once they are whole and on disk. The next start finishes that move.

import { randomUUID } from 'node:crypto';
import { constants } from 'node:fs';
import * as fs from 'node:fs/promises';
import { join } from 'node:path';
import type { ImageFolder } from '../../../cluster/ports/volumes.ts';
import { flushFileSystems } from '../../host/flush.ts';
import { ignoring, withPinned } from './file-tree.ts';
import type { Pinned } from './file-tree.ts';
import type { NodeStorage } from './node-storage.ts';
import { whileBusy } from './progress.ts';
import { removeTree } from './removal.ts';

const readyName = '.shoal-image';
/** Pods that share the claim may start together, so each has a draft of its own. */
const draftPrefix = `${readyName}-`;

/** `scratch` is a path that only the peer can change. */
export async function fillFromImage(
  storage: NodeStorage,
  { image, path }: ImageFolder,
  folder: Pinned,
  scratch: string,
): Promise<void> {
  const unpack = storage.engine?.unpack;
  if (unpack === undefined || !folder.stats.isDirectory()) return;
  if (await isEmpty(folder)) {
    await removeTree(storage, scratch);
    await fs.mkdir(scratch);
    try {
      await whileBusy(unpack(image, scratch, path));
      if ((await fs.readdir(scratch)).length > 0) await makeReady(scratch, folder);
    } finally {
      await removeTree(storage, scratch);
    }
  }
  const names = (await ignoring(['EACCES'], fs.readdir(folder.path))) ?? [];
  if (names.includes(readyName)) await ignoring(['ENOENT'], moveUp(folder));
  for (const name of names.filter((each) => each.startsWith(readyName)))
    await removeTree(storage, join(folder.path, name));
}

/** A peer without root may be unable to read a folder that a container has taken over. */
async function isEmpty({ path }: Pinned): Promise<boolean> {
  return (await ignoring(['EACCES'], fs.readdir(path)))?.every((name) => name.startsWith(draftPrefix)) === true;
}

async function makeReady(files: string, folder: Pinned): Promise<void> {
  const draft = join(folder.path, draftPrefix + randomUUID());
  await fs.mkdir(draft, 0o700);
  await withPinned(draft, (pinned) => copyEntries(Buffer.from(files), pinned));
  await whileBusy(flushFileSystems([folder.path]));
  if (await isEmpty(folder)) await ignoring(['ENOTEMPTY'], fs.rename(draft, join(folder.path, readyName)));
}

const below = (path: string | Buffer, name: Buffer): Buffer =>
  Buffer.concat([Buffer.from(path), Buffer.from('/'), name]);

/** Leaves out devices, pipes and sockets. */
async function copyEntries(from: Buffer, to: Pinned): Promise<void> {
  if (!to.stats.isDirectory()) throw new Error("a container has changed the folder while it got the image's files");
  for (const name of await fs.readdir(from, 'buffer')) {
    const source = below(from, name);
    const target = below(to.path, name);
    const stats = await fs.lstat(source);
    if (stats.isSymbolicLink()) await fs.symlink(await fs.readlink(source, 'buffer'), target);
    else if (stats.isFile()) await whileBusy(fs.copyFile(source, target, constants.COPYFILE_EXCL));
    else if (stats.isDirectory()) await fs.mkdir(target);
    else continue;
    await ignoring(['EPERM'], fs.lchown(target, stats.uid, stats.gid));
    await withPinned(target, async (copy) => {
      if (stats.isDirectory()) await copyEntries(source, copy);
      if (copy.stats.isSymbolicLink()) return;
      await fs.chmod(copy.path, stats.mode & 0o7777);
      await fs.utimes(copy.path, stats.atime, stats.mtime);
    });
  }
}

const moveUp = (folder: Pinned): Promise<void> =>
  withPinned(join(folder.path, readyName), async (ready) => {
    if (!ready.stats.isDirectory()) return;
    for (const name of await fs.readdir(ready.path, 'buffer')) {
      const target = below(folder.path, name);
      const isTaken = (await ignoring(['ENOENT'], fs.lstat(target))) !== null;
      if (!isTaken) await ignoring(['ENOENT'], fs.rename(below(ready.path, name), target));
    }
  });
