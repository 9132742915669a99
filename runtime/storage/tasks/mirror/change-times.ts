// Decides when an unchanged change time proves that a file is unchanged. Three kinds of write leave it as it is:
//
// - A write in the same tick of the clock as the one before. The copy waits for the next tick.
// - A write to a mapped page that is already dirty. A sync protects the page, so that the next write sets the time.
// - The rest of a write that is under way, since the time is set first. Files that may have one are left for the pause.

import { statfsSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { oldestWriteStartMs } from '../../clock-steps.ts';
import { runChecked, script } from '../programs.ts';
import type { ListedFile } from './listing.ts';

/** Others, such as tmpfs, may never notice a write through a mapping. */
const trustedFileSystems = { ext4: 0xef53, xfs: 0x58465342, btrfs: 0x9123683e };

/** Several ticks of the kernel's coarse clock. */
const tickMs = 50;

export const hasReliableChangeTimes = (path: string): boolean =>
  Object.values(trustedFileSystems).includes(statfsSync(path).type >>> 0);

/**
 * Returns those of the listed files that can be copied from now on: any write that the copy misses will give the file
 * another version. `probe` is a path for a temporary file.
 */
export async function settleFiles(
  root: string,
  files: readonly ListedFile[],
  probe: string,
  signal: AbortSignal,
): Promise<ListedFile[]> {
  if (files.length === 0) return [];
  // ext4 with small inodes keeps whole seconds.
  const isCoarse = files.some(({ changedAtNs }) => changedAtNs % 1_000_000_000n === 0n);
  await sleep(tickMs + (isCoarse ? 1_000 : 0), undefined, { signal });
  const open = await inodesOpenForWriting(probe, signal);
  const recentNs = BigInt(oldestWriteStartMs()) * 1_000_000n;
  const mayBeInWrite = ({ inode, changedAtNs, isDirectory }: ListedFile): boolean =>
    !isDirectory && changedAtNs > recentNs && (open?.has(inode) ?? true);
  // The sync doesn't reach a file system that is mounted inside the tree.
  const device = String((await stat(root, { bigint: true })).dev);
  const settled = files.filter((file) => file.device === device && !mayBeInWrite(file));
  if (settled.some(({ isDirectory }) => !isDirectory)) await runChecked(['sync', '-f', root], { signal });
  return settled;
}

/** It touches none of the files, since another's mount may hang. The shell holds $1 open, to test the method. */
const openInodesScript = `exec 3>"$1"
find /proc/[0-9]*/fd -type l -perm -u+w -lname '/*' -printf '%hinfo/%f\\n' | xargs grep -hs '^ino:' | sort -u`;

/** On any file system. Null if the kernel doesn't tell, as before Linux 5.14. */
async function inodesOpenForWriting(probe: string, signal: AbortSignal): Promise<ReadonlySet<string> | null> {
  const outputCharsMax = 16 * 2 ** 20;
  const output = await runChecked(script(openInodesScript, probe), { signal, outputCharsMax });
  const inodes = new Set(output.match(/\d+/g));
  const { ino } = await stat(probe, { bigint: true });
  return inodes.has(String(ino)) && output.length < outputCharsMax ? inodes : null;
}
