// Checks the file system of the data directory: free space, durability, and how long an fsync takes.

import { mkdtempSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import type { StatsFs } from 'node:fs';
import { join } from 'node:path';
import { existingAncestor } from '../../host/existing-ancestor.ts';
import { findingsOf } from './finding.ts';
import type { Finding } from './finding.ts';

/** Below this, the node reports disk pressure by default. */
const freeGiBMin = 1;
/** Every write to the cluster waits for an fsync, and much slower ones cause elections. */
const syncMsMax = 50;
const syncSamples = 9;
const tmpfsMagic = 0x0102_1994;

const { ok, warn, fail } = findingsOf('disk');

export function checkDisk(dir: string): Finding {
  const existing = existingAncestor(dir);
  try {
    return judgeDisk(dir, statfsSync(existing), medianSyncMs(existing));
  } catch (error) {
    return fail(
      `can't write to ${existing} (${(error as NodeJS.ErrnoException).code})`,
      'make it writable and free some space, or choose another --dir',
    );
  }
}

export function judgeDisk(dir: string, { type, bavail, bsize }: StatsFs, syncMs: number): Finding {
  const freeGiB = (bavail * bsize) / 2 ** 30;
  const space = `${freeGiB.toFixed(1)} GiB free in ${dir}`,
    speed = `fsync takes ${syncMs.toFixed(1)} ms`;
  if (type === tmpfsMagic) return fail(`${dir} is in memory, so a reboot erases it`, 'choose a --dir on a disk');
  if (freeGiB < freeGiBMin) return fail(`only ${space}`, `free at least ${freeGiBMin} GiB, or choose another --dir`);
  if (syncMs > syncMsMax) return warn(`${speed}, and every write waits for it`, 'put --dir on an SSD');
  return ok(`${space}; ${speed}`);
}

function medianSyncMs(parent: string): number {
  const scratch = mkdtempSync(join(parent, '.shoal-doctor-'));
  try {
    const samples = Array.from({ length: syncSamples }, () => {
      const startMs = performance.now();
      writeFileSync(join(scratch, 'log'), Buffer.alloc(4096), { flag: 'a', flush: true });
      return performance.now() - startMs;
    });
    return samples.sort((a, b) => a - b)[Math.floor(syncSamples / 2)] ?? 0;
  } finally {
    rmSync(scratch, { recursive: true });
  }
}
