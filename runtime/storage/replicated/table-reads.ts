// Hashes blocks of this node's copy into its table. Each hash is stored at once, so an abort loses nothing.

import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import {
  afterRead,
  blankRow,
  needsRead,
  needsRecheck,
  zerosHash,
} from '../../../cluster/objects/records/volumes/hash-table.ts';
import type { Row, TableUse } from '../../../cluster/objects/records/volumes/hash-table.ts';
import type { PublishCall } from '../../../cluster/ports/replicated-storage.ts';
import type { VolumePaths } from './paths.ts';
import { merged } from './ranges.ts';
import type { Range } from './ranges.ts';
import { assertRepairable, hashCopy } from './survey.ts';
import type { HashOptions } from './survey.ts';
import { allOf, visitRows } from './table-file.ts';
import type { TableHeader } from './table-file.ts';
import { foldTable, tablePath } from './table.ts';
import type { Work } from './transfer-list.ts';

const { hashBlockBytes, hasherBlocksMax } = volumeEngineLimits;

interface Completion extends Pick<PublishCall, 'blocks' | 'bytesPerSecond'> {
  /** The table of a resync's target. */
  readonly targetTable?: string;
  /** That resync has copied, so `needsRecheck` names the blocks. */
  readonly isRecheck?: boolean;
}

/** Reads `blocks`, or else those that `needsRead` names. Resolves to the parts that can't be read. */
export async function completeTable(
  paths: VolumePaths,
  use: TableUse,
  { blocks, bytesPerSecond, targetTable, isRecheck }: Completion,
  work: Work,
): Promise<readonly Range[]> {
  const header = await foldTable(paths, use, work);
  if (blocks !== undefined) return readIntoTable(paths, header, blocks, { skipsQueue: true }, work);
  const files: [string, ...string[]] = [tablePath(paths), ...(targetTable === undefined ? [] : [targetTable])];
  const isDue = (row: Row, block: number, [target]: Row[]): boolean =>
    isRecheck === true ? needsRecheck(row, target ?? blankRow) : needsRead(row, block, use, header.rounds, target);
  const { end } = allOf(header);
  let total = 0;
  await visitRows(files, allOf(header), work.signal, (...row) => void (total += Number(isDue(...row))));
  let done = 0;
  let unreadable: readonly Range[] = [];
  let batch: number[] = [];
  for (let first = 0; first < end && total > 0; first += hasherBlocksMax) {
    const span = { first, end: Math.min(end, first + hasherBlocksMax) };
    await visitRows(files, span, work.signal, (row, block, others) => {
      if (isDue(row, block, others)) batch.push(block);
    });
    if (batch.length < hasherBlocksMax && span.end < end) continue;
    // The hasher counts only the blocks that hold data.
    const advance: Work['advance'] = (doneBytes, totalBytes) =>
      work.advance(
        done * hashBlockBytes + doneBytes,
        Math.max(done, total - batch.length) * hashBlockBytes + totalBytes,
      );
    const found = await readIntoTable(paths, header, batch, { bytesPerSecond }, { ...work, advance });
    unreadable = merged([...unreadable, ...found], 0);
    assertRepairable(unreadable);
    done += batch.length;
    batch = [];
  }
  return unreadable;
}

/** `header` is that of a fold before this call. Resolves to the parts that can't be read. */
export async function readIntoTable(
  paths: VolumePaths,
  { generation }: TableHeader,
  blocks: readonly number[],
  options: Pick<HashOptions, 'bytesPerSecond' | 'skipsQueue'>,
  work: Work,
): Promise<readonly Range[]> {
  if (blocks.length === 0) return [];
  const files = [tablePath(paths)] as const;
  const holes = new Set(blocks);
  function onHash(block: number, hash: string): Promise<void> {
    holes.delete(block);
    return visitRows(files, { first: block, end: block + 1 }, work.signal, (row) => afterRead(row, hash, generation));
  }
  const { unreadable } = await hashCopy(paths, work, { ...options, blocks, listsUnreadable: true, onHash });
  const span = { first: Math.min(...holes), end: Math.max(...holes) + 1 };
  await visitRows(files, span, work.signal, (row, block) =>
    holes.has(block) ? afterRead(row, zerosHash, generation) : row,
  );
  return unreadable;
}
