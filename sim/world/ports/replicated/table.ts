// The simulated table of hashes. Like the real one, it lives with its store, and reaches the disk only when it is saved.

import {
  afterAgreement,
  afterRead,
  afterUncleanStop,
  afterWrite,
  blankRow,
  hasCooled,
  lacksEntry,
  unreadableHash,
  withRound,
} from '../../../../cluster/objects/records/volumes/hash-table.ts';
import type { Row, TableUse } from '../../../../cluster/objects/records/volumes/hash-table.ts';
import { volumeEngineLimits } from '../../../../cluster/limits/volume-engine.ts';
import type { RefreshCall } from '../../../../cluster/ports/replicated-storage.ts';
import { ask } from './network.ts';
import type { TransferContext } from './network.ts';
import { allBlocks, diskBytesPerSecond, flushFile, hashOf } from './store.ts';
import type { Store, Table } from './store.ts';

export interface Reading {
  readonly blocks: readonly number[];
  readonly bytesPerSecond?: number | undefined;
  /** False once it has been aborted. */
  isWanted(): boolean;
  advance?(percent: number): void;
}

const fetchMs = 10_000;

/** Loads the table if need be, and folds the store's writes into it. */
export function foldTable(store: Store, use: TableUse): Table {
  if (store.table?.id !== use.id) {
    const saved = store.file.table?.id === use.id ? store.file.table.rows : [];
    const rows = allBlocks.map((block) => afterUncleanStop(saved[block] ?? blankRow));
    store.table = { id: use.id, rows, generation: 0, refreshedAt: 0, rounds: [], written: new Set() };
  }
  const { table } = store;
  table.generation += 1;
  for (const block of table.written) table.rows[block] = afterWrite(rowOf(table.rows, block), table.generation);
  table.written.clear();
  table.rounds = withRound(table.rounds, use, table.generation);
  return table;
}

export const rowOf = (rows: readonly Row[] | undefined, block: number): Row => rows?.[block] ?? blankRow;

/** Reads one block after another into the table. Replies to the call if that fails. */
export function readIntoTable(
  { fabric, host, volume, reply }: TransferContext,
  store: Store,
  { rows, generation }: Table,
  { blocks, bytesPerSecond = diskBytesPerSecond, isWanted, advance }: Reading,
  done: () => void,
): void {
  const shareMs = Math.ceil((host.hashMs * diskBytesPerSecond) / bytesPerSecond / allBlocks.length);
  const isEmpty = store.file.blocks.every((value) => value === 0);

  function step(at: number): void {
    if (host.stores.get(volume) !== store || !isWanted())
      return reply({ ok: false, reason: 'aborted', message: 'the transfer was aborted' });
    if (host.faults['bad-disk'] > 0) return reply({ ok: false, reason: 'source', message: 'input/output error' });
    const block = blocks[at];
    if (block === undefined) return done();
    const hash = hashOf(store.file.blocks[block] ?? 0);
    const finish = (): void => {
      if (isWanted()) rows[block] = afterRead(rowOf(rows, block), hash, generation);
      step(at + 1);
    };
    if (shareMs === 0 || isEmpty) return finish();
    advance?.(Math.floor((100 * at) / blocks.length));
    // A block stands for its share of a large volume, of which the pod rewrites only a little.
    const { found, readAt } = rowOf(rows, block);
    fabric.later(found === null && readAt > 0 ? Math.ceil(shareMs / 20) : shareMs, finish);
  }

  step(0);
}

export function recordAgreement({ rows }: Table, others: readonly (readonly Row[])[], isComplete: boolean): void {
  for (const block of allBlocks) {
    const theirs = others.map((each) => rowOf(each, block));
    rows[block] = afterAgreement(rowOf(rows, block), theirs, isComplete);
  }
}

export function refreshTable(context: TransferContext, store: Store, call: RefreshCall): void {
  const { host, volume } = context;
  const { export: session, published } = store;
  const isWanted = (): boolean =>
    host.stores.get(volume) === store && store.export === session && !store.survey && store.published === published;
  const table = foldTable(store, call.table);
  const blocks = allBlocks.filter((block) => call.reads && hasCooled(rowOf(table.rows, block), table.refreshedAt));
  const { generation } = table;

  const reply: TransferContext['reply'] = (result) => {
    if (isWanted() && host.hasRoomToSave()) store.file.table = { id: table.id, rows: [...table.rows] };
    context.reply(result);
  };

  function fetch(others: readonly (readonly Row[])[]): void {
    const target = call.targets[others.length];
    if (target === undefined) recordAgreement(table, others, call.isComplete);
    const unreadable = allBlocks.filter((block) => rowOf(table.rows, block).found === unreadableHash);
    if (target === undefined || !table.rows.some(lacksEntry)) return reply({ ok: true, unreadable });
    const next = (rows: readonly Row[]): void => fetch([...others, rows]);
    ask({ ...context, reply }, { target, key: call.key }, fetchMs, () => true, rowsAt, next);
  }

  const reading = { blocks, isWanted, bytesPerSecond: volumeEngineLimits.refreshBytesPerSecond };
  readIntoTable(context, store, table, reading, () => {
    if (call.reads) table.refreshedAt = generation;
    fetch([]);
  });
}

export const rowsAt = ({ table }: Store): readonly Row[] => [...(table?.rows ?? [])];

/** At an orderly shutdown, so that the next store can go on with the table as it is. */
export function sealTable(store: Store): void {
  if (store.table === undefined) return;
  const table = foldTable(store, { id: store.table.id, unreadable: [] });
  flushFile(store.file);
  store.file.table = { id: table.id, rows: [...table.rows], sealed: structuredClone(table) };
}
