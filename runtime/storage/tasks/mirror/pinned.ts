// Holds on to the listed entries of a tree that may be changing. Programs get descriptors, not paths: by the time that
// they ran, a renamed directory or a new symbolic link could lead a path to any other file of the host.

import { constants, realpathSync } from 'node:fs';
import { open } from 'node:fs/promises';
import type { FileHandle } from 'node:fs/promises';
import { script } from '../programs.ts';
import { pathIn } from './listing.ts';
import type { ListedFile } from './listing.ts';

export interface PinnedFile {
  readonly file: ListedFile;
  readonly handle: FileHandle;
}

/** Linux's O_PATH: the descriptor names the file without opening it, which could block or act on a device. */
const pathOnly = 0o10000000;

/** `use` gets those of the files that still have their listed version. */
export async function withPinned<T>(
  root: string,
  files: readonly ListedFile[],
  use: (pinned: readonly PinnedFile[]) => Promise<T>,
): Promise<T> {
  const pinned: PinnedFile[] = [];

  async function pin(file: ListedFile): Promise<void> {
    try {
      pinned.push({ file, handle: await open(pathIn(root, file.path), pathOnly | constants.O_NOFOLLOW) });
    } catch (error) {
      if (!['ENOENT', 'ENOTDIR', 'ELOOP'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
    }
  }

  try {
    await forAll(files, pin);
    return await use(await unchanged(pinned));
  } finally {
    await forAll(pinned, ({ handle }) => handle.close());
  }
}

/** The script gets the directory of the descriptors, then `target`, and then the descriptors. */
export const scriptOn = (text: string, target: string, pinned: readonly PinnedFile[]): string[] =>
  script(text, realpathSync('/proc/self/fd'), target, ...pinned.map(({ handle }) => String(handle.fd)));

export async function unchanged(pinned: readonly PinnedFile[]): Promise<PinnedFile[]> {
  const verdicts = await Promise.all(pinned.map(hasListedVersion));
  return pinned.filter((_, index) => verdicts[index]);
}

async function hasListedVersion({ file, handle }: PinnedFile): Promise<boolean> {
  const now = await handle.stat({ bigint: true });
  // A new file may get the number of a deleted one.
  const hasSameType = file.isDirectory ? now.isDirectory() : now.isFile();
  const isSameFile = hasSameType && String(now.dev) === file.device && String(now.ino) === file.inode;
  // A write sets the time first, so a file that was listed during one may have grown since.
  return isSameFile && now.ctimeNs === file.changedAtNs && Number(now.size) === file.bytes;
}

/** Acts on all items at once. Unlike `Promise.all`, it leaves nothing running when it rejects. */
export async function forAll<T>(items: readonly T[], act: (item: T) => Promise<void>): Promise<void> {
  for (const result of await Promise.allSettled(items.map(act))) if (result.status === 'rejected') throw result.reason;
}
