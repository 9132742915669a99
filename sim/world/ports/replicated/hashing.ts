// Simulated hashing. It takes time, and a new export interrupts it. Without a table, its work is then lost.

import { needsRead, unreadableHash } from '../../../../cluster/objects/records/volumes/hash-table.ts';
import { unreadableAmong } from '../../../../cluster/objects/records/volumes/volume-votes.ts';
import type { Hashes } from '../../../../cluster/objects/records/volumes/volume-votes.ts';
import type { PublishCall } from '../../../../cluster/ports/replicated-storage.ts';
import type { TransferContext } from './network.ts';
import { allBlocks, diskBytesPerSecond, hashesOf } from './store.ts';
import type { Store } from './store.ts';
import { foldTable, readIntoTable, rowOf } from './table.ts';

const stepsMax = 20;

interface Hashing extends Pick<PublishCall, 'blocks' | 'bytesPerSecond' | 'listsUnreadable'> {
  /** False once it has been aborted. */
  isWanted(): boolean;
  advance?(percent: number): void;
}

/** Replies to the call if it fails. */
export function hashCopy(
  context: TransferContext,
  store: Store,
  hashing: Hashing,
  done: (hashes: Hashes) => void,
): void {
  const { fabric, host, volume, reply } = context;
  const { blocks, bytesPerSecond = diskBytesPerSecond, listsUnreadable } = hashing;
  const isQuick = blocks !== undefined || store.file.blocks.every((value) => value === 0);
  const totalMs = isQuick ? 0 : (host.hashMs * diskBytesPerSecond) / bytesPerSecond;
  const steps = Math.min(stepsMax, Math.ceil(totalMs / 1_000));

  function step(taken: number): void {
    if (host.stores.get(volume) !== store || !hashing.isWanted())
      return reply({ ok: false, reason: 'aborted', message: 'the transfer was aborted' });
    if (host.faults['bad-disk'] > 0) return reply({ ok: false, reason: 'source', message: 'input/output error' });
    if (taken < steps) {
      hashing.advance?.(Math.floor((100 * taken) / steps));
      return fabric.later(Math.ceil(totalMs / steps), () => step(taken + 1));
    }
    const hashes = hashesOf(store.file, blocks);
    if (listsUnreadable === true || unreadableAmong(hashes).length === 0) done(hashes);
    else reply({ ok: false, reason: 'source', message: 'input/output error' });
  }

  step(0);
}

export function publish(context: TransferContext, store: Store, call: PublishCall, changed: Iterable<number>): void {
  const session = store.export;
  const survey = { percent: 0 };
  store.survey = survey;
  const reply: TransferContext['reply'] = (result) => {
    if (store.survey === survey) store.survey = null;
    context.reply(result);
  };
  function offer(hashes?: Hashes): void {
    store.published = { ...(call.since !== null && { changed: [...changed] }), ...(hashes && { hashes }) };
    reply({ ok: true });
  }
  if (!call.hashes) return offer();
  const isWanted = (): boolean => store.export === session && store.survey === survey;
  const advance = (percent: number): void => void (survey.percent = percent);
  const { table: use } = call;
  if (use === undefined) return hashCopy({ ...context, reply }, store, { ...call, isWanted, advance }, offer);
  const table = foldTable(store, use);
  const blocks =
    call.blocks ?? allBlocks.filter((block) => needsRead(rowOf(table.rows, block), block, use, table.rounds));
  const bytesPerSecond = call.blocks === undefined ? call.bytesPerSecond : Infinity;
  readIntoTable({ ...context, reply }, store, table, { blocks, bytesPerSecond, isWanted, advance }, () => {
    // The table holds the hashes, so the publication lists only what can't be read.
    const unreadable = blocks.filter((block) => rowOf(table.rows, block).found === unreadableHash);
    offer(Object.fromEntries(unreadable.map((block) => [block, unreadableHash])));
  });
}

export function scan(context: TransferContext, store: Store): void {
  hashCopy(context, store, { listsUnreadable: true, isWanted: () => true }, (hashes) => {
    store.hasReadError = false;
    context.reply({ ok: true, unreadable: unreadableAmong(hashes) });
  });
}
