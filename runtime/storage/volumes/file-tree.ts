// Works on directory trees that a running container can change at any moment, without following its symbolic links.

import { constants } from 'node:fs';
import type { Stats } from 'node:fs';
import { lstat, open, readdir, realpath } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { volumeLimits } from '../../../cluster/limits/volumes.ts';
import { noteProgress } from './progress.ts';

/** `path` keeps leading to the same file, even if that is renamed or replaced by a link. */
export interface Pinned {
  readonly path: string;
  readonly stats: Stats;
}

/** Linux's O_PATH, which Node doesn't export. It opens any kind of file without reading it. */
const pathOnly = 0o10000000;

/**
 * Pins a file while `use` runs, so that its path can't be swapped. Only Linux can pin a file. Elsewhere `use` gets the
 * plain path.
 */
export async function withPinned<T>(path: string | Buffer, use: (file: Pinned) => Promise<T>): Promise<T> {
  noteProgress();
  if (process.platform !== 'linux') return use({ path: path.toString(), stats: await lstat(path) });
  const handle = await open(path, pathOnly | constants.O_NOFOLLOW);
  try {
    return await use({ path: `/proc/${process.pid}/fd/${handle.fd}`, stats: await handle.stat() });
  } finally {
    await handle.close();
  }
}

/** The paths in a directory. They are bytes, because file names need not be UTF-8. */
export async function entriesOf({ path, stats }: Pinned): Promise<Buffer[]> {
  const names = stats.isDirectory() ? await readdir(path, 'buffer') : [];
  return names.map((name) => Buffer.concat([Buffer.from(`${path}/`), name]));
}

export interface Visitor {
  before?(file: Pinned): Promise<void> | void;
  /** Called after a directory's entries have been visited. */
  after?(file: Pinned): Promise<void> | void;
}

/** Skips links, other file systems, files that vanish and directories that this user may not read. */
export async function walk(root: string, visitor: Visitor): Promise<void> {
  let device: number | undefined;
  async function visit(path: string | Buffer, depth: number): Promise<void> {
    if (depth > volumeLimits.directoryDepthMax) {
      throw new Error(`${root} has more than ${volumeLimits.directoryDepthMax} levels of directories`);
    }
    await ignoring(
      ['ENOENT', 'EACCES'],
      withPinned(path, async (file) => {
        device ??= file.stats.dev;
        if (file.stats.isSymbolicLink() || file.stats.dev !== device) return;
        await visitor.before?.(file);
        for (const entry of await entriesOf(file)) await visit(entry, depth + 1);
        await visitor.after?.(file);
      }),
    );
  }
  await visit(root, 0);
}

export async function usageOf(root: string): Promise<{ bytes: number; inodes: number }> {
  const linked = new Set<number>();
  const usage = { bytes: 0, inodes: 0 };
  await walk(root, {
    before({ stats }) {
      if (linked.has(stats.ino)) return;
      usage.bytes += stats.blocks * 512;
      usage.inodes += 1;
      if (stats.isFile() && stats.nlink > 1) linked.add(stats.ino);
    },
  });
  return usage;
}

export const usedBytes = async (root: string): Promise<number> => (await usageOf(root)).bytes;

/** Resolves the links in the part of `path` that exists. */
export async function resolveExisting(path: string): Promise<string> {
  return (await ignoring(['ENOENT'], realpath(path))) ?? join(await resolveExisting(dirname(path)), basename(path));
}

export const exists = async (path: string): Promise<boolean> => (await ignoring(['ENOENT'], lstat(path))) !== null;

/** Resolves to null if `work` fails with one of these error codes. */
export async function ignoring<T>(codes: readonly string[], work: Promise<T>): Promise<T | null> {
  try {
    return await work;
  } catch (error) {
    if (codes.includes((error as NodeJS.ErrnoException).code ?? '')) return null;
    throw error;
  }
}
