// Reads the directories' owners, modes, times and attributes during the passes, so that the pause reads only those that
// have changed since. tar packs each under its descriptor's number, and its entry is given the real name at the end.

import { createWriteStream } from 'node:fs';
import { appendFile, open, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { pack } from '../copy-scripts.ts';
import { runChecked } from '../programs.ts';
import { batchesOf } from './batch.ts';
import { parseVersion } from './listing.ts';
import type { ListedFile, Listing } from './listing.ts';
import { scriptOn, unchanged, withPinned } from './pinned.ts';
import type { PinnedFile } from './pinned.ts';
import { entriesOf, renamed } from './tar-entries.ts';

type Directories = Listing['directories'];

export interface PackedDirectories {
  /** The listed directories that aren't packed in their listed version. */
  missing(directories: Directories): ListedFile[];
  /** Packs those that still have their listed version. */
  add(directories: readonly ListedFile[], signal: AbortSignal): Promise<void>;
  has(version: string | undefined): boolean;
  /** Writes an archive of the listed directories that are packed, and returns its path. */
  writeArchive(directories: Directories, signal: AbortSignal): Promise<string>;
}

interface Extent {
  readonly offset: number;
  readonly length: number;
}

/** tar exits with 1 if a directory changes. */
const packScript = `cd "$1"; file=$2; shift 2; ${pack} -h --no-recursion -f "$file" "$@"`;
const endOfArchive = Buffer.alloc(1_024);

/** `work` is a directory for temporary files. */
export function createPackedDirectories(from: string, work: string): PackedDirectories {
  const batchFile = join(work, 'batch.tar');
  const entriesFile = join(work, 'directories');
  /** Where each version's entry is in `entriesFile`. */
  const extents = new Map<string, Extent>();
  let fileBytes = 0;

  async function packBatch(pinned: readonly PinnedFile[], signal: AbortSignal): Promise<void> {
    if (pinned.length === 0) return;
    await runChecked(scriptOn(packScript, batchFile, pinned), { signal, tolerated: [1] });
    const entries = entriesOf(await readFile(batchFile));
    const kept: Buffer[] = [];
    for (const { file, handle } of await unchanged(pinned)) {
      const entry = entries.get(`${handle.fd}/`);
      if (entry === undefined) continue;
      // Without the clone, the string would keep a whole chunk of its listing in memory.
      extents.set(structuredClone(file.version), { offset: fileBytes, length: entry.length });
      fileBytes += entry.length;
      kept.push(entry);
    }
    await appendFile(entriesFile, Buffer.concat(kept));
  }

  async function* archiveOf(directories: Directories): AsyncGenerator<Buffer> {
    const handle = await open(entriesFile, 'a+');
    try {
      for (const [path, version] of directories) {
        const extent = extents.get(version);
        if (extent === undefined) continue;
        const { buffer } = await handle.read(Buffer.alloc(extent.length), 0, extent.length, extent.offset);
        yield renamed(buffer, Buffer.from(`${path}/`, 'latin1'));
      }
      yield endOfArchive;
    } finally {
      await handle.close();
    }
  }

  return {
    missing: (directories) =>
      [...directories]
        .filter(([, version]) => !extents.has(version))
        .map(([path, version]) => ({ path, version, isDirectory: true, ...parseVersion(version) })),
    async add(directories, signal) {
      for (const batch of batchesOf(directories)) await withPinned(from, batch, (pinned) => packBatch(pinned, signal));
    },
    has: (version) => version !== undefined && extents.has(version),
    async writeArchive(directories, signal) {
      const path = join(work, 'directories.tar');
      await pipeline(archiveOf(directories), createWriteStream(path), { signal });
      return path;
    },
  };
}
