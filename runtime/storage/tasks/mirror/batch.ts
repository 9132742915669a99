// Copies a batch of regular files out of a tree that may be changing. The programs get descriptors, not paths: by the
// time that they ran, a renamed directory or a new symbolic link could lead a path to any other file of the host.

import { constants, realpathSync } from 'node:fs';
import { open, rename, rm } from 'node:fs/promises';
import type { FileHandle } from 'node:fs/promises';
import { join } from 'node:path';
import { hasGnuCp, pack, unpack } from '../copy-scripts.ts';
import { runChecked, script } from '../programs.ts';
import { pathIn } from './listing.ts';
import type { FileVersion } from './listing.ts';

export interface ListedFile extends FileVersion {
  readonly path: string;
  readonly version: string;
}

export interface CopyRoute {
  readonly from: string;
  readonly to: string;
  /** A directory for temporary files, on the file system of `to`. */
  readonly work: string;
  /** Compares each copy with its original, and syncs it. */
  readonly verifies: boolean;
}

interface PinnedFile {
  readonly file: ListedFile;
  readonly handle: FileHandle;
}

/** Linux's O_PATH: the descriptor names the file without opening it, which could block or act on a device. */
const pathOnly = 0o10000000;

/** Both take the directory of the descriptors, that of the copies, and the descriptors. tar exits with 1 if a file changes. */
const copyScript = `cd "$1"; to=$2; shift 2
if ${hasGnuCp}; then exec cp -a -L --reflink=auto -t "$to" "$@"; fi
{ ${pack} -h -b 512 -f - "$@" || [ $? = 1 ] || kill $$; } | ${unpack} -b 512 -C "$to" -f -`;
const compareScript = `cd "$1"; to=$2; shift 2
{ tar --sparse --numeric-owner -b 512 -chf - "$@" || kill $$; } | tar --numeric-owner -b 512 -C "$to" -df -`;

/** Returns the files that it has copied. It leaves out those that no longer have their listed version. */
export async function copyBatch(
  { from, to, work, verifies }: CopyRoute,
  files: readonly ListedFile[],
  signal: AbortSignal,
): Promise<ListedFile[]> {
  const pinned: PinnedFile[] = [];
  const copyOf = ({ handle }: PinnedFile): string => join(work, String(handle.fd));

  async function pin(file: ListedFile): Promise<void> {
    try {
      pinned.push({ file, handle: await open(pathIn(from, file.path), pathOnly | constants.O_NOFOLLOW) });
    } catch (error) {
      if (!['ENOENT', 'ENOTDIR', 'ELOOP'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
    }
  }

  /** Returns the files that were unchanged throughout. A failure counts only if no change can explain it. */
  async function runOn(text: string, given: readonly PinnedFile[]): Promise<readonly PinnedFile[]> {
    if (given.length === 0) return given;
    const command = script(text, realpathSync('/proc/self/fd'), work, ...given.map(({ handle }) => String(handle.fd)));
    const [result] = await Promise.allSettled([runChecked(command, { signal })]);
    const left = await unchanged(given);
    const changed = given.filter((each) => !left.includes(each));
    await forAll(changed, (each) => rm(copyOf(each), { force: true }));
    if (result.status === 'fulfilled') return left;
    if (left.length === given.length) throw result.reason;
    return runOn(text, left);
  }

  try {
    await forAll(files, pin);
    const copied = await runOn(copyScript, await unchanged(pinned));
    const good = verifies ? await runOn(compareScript, copied) : copied;
    await forAll(good, (each) => rename(copyOf(each), pathIn(to, each.file.path)));
    return good.map(({ file }) => file);
  } finally {
    await forAll(pinned, ({ handle }) => handle.close());
  }
}

async function unchanged(pinned: readonly PinnedFile[]): Promise<PinnedFile[]> {
  const verdicts = await Promise.all(pinned.map(hasListedVersion));
  return pinned.filter((_, index) => verdicts[index]);
}

async function hasListedVersion({ file, handle }: PinnedFile): Promise<boolean> {
  const now = await handle.stat({ bigint: true });
  const isSameFile = now.isFile() && String(now.dev) === file.device && String(now.ino) === file.inode;
  // A write sets the time first, so a file that was listed during one may have grown since.
  return isSameFile && now.ctimeNs === file.changedAtNs && Number(now.size) === file.bytes;
}

/** Unlike `Promise.all`, it leaves nothing running when it rejects. */
export async function forAll<T>(items: readonly T[], act: (item: T) => Promise<void>): Promise<void> {
  for (const result of await Promise.allSettled(items.map(act))) if (result.status === 'rejected') throw result.reason;
}

/** A batch stays within the usual limit of 1,024 descriptors, and is compared while it is still cached. */
const batchFilesMax = 500;
const batchBytesMax = 128 * 2 ** 20;

export function* batchesOf(files: readonly ListedFile[]): Generator<ListedFile[]> {
  let batch: ListedFile[] = [];
  let bytes = 0;
  for (const file of files) {
    batch.push(file);
    bytes += file.bytes;
    if (batch.length < batchFilesMax && bytes < batchBytesMax) continue;
    yield batch;
    batch = [];
    bytes = 0;
  }
  if (batch.length > 0) yield batch;
}
