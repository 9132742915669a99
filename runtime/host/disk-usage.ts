// Measures a directory tree with `du`, which is fast and takes none of the peer's threads if the disk hangs.

import { runTool } from './command.ts';

/** Counts allocated blocks on one file system, and follows no link. Null if the tree can't be read. */
export async function diskUsage(path: string, unit: 'bytes' | 'inodes', timeoutMs: number): Promise<number | null> {
  // `du` fails if a file vanishes under it, but still prints the total.
  const { output } = await runTool('du', ['-sx', unit === 'bytes' ? '-k' : '--inodes', '--', path], timeoutMs);
  const total = parseInt(output);
  return Number.isNaN(total) ? null : total * (unit === 'bytes' ? 1024 : 1);
}
