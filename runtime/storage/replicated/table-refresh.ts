// Keeps the table of this node's copy up to date in the background, and makes entries where all current copies agree.

import { replicatedLimits } from '../../../cluster/limits/replicated-volumes.ts';
import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import {
  afterAgreement,
  hasCooled,
  lacksEntry,
  unreadableHash,
} from '../../../cluster/objects/records/volumes/hash-table.ts';
import type { RefreshCall, StorageResult } from '../../../cluster/ports/replicated-storage.ts';
import { withKey } from './nbd.ts';
import type { VolumePaths } from './paths.ts';
import { requireStore, servedExport } from './store.ts';
import { allocatedBlocks } from './survey.ts';
import { allOf, readHeader, updateHeader, visitRows } from './table-file.ts';
import type { TableHeader } from './table-file.ts';
import { readIntoTable } from './table-reads.ts';
import { fetchTable, foldTable, saveTable, serveTable, tablePath } from './table.ts';
import type { Work } from './transfer-list.ts';

const { hasherBlocksMax, refreshBlocksMax, refreshBytesPerSecond } = volumeEngineLimits;

/** The node's volumes take turns, apart from the hashers for which writes may be waiting. */
let lastTurn: Promise<unknown> = Promise.resolve();

export async function refreshTable(paths: VolumePaths, call: RefreshCall, work: Work): Promise<StorageResult> {
  const store = requireStore(paths);
  const header = await foldTable(paths, call.table, work);
  await serveTable(paths, servedExport(paths).export, { replaces: false });
  try {
    if (call.reads) await readCooled(paths, header, work);
    const unreadable: number[] = [];
    let lacksEntries = false;
    await visitRows([tablePath(paths)], allOf(header), work.signal, (row, block) => {
      lacksEntries ||= lacksEntry(row);
      if (row.found === unreadableHash && unreadable.length < replicatedLimits.repairBlocksMax) unreadable.push(block);
    });
    // The next refresh tries again if a target doesn't answer, or the disk is full.
    if (lacksEntries) await recordAgreement(paths, header, call, work).catch(() => undefined);
    return { unreadable };
  } finally {
    if (!work.signal.aborted && readHeader(tablePath(paths))?.isSaved === false)
      await saveTable(paths, store).catch(() => undefined);
  }
}

/** Goes round the volume, so that blocks which keep cooling can't starve those after them. */
async function readCooled(paths: VolumePaths, header: TableHeader, work: Work): Promise<void> {
  const { refreshedAt, nextBlock, generation } = header;
  const blocks: number[] = [];
  const { end } = allOf(header);
  const options = { bytesPerSecond: refreshBytesPerSecond, skipsQueue: true };
  for (let passed = 0; passed < end && blocks.length < refreshBlocksMax;) {
    const first = (nextBlock + passed) % end;
    const length = Math.min(hasherBlocksMax, end - first, end - passed);
    const cooled = new Set<number>();
    await visitRows([tablePath(paths)], { first, end: first + length }, work.signal, (row, block) => {
      if (hasCooled(row, refreshedAt)) cooled.add(block);
    });
    const allocated = await allocatedBlocks(requireStore(paths), cooled, work.signal);
    blocks.push(...allocated.slice(0, refreshBlocksMax - blocks.length));
    // Holes take no reading, so they neither count nor wait.
    for (const block of allocated) cooled.delete(block);
    await readIntoTable(paths, header, [...cooled], options, work);
    passed += length;
  }
  if (blocks.length > 0) await inTurn(() => readIntoTable(paths, header, blocks, options, work), work.signal);
  updateHeader(tablePath(paths), { refreshedAt: generation, nextBlock: blocks.at(-1) ?? 0 });
}

/** An abort ends the wait at once. */
function inTurn(read: () => Promise<unknown>, signal: AbortSignal): Promise<unknown> {
  return new Promise((resolve, reject) => {
    signal.addEventListener('abort', () => reject(signal.reason as Error));
    lastTurn = lastTurn.then(read).then(resolve, reject);
  });
}

async function recordAgreement(paths: VolumePaths, header: TableHeader, call: RefreshCall, work: Work): Promise<void> {
  const own = tablePath(paths);
  await withKey(paths, call.key, async (keys) => {
    const tables: string[] = [];
    for (const target of call.targets) tables.push(await fetchTable(paths, { ...target, keys }, tables.length));
    await visitRows([own, ...tables], allOf(header), work.signal, (row, _, others) =>
      afterAgreement(row, others, call.isComplete),
    );
  });
}
