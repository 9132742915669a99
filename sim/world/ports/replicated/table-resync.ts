// Plans a simulated resync by the tables of both copies.

import {
  holdsData,
  needsRead,
  needsRecheck,
  planBlock,
  wantsRecheck,
} from '../../../../cluster/objects/records/volumes/hash-table.ts';
import type { BlockPlan, Row } from '../../../../cluster/objects/records/volumes/hash-table.ts';
import type { Mismatch } from '../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { mustReportFirst } from '../../../../cluster/objects/records/volumes/volume-doubt.ts';
import { doubtfulBlocksMessage } from '../../../../cluster/objects/records/volumes/volume-votes.ts';
import type { ResyncCall, TableRanges } from '../../../../cluster/ports/replicated-storage.ts';
import type { TransferContext } from './network.ts';
import { allBlocks } from './store.ts';
import type { Store } from './store.ts';
import { foldTable, readIntoTable, rowOf } from './table.ts';

export interface TablePlan {
  readonly blocks: readonly number[];
  readonly saved: readonly number[];
  /** For after the copying: reads the sent blocks again, and passes on all that the resync has found. */
  recheck(next: (mismatch: Mismatch | undefined) => void): void;
}

/** Replies to the call if it can't go on. */
export function planByTables(
  context: TransferContext,
  source: Store,
  { ranges, ifUnreadable, bytesPerSecond }: ResyncCall & { readonly ranges: TableRanges },
  theirs: readonly Row[],
  done: (plan: TablePlan) => void,
): void {
  const isRecheckDue = wantsRecheck({ ranges, bytesPerSecond }, source.table?.rounds ?? []);
  const session = source.export;
  const table = foldTable(source, ranges.table);
  const unread = allBlocks.filter((block) =>
    needsRead(rowOf(table.rows, block), block, ranges.table, table.rounds, rowOf(theirs, block)),
  );

  function readAndPlan(blocks: readonly number[], next: (plans: readonly BlockPlan[]) => void): void {
    const reading = { blocks, isWanted: () => source.export === session };
    readIntoTable(context, source, foldTable(source, ranges.table), reading, () => {
      const { rows } = foldTable(source, ranges.table);
      const written = source.marks.get(ifUnreadable?.currentSince ?? '');
      next(
        rows.map((row, block) =>
          planBlock(row, rowOf(theirs, block), { ...ranges, isWritten: written?.has(block) === true }),
        ),
      );
    });
  }

  const isHeld = (block: number): boolean => holdsData(rowOf(theirs, block));

  function mismatchOf(plans: readonly BlockPlan[]): Mismatch {
    const doubtful = allBlocks.filter((block) => plans[block]?.isDoubtful);
    const held = doubtful.filter(isHeld);
    const listed = { blocks: [...held, ...doubtful.filter((block) => !isHeld(block))], held: held.length };
    return {
      isDamaged: plans.some(({ isDamaged }) => isDamaged),
      doubtfulBlocks: doubtful.length,
      ...(doubtful.length > 0 && ranges.doubted !== undefined && { listed }),
    };
  }

  function recheck(mismatch: Mismatch, next: Parameters<TablePlan['recheck']>[0]): void {
    const known = mismatch.isDamaged || mismatch.doubtfulBlocks > 0 ? mismatch : undefined;
    if (mismatch.isDamaged || !isRecheckDue) return next(known);
    const { rows } = foldTable(source, ranges.table);
    const sent = allBlocks.filter((block) => needsRecheck(rowOf(rows, block), rowOf(theirs, block)));
    readAndPlan(sent, (plans) => {
      if (plans.some(({ isDamaged }) => isDamaged)) next({ ...mismatch, ...mismatchOf(plans) });
      else next(known);
    });
  }

  readAndPlan(unread, (plans) => {
    const held = allBlocks.filter((block) => plans[block]?.isDoubtful && isHeld(block));
    const saved = ranges.doubted === undefined && context.host.hasRoomToSave() ? held : [];
    const mismatch: Mismatch = {
      ...mismatchOf(plans),
      ...(saved.length > 0 && { saved: { blocks: saved.length, directory: '/saved/resync' } }),
    };
    if (mustReportFirst(mismatch, ranges))
      return context.reply({ ok: false, reason: 'doubtful', message: doubtfulBlocksMessage, mismatch });
    const blocks = allBlocks.filter((block) => plans[block]?.isSent);
    done({ blocks, saved, recheck: (next) => recheck(mismatch, next) });
  });
}
