// Holds room on a disk in files without names. They vanish with the peer, so nothing is left to clean up or to back up.

import { constants } from 'node:fs';
import { open, statfs } from 'node:fs/promises';
import type { FileHandle } from 'node:fs/promises';
import type { Amounts } from '../../../cluster/ports/disk-space.ts';
import { runTool } from '../command.ts';
import { noteReserve } from '../reserve-size.ts';

export interface Reserve {
  held(): Amounts;
  /** Resolves when the reserve has that size, or can't get it now. It never rejects. */
  resize(wanted: Amounts): Promise<void>;
}

/** Linux's O_TMPFILE, which Node doesn't name. */
const unnamedFile = 0o20000000 | constants.O_DIRECTORY | constants.O_RDWR;
/** The wait after a failure, as on a file system that can't preallocate. */
const retryMs = 600_000;

export function createReserve(folder: string): Reserve {
  let space: FileHandle | null = null;
  let bytes = 0;
  const inodes: FileHandle[] = [];
  let wanted: Amounts = { bytes: 0, inodes: 0 };
  let resizing: Promise<void> | null = null;
  let failedAtMs = -Infinity;
  const held = (): Amounts => ({ bytes, inodes: inodes.length });
  const mayGrow = (): boolean => performance.now() - failedAtMs > retryMs;

  async function shrink(): Promise<void> {
    if (wanted.bytes < bytes) {
      bytes = wanted.bytes;
      await space?.truncate(bytes);
    }
    if (wanted.bytes === 0) {
      await space?.close();
      space = null;
    }
    await Promise.all(inodes.splice(wanted.inodes).map((file) => file.close()));
  }

  async function grow(): Promise<void> {
    while (inodes.length < wanted.inodes) inodes.push(await open(folder, unnamedFile, 0o600));
    const { bytes: size } = wanted;
    if (size <= bytes) return;
    space ??= await open(folder, unnamedFile, 0o600);
    const { ok, error } = await runTool('fallocate', ['-l', String(size), `/proc/${process.pid}/fd/${space.fd}`]);
    if (ok) {
      bytes = size;
      return;
    }
    await space.truncate(bytes);
    throw new Error(error);
  }

  const isSettled = (): boolean =>
    (bytes === wanted.bytes && inodes.length === wanted.inodes) ||
    (!mayGrow() && bytes <= wanted.bytes && inodes.length <= wanted.inodes);

  async function settle(): Promise<void> {
    try {
      await shrink();
      if (mayGrow()) await grow();
    } catch {
      failedAtMs = performance.now();
    }
    const { blocks = 0 } = await statfs(folder).catch(() => ({ blocks: 0 }));
    noteReserve({ ...held(), diskBlocks: blocks });
  }

  return {
    held,
    async resize(amounts) {
      wanted = amounts;
      while (resizing !== null) await resizing;
      if (isSettled()) return;
      resizing = settle().finally(() => {
        resizing = null;
      });
      await resizing;
    },
  };
}
