// Plans a resync by the tables of both copies, and finds the blocks that it would overwrite in doubt.

import { join } from 'node:path';
import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import { blankRow, holdsData, planBlock, wantsRecheck } from '../../../cluster/objects/records/volumes/hash-table.ts';
import type { Mismatch } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import { mustReportFirst } from '../../../cluster/objects/records/volumes/volume-doubt.ts';
import type { ResyncCall, TableRanges } from '../../../cluster/ports/replicated-storage.ts';
import { roomForBlocks, saveBlock, savedDirectory, sizeOf } from './copy-file.ts';
import { DoubtfulError } from './failure.ts';
import { readRange } from './nbd.ts';
import type { Remote } from './nbd.ts';
import { safeName } from './paths.ts';
import type { VolumePaths } from './paths.ts';
import { blockRange, touchesAny } from './ranges.ts';
import type { Range } from './ranges.ts';
import { drainStore, requireStore } from './store.ts';
import { changedRanges } from './survey.ts';
import { allOf, readHeader, visitRows } from './table-file.ts';
import { completeTable } from './table-reads.ts';
import { fetchTable, foldTable, tablePath } from './table.ts';
import type { Work } from './transfer-list.ts';
import type { ResyncPlan } from './unreadable-source.ts';

type Call = ResyncCall & { readonly ranges: TableRanges };

interface Differences extends Mismatch {
  readonly ranges: readonly Range[];
  /** The doubtful blocks in which the target holds data, and those in which it doesn't. */
  readonly toSave: readonly number[];
  readonly empty: readonly number[];
}

const { hashBlockBytes, savedBlocksMax } = volumeEngineLimits;

export async function planByTables(
  paths: VolumePaths,
  target: Remote,
  call: Call,
  work: Work,
): Promise<Pick<ResyncPlan, 'ranges' | 'unreadable' | 'recheck'>> {
  const isRecheckDue = wantsRecheck(call, readHeader(tablePath(paths))?.rounds ?? []);
  const targetTable = await fetchTable(paths, target, 0);
  const unreadable = await completeTable(paths, call.ranges.table, { targetTable }, work);
  const found = await confirmedDifferences(paths, targetTable, call, work);
  const { ranges, isDamaged, doubtfulBlocks, toSave } = found;
  const saved = await saveTargetBlocks(paths, target, call.ranges.doubted === undefined ? toSave : [], call, work);
  const mismatch = { isDamaged, doubtfulBlocks, ...listedField(found, call), ...(saved.blocks > 0 && { saved }) };
  if (mustReportFirst(mismatch, call.ranges)) throw new DoubtfulError(mismatch);
  async function recheck(): Promise<Mismatch | undefined> {
    if (!isDamaged && ranges.length > 0 && isRecheckDue) {
      await completeTable(paths, call.ranges.table, { targetTable, isRecheck: true }, work);
      const later = await confirmedDifferences(paths, targetTable, call, work);
      if (later.isDamaged)
        return { ...mismatch, isDamaged: true, doubtfulBlocks: later.doubtfulBlocks, ...listedField(later, call) };
    }
    return isMismatch(mismatch) ? mismatch : undefined;
  }
  return { ranges, unreadable, recheck };
}

function listedField({ toSave, empty, doubtfulBlocks }: Differences, call: Call): Pick<Mismatch, 'listed'> {
  if (doubtfulBlocks === 0 || call.ranges.doubted === undefined) return {};
  return { listed: { blocks: [...toSave, ...empty].slice(0, savedBlocksMax), held: toSave.length } };
}

/** A write that is still in flight looks like damage. */
async function confirmedDifferences(
  paths: VolumePaths,
  targetTable: string,
  call: Call,
  work: Work,
): Promise<Differences> {
  const found = await findDifferences(paths, targetTable, call, work);
  if (!isMismatch(found)) return found;
  await drainStore(paths);
  return findDifferences(paths, targetTable, call, work);
}

const isMismatch = ({ isDamaged, doubtfulBlocks }: Mismatch): boolean => isDamaged || doubtfulBlocks > 0;

async function findDifferences(paths: VolumePaths, targetTable: string, call: Call, work: Work): Promise<Differences> {
  const { table, isDisputed, hasAbsentCopy } = call.ranges;
  const header = await foldTable(paths, table, work);
  const since = requireStore(paths).marks.find((mark) => mark === call.ifUnreadable?.currentSince);
  const isWritten = touchesAny(since === undefined ? [] : await changedRanges(paths, since, work), hashBlockBytes);
  const ranges: { start: number; length: number }[] = [];
  const damaged: number[] = [];
  const unproven: number[] = [];
  const empty: number[] = [];
  let isDamaged = false;
  let doubtfulBlocks = 0;
  await visitRows([tablePath(paths), targetTable], allOf(header), work.signal, (row, block, [theirs = blankRow]) => {
    const plan = planBlock(row, theirs, { isWritten: isWritten(block), isDisputed, hasAbsentCopy });
    isDamaged ||= plan.isDamaged;
    if (plan.isDoubtful) doubtfulBlocks += 1;
    const held = plan.isDamaged ? damaged : unproven;
    const list = holdsData(theirs) ? held : empty;
    if (plan.isDoubtful && list.length < savedBlocksMax) list.push(block);
    if (!plan.isSent) return;
    const range = blockRange(block, hashBlockBytes, header.sizeBytes);
    const last = ranges.at(-1);
    if (last !== undefined && last.start + last.length === range.start) last.length += range.length;
    else ranges.push({ ...range });
  });
  return { ranges, toSave: [...damaged, ...unproven].slice(0, savedBlocksMax), empty, isDamaged, doubtfulBlocks };
}

/**
 * Below feature level 11, the target can't save its own blocks, so they are saved here.
 *
 * The attempts of one catch-up share a directory, and the first version of a block stays, since a later one may be half
 * overwritten. Saving ends at a full disk, which must not keep a volume from getting its copies back.
 */
async function saveTargetBlocks(
  paths: VolumePaths,
  target: Remote,
  toSave: readonly number[],
  call: Call,
  work: Work,
): Promise<NonNullable<Mismatch['saved']>> {
  const { file, sizeBytes } = requireStore(paths);
  const directory = join(savedDirectory(file), safeName(call.ranges.table.round ?? 'resync'));
  const scratch = join(target.keys, 'block');
  let room = toSave.length === 0 ? 0 : await roomForBlocks(paths.home);
  let blocks = 0;
  for (const block of toSave) {
    work.signal.throwIfAborted();
    work.advance(blocks * hashBlockBytes, toSave.length * hashBlockBytes);
    const range = blockRange(block, hashBlockBytes, sizeBytes);
    const path = join(directory, `${call.target.node}-at-${range.start}`);
    if ((await sizeOf(path)) !== range.length) {
      if (room <= 0) break;
      room -= 1;
      await readRange(target, range, scratch, call.stallMs);
      const isSaved = await saveBlock(scratch, path).then(
        () => true,
        () => false,
      );
      if (!isSaved) break;
    }
    blocks += 1;
  }
  return { blocks, directory };
}
