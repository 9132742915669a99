// The simulated comparison and vote. They decide as the real ones do, and send one request at a time, so that faults
// can interrupt them.

import {
  decideBlock,
  differingBlocks,
  judgeSurvey,
  lostWriteMessage,
  unreadableHash,
  verdictOf,
} from '../../../../cluster/objects/records/volumes/volume-votes.ts';
import type { Ballot, BlockOutcome } from '../../../../cluster/objects/records/volumes/volume-votes.ts';
import type { CompareCall, Electorate, StoreTarget, VoteCall } from '../../../../cluster/ports/replicated-storage.ts';
import { ask } from './network.ts';
import type { TransferContext } from './network.ts';
import { badSector, blockBytes, flushFile, writeBlock } from './store.ts';
import type { Store } from './store.ts';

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
    ({ published }, node) => ({ node, published }),
    (found) => {
      if (found.some(({ published }) => published?.hashes === undefined)) return context.reply(unpublished);
      const ballots = found.map(({ node, published }) => ({
        node,
        value: published?.hashes ?? {},
        abstains: call.abstaining.includes(node),
      }));
      const members = ballots.slice(0, call.targets.length + 1);
      const witnesses = ballots.slice(members.length).map(({ value }) => value);
      const skipped = new Set([...changed, ...found.flatMap(({ published }) => published?.changed ?? [])]);
      context.reply({ ok: true, ...judgeSurvey({ members, witnesses, skipped, bytesIn: () => blockBytes }) });
    },
  );
}

export function vote(context: TransferContext, own: Store, call: VoteCall, recent: readonly number[]): void {
  const { fabric, host, volume, reply } = context;
  const round = roundsOf(context, own, call, call.targets);
  const outcomes: BlockOutcome[] = [];
  let published: readonly Store['published'][] = [];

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
    const { winner, isUndecided, unreadable } = decideBlock(ballots, { isRecent, isFinal: call.isFinal });
    if (unreadable === 'recent-write') return reply({ ok: false, node: call.node, message: lostWriteMessage });
    const contents = unreadable === 'everywhere' && call.repairs?.zeroed.includes(block) ? 0 : winner?.value;
    const losers = ballots
      .filter(({ value, isUnreadable }) => contents !== undefined && !isUnreadable && value !== contents)
      .map(({ node }) => node);
    const isSaved = losers.length > 0 && (call.blocks !== null || isUndecided);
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
      (values) => count(block, ballotsOn(block, values), () => decide(rest)),
    );
  }

  if (call.blocks !== null && call.repairs === undefined) return decide(call.blocks);
  round(
    (store) => store.published,
    (found) => {
      published = found;
      const hashes = found.flatMap((each) => (each?.hashes === undefined ? [] : [each.hashes]));
      if (hashes.length < found.length) reply(unpublished);
      else decide(call.blocks ?? differingBlocks(hashes));
    },
  );
}
