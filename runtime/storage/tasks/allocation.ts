// Preallocates a file on a disk whose free space may include deleted data. The node erases that as the disk fills, so
// one large step would fail although there is room.

import { statfsSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { freeBytes } from '../room.ts';
import { runChecked } from './programs.ts';

const pollMs = 100;
const stepBytesMin = 2 ** 20;
/** How long the node may take to make more room. After that, the rest is asked for at once, and may be refused. */
const stallMsMax = 30_000;

/** Each step leaves half of `floorBytes` to the running applications. Rejects as `fallocate` does if there is no room. */
export async function preallocate(file: string, bytes: number, floorBytes: number, signal: AbortSignal): Promise<void> {
  const folder = dirname(file);
  const keptBytes = Math.max(0, Math.min(floorBytes, freeBytes(folder) - bytes) / 2);
  let allocated = 0;
  let stalledMs = 0;
  while (allocated < bytes) {
    const { bavail, bsize } = statfsSync(folder);
    const step = stalledMs < stallMsMax ? Math.floor(bavail * bsize - keptBytes) : bytes;
    if (step >= Math.min(bytes - allocated, stepBytesMin)) {
      allocated = Math.min(bytes, allocated + step);
      await runChecked(['fallocate', '--length', String(allocated), file], { signal });
      stalledMs = 0;
    } else {
      await sleep(pollMs, undefined, { signal });
      stalledMs += pollMs;
    }
  }
}
