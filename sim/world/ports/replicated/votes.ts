// The simulated comparison and vote. They decide as the real ones do, and send one request at a time, so that faults
// can interrupt them.

import { allAgree, unreadableHash } from '../../../../cluster/objects/records/volumes/hash-table.ts';
import type { Row } from '../../../../cluster/objects/records/volumes/hash-table.ts';
import {
  decideBlock,
  differingBlocks,
  hashesAmong,
  judgeSurvey,
  lostWriteMessage,
  mayUseEntries,
  verdictOf,
  withEntries,
} from '../../../../cluster/objects/records/volumes/volume-votes.ts';
import type { Ballot, BlockOutcome } from '../../../../cluster/objects/records/volumes/volume-votes.ts';
import type { CompareCall, Electorate, StoreTarget, VoteCall } from '../../../../cluster/ports/replicated-storage.ts';
import { ask } from './network.ts';
import type { TransferContext } from './network.ts';
import { allBlocks, badSector, blockBytes, flushFile, hashOf, writeBlock } from './store.ts';
import type { Store } from './store.ts';
import { recordAgreement, rowOf, rowsAt } from './table.ts';

const stallMs = 10_000;
const unpublished = { ok: false, message: 'no hashes are published' } as const;

/** Returns a function that visits this node's store and then the targets, and passes on what it has found at each. */
function roundsOf(context: TransferContext, own: Store, { node, key }: Electorate, targets: readonly StoreTarget[]) {
  const session = own.export;
  const all = [{ node, address: { host: own.host, port: own.port }, export: session ?? '' }, ...targets];
  const isAlive = (): boolean => context.host.stores.get(context.volume) === own && own.export === session;
  return function round<T>(
    visit: (store: Store, node: string) => T,
    next: (found: T[]) => void,
    found: T[] = [],
  ): void {
    const target = all[found.length];
    if (!isAlive()) return context.reply({ ok: false, reason: 'aborted', message: 'the transfer was aborted' });
    if (target === undefined) return next(found);
    ask(
      context,
      { target, key },
      stallMs,
      () => true,
      (store) => visit(store, target.node),
      (result) => round(visit, next, [...found, result]),
    );
  };
}

export function compare(context: TransferContext, own: Store, call: CompareCall, changed: Iterable<number>): void {
  const round = roundsOf(context, own, call, [...call.targets, ...call.witnesses]);
  round(
    (store, node) => ({ node, published: store.published, table: rowsAt(store) }),
    (found) => {
      if (found.some(({ published }) => published?.hashes === undefined)) return context.reply(unpublished);
      const tables = found.map(({ table }) => table);
      const rows = new Map(call.table && allBlocks.map((block) => [block, tables.map((each) => rowOf(each, block))]));
      const ballots = found.map(({ node, published }, at) => ({
        node,
        value: call.table ? hashesAmong(rows, at) : (published?.hashes ?? {}),
        abstains: call.abstaining.includes(node),
      }));
      const members = ballots.slice(0, call.targets.length + 1);
      const witnesses = ballots.slice(members.length).map(({ value }) => value);
      const skipped = new Set([...changed, ...found.flatMap(({ published }) => published?.changed ?? [])]);
      if (call.table && own.table) recordAgreement(own.table, tables.slice(1, members.length), false);
      context.reply({ ok: true, ...judgeSurvey({ members, witnesses, skipped, rows, bytesIn: () => blockBytes }) });
    },
  );
}

export function vote(context: TransferContext, own: Store, call: VoteCall, recent: readonly number[]): void {
  const { fabric, host, volume, reply } = context;
  const round = roundsOf(context, own, call, call.targets);
  const usesEntries = mayUseEntries(call);
  const outcomes: BlockOutcome[] = [];
  let published: readonly Store['published'][] = [];
  let tables: readonly (readonly Row[])[] = [];

  const ballotsOn = (block: number, values: readonly number[]): Ballot<number>[] =>
    [call.node, ...call.targets.map(({ node }) => node)].map((node, at) => ({
      node,
      value: values[at] ?? 0,
      abstains: call.abstaining.includes(node),
      isUnreadable: published[at]?.hashes?.[block] === unreadableHash,
      hasRestarted: call.repairs?.restarted.includes(node) === true,
    }));

  function count(block: number, ballots: readonly Ballot<number>[], next: () => void): void {
    const surprise = ballots.find(({ value, isUnreadable }) => value === badSector && !isUnreadable);
    if (surprise !== undefined) return reply({ ok: false, node: surprise.node, message: 'input/output error' });
    const bad = ballots.filter(({ isUnreadable }) => isUnreadable).map(({ node }) => node);
    if (call.onlyUnreadable === true && bad.length === 0) return next();
    const isRecent =
      recent.includes(block) || (bad.length > 0 && published.some((each) => each?.changed?.includes(block)));
    const { winner, isUndecided, unreadable } = decideBlock(ballots, { isRecent, isFinal: call.isFinal, usesEntries });
    if (unreadable === 'recent-write') return reply({ ok: false, node: call.node, message: lostWriteMessage });
    const contents = unreadable === 'everywhere' && call.repairs?.zeroed.includes(block) ? 0 : winner?.value;
    const losers = ballots
      .filter(({ value, isUnreadable }) => contents !== undefined && !isUnreadable && value !== contents)
      .map(({ node }) => node);
    const isSaved = losers.length > 0 && usesEntries;
    if (isSaved && !host.hasRoomToSave()) return reply({ ok: false, message: 'no space left on device' });
    outcomes.push({
      block,
      isSaved,
      outvoted: isUndecided || isRecent ? [] : losers,
      undecidedBytes: isUndecided ? blockBytes : 0,
      rewritten: contents === undefined ? [] : bad,
      unreadable: contents === undefined ? bad : [],
    });
    round((store) => {
      if (contents === undefined || store.file.blocks[block] === contents) return;
      fabric.overwrites(volume, store.file, block, contents, isSaved);
      writeBlock(store, block, contents);
    }, next);
  }

  function decide([block, ...rest]: readonly number[]): void {
    if (block === undefined) {
      const verdict = verdictOf(outcomes, `/saved/${own.export}`);
      return round(
        ({ file }) => flushFile(file),
        () => reply({ ok: true, verdict }),
      );
    }
    round(
      ({ file }) => file.blocks[block] ?? 0,
      (values) => {
        const rows = tables.map((table, at) => ({ ...rowOf(table, block), found: hashOf(values[at] ?? 0) }));
        count(block, withEntries(ballotsOn(block, values), rows), () => decide(rest));
      },
    );
  }

  if (call.blocks !== null && call.repairs === undefined) return decide(call.blocks);
  round(
    (store) => ({ published: store.published, table: rowsAt(store) }),
    (found) => {
      published = found.map((each) => each.published);
      const hashes = published.flatMap((each) => (each?.hashes === undefined ? [] : [each.hashes]));
      if (hashes.length < found.length) return reply(unpublished);
      if (call.table === undefined) return decide(call.blocks ?? differingBlocks(hashes));
      tables = found.map(({ table }) => table);
      if (call.blocks === null && own.table) recordAgreement(own.table, tables.slice(1), false);
      decide(call.blocks ?? allBlocks.filter((block) => !allAgree(tables.map((table) => rowOf(table, block)))));
    },
  );
}
