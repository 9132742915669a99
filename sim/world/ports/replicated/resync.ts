// The simulated resync. It copies one block at a time, so that faults can interrupt it.

import { unreadableHash } from '../../../../cluster/objects/records/volumes/hash-table.ts';
import {
  damageMessage,
  differingBlocks,
  unreadableAmong,
  unreadableSourceMessage,
} from '../../../../cluster/objects/records/volumes/volume-votes.ts';
import type { Hashes } from '../../../../cluster/objects/records/volumes/volume-votes.ts';
import type { ResyncCall } from '../../../../cluster/ports/replicated-storage.ts';
import { hashCopy } from './hashing.ts';
import { ask } from './network.ts';
import type { TransferContext } from './network.ts';
import { badSector, blockBytes, flushFile, hashesOf, isSavedBeside, writeBlock } from './store.ts';
import type { Store } from './store.ts';
import { planByTables } from './table-resync.ts';
import type { TablePlan } from './table-resync.ts';
import { rowOf, rowsAt } from './table.ts';

/** Copying a block takes this long without a limit. */
const blockMs = 40;
const damageFound = { ok: false, reason: 'source', message: damageMessage } as const;
const readFailure = { ok: false, reason: 'source', message: 'input/output error' } as const;

export function resync(context: TransferContext, source: Store, call: ResyncCall): void {
  const { fabric, host, volume, reply } = context;
  const { ranges, stallMs, bytesPerSecond, ifUnreadable: rules } = call;
  const session = source.export;
  const isAlive = (): boolean => host.stores.get(volume) === source && source.export === session;
  const ours = 'since' in ranges ? source.marks.get(ranges.since) : [];
  if (ours === undefined && ranges.kind !== 'compared')
    return reply({ ok: false, reason: 'source', message: 'the mark is missing' });
  const baseline = ranges.kind === 'compared' && ours !== undefined ? source.published?.hashes : undefined;
  const unreadable: number[] = [];
  let theirs: Store['published'] = null;
  let tablePlan: TablePlan | undefined;

  function atTarget<T>(perform: (target: Store) => T, next: (result: T) => void, isDurable = false): void {
    ask(context, { ...call, isDurable }, stallMs, isAlive, perform, next);
  }

  function overwrite(target: Store, block: number, value: number): void {
    fabric.overwrites(
      volume,
      target.file,
      block,
      value,
      tablePlan?.saved.includes(block) || isSavedBeside(target.file, block),
    );
    writeBlock(target, block, value);
  }

  function damagedAmong(blocks: readonly number[]): number[] {
    if (ranges.kind !== 'compared' || baseline === undefined) return [];
    const written = [...(ours ?? []), ...(source.marks.get(ranges.passMark) ?? [])];
    const found = hashesOf(source.file);
    const hasChanged = (block: number): boolean =>
      found[block] !== baseline[block] && ![found[block], baseline[block]].includes(unreadableHash);
    return blocks.filter((block) => hasChanged(block) && !written.includes(block));
  }

  /** Applies the call's rules to blocks that the source can't read. */
  function settle(blocks: readonly number[], next: () => void): void {
    if (blocks.length === 0) return next();
    if (rules === undefined) return reply(readFailure);
    unreadable.push(...blocks);
    const changed = source.marks.get(rules.currentSince ?? '');
    const isUnwritten = (block: number): boolean =>
      changed !== undefined && !changed.has(block) && theirs?.changed?.includes(block) !== true;
    const isKept = (target: Store, block: number): boolean =>
      (isUnwritten(block) && target.file.blocks[block] !== badSector) || rules.kept.includes(block);
    atTarget(
      (target) => {
        const lost = blocks.filter((block) => !isKept(target, block));
        if (!lost.every((block) => rules.zeroed.includes(block))) return false;
        for (const block of lost) overwrite(target, block, 0);
        return true;
      },
      (isSettled) =>
        isSettled ? next() : reply({ ok: false, reason: 'unreadable', message: unreadableSourceMessage, unreadable }),
    );
  }

  function finish(blocks: readonly number[]): void {
    const damaged = damagedAmong(blocks);
    const rewrittenBlocks = ranges.kind === 'both' ? 0 : unreadableAmong(theirs?.hashes ?? {}).length;
    const result = {
      ok: true,
      bytes: blocks.length * blockBytes,
      ...(unreadable.length > 0 && { unreadable }),
      ...(rewrittenBlocks > 0 && { rewrittenBlocks }),
    } as const;
    flushFile(source.file);
    atTarget(
      (target) => {
        for (const each of damaged) writeBlock(target, each, 0);
        flushFile(target.file);
      },
      () => {
        if (tablePlan === undefined) reply(damaged.length > 0 ? damageFound : result);
        else tablePlan.recheck((mismatch) => reply({ ...result, ...(mismatch && { mismatch }) }));
      },
      true,
    );
  }

  function copy(blocks: readonly number[], at: number): void {
    if (!isAlive()) return reply({ ok: false, message: 'the transfer was aborted' });
    if (host.faults['bad-disk'] + host.faults.paused > 0) return reply(readFailure);
    const block = blocks[at];
    if (block === undefined) return finish(blocks);
    const value = source.file.blocks[block] ?? 0;
    const next = (): void => copy(blocks, at + 1);
    if (unreadable.includes(block)) return next();
    if (value === badSector) return settle([block], next);
    atTarget(
      (target) => overwrite(target, block, value),
      () => fabric.later(bytesPerSecond === null ? blockMs : (1000 * blockBytes) / bytesPerSecond, next),
    );
  }

  function copyDifferences(own: Hashes | undefined): void {
    if (theirs?.hashes === undefined || own === undefined) return reply({ ok: false, message: 'nothing is published' });
    const blocks = [...new Set([...differingBlocks([own, theirs.hashes]), ...(ours ?? [])])];
    if (damagedAmong(blocks).length > 0) return reply(damageFound);
    const stillUnreadable = unreadableAmong(own).filter((block) => source.file.blocks[block] === badSector);
    settle(baseline === undefined ? stillUnreadable : [], () => copy(blocks, 0));
  }

  function copyPlanned(plan: TablePlan): void {
    tablePlan = plan;
    const known = plan.blocks.filter((block) => rowOf(source.table?.rows, block).found === unreadableHash);
    settle(known, () => copy(plan.blocks, 0));
  }

  atTarget(
    (target) => ({ published: target.published, rows: rowsAt(target) }),
    ({ published, rows }) => {
      if (ranges.kind === 'ours') return copy([...(ours ?? [])], 0);
      theirs = published;
      if (ranges.kind === 'both') {
        if (published?.changed === undefined) return reply({ ok: false, message: 'nothing is published' });
        return copy([...new Set([...(ours ?? []), ...published.changed])], 0);
      }
      if (ranges.kind === 'tables') return planByTables(context, source, { ...call, ranges }, rows, copyPlanned);
      if (ranges.kind === 'published') return copyDifferences(source.published?.hashes);
      if (baseline !== undefined) return copyDifferences(baseline);
      hashCopy(context, source, { listsUnreadable: rules !== undefined, isWanted: isAlive }, copyDifferences);
    },
  );
}
