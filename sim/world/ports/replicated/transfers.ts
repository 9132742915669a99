// The simulated transfers. A resync copies one block at a time, so that faults can interrupt it.

import { damageMessage, differingBlocks } from '../../../../cluster/objects/records/volumes/volume-votes.ts';
import type { ResyncCall, TransferCall } from '../../../../cluster/ports/replicated-storage.ts';
import { ask, isReachable } from './network.ts';
import type { TransferContext } from './network.ts';
import { blockBytes, flushFile, hashesOf, writeBlock } from './store.ts';
import type { Store } from './store.ts';
import { compare, vote } from './votes.ts';

/** Copying a block takes this long without a limit. */
const blockMs = 40;
const damageFound = { ok: false, reason: 'source', message: damageMessage } as const;

export function transfer(context: TransferContext, call: Exclude<TransferCall, { call: 'time-round-trip' }>): void {
  const { host, volume, reply } = context,
    store = host.stores.get(volume);
  if (call.call === 'probe')
    return ask(
      context,
      call,
      call.timeoutMs,
      () => true,
      () => true,
      () => reply({ ok: true }),
    );
  if (call.call === 'greet') {
    const other = context.fabric.host(call.node);
    const isThere = [other?.stores.get(volume)?.host, other?.hostIP()].every((ip) => ip === call.address.host);
    if (other !== undefined && isThere && isReachable(context.fabric, host, other)) return reply({ ok: true });
    return context.fabric.later(call.timeoutMs, () => reply({ ok: false, message: 'no answer' }));
  }
  if (store === undefined) return reply({ ok: false, reason: 'source', message: 'the store does not run' });
  if (call.call === 'resync') return resync(context, store, call);
  const since = call.since === null ? [] : store.marks.get(call.since);
  if (since === undefined) return reply({ ok: false, reason: 'source', message: `there is no mark ${call.since}` });
  if (call.call === 'compare') return compare(context, store, call, since);
  if (call.call === 'vote') return vote(context, store, call, [...since]);
  if (call.hashes && host.faults['bad-disk'] > 0) return reply({ ok: false, message: 'input/output error' });
  store.published = {
    ...(call.since !== null && { changed: [...since] }),
    ...(call.hashes && { hashes: hashesOf(store.file) }),
  };
  reply({ ok: true });
}

function resync(context: TransferContext, source: Store, call: ResyncCall): void {
  const { fabric, host, volume, reply } = context,
    { ranges, stallMs, bytesPerSecond } = call,
    session = source.export;
  const isAlive = (): boolean => host.stores.get(volume) === source && source.export === session;
  const ours = 'since' in ranges ? source.marks.get(ranges.since) : [];
  if (ours === undefined && ranges.kind !== 'compared')
    return reply({ ok: false, reason: 'source', message: 'the mark is missing' });
  const baseline = ranges.kind === 'compared' && ours !== undefined ? source.published?.hashes : undefined;

  function damagedAmong(blocks: readonly number[]): number[] {
    if (ranges.kind !== 'compared' || baseline === undefined) return [];
    const written = [...(ours ?? []), ...(source.marks.get(ranges.passMark) ?? [])];
    const found = hashesOf(source.file);
    return blocks.filter((block) => found[block] !== baseline[block] && !written.includes(block));
  }

  function copy(blocks: readonly number[], at: number): void {
    if (!isAlive()) return reply({ ok: false, message: 'the transfer was aborted' });
    if (host.faults['bad-disk'] + host.faults.paused > 0)
      return reply({ ok: false, reason: 'source', message: 'input/output error' });
    const block = blocks[at];
    if (block === undefined) {
      const damaged = damagedAmong(blocks);
      flushFile(source.file);
      return ask(
        context,
        call,
        stallMs,
        isAlive,
        (target) => {
          for (const each of damaged) writeBlock(target, each, 0);
          flushFile(target.file);
        },
        () => reply(damaged.length > 0 ? damageFound : { ok: true, bytes: blocks.length * blockBytes }),
      );
    }
    const value = source.file.blocks[block] ?? 0;
    ask(
      context,
      call,
      stallMs,
      isAlive,
      (target) => {
        fabric.overwrites(volume, target.file, block, value);
        writeBlock(target, block, value);
      },
      () =>
        fabric.later(bytesPerSecond === null ? blockMs : (1000 * blockBytes) / bytesPerSecond, () =>
          copy(blocks, at + 1),
        ),
    );
  }

  ask(
    context,
    call,
    stallMs,
    isAlive,
    ({ published }) => published,
    (published) => {
      const changed = [...(ours ?? [])];
      if (ranges.kind === 'ours') return copy(changed, 0);
      if (ranges.kind === 'both' && published?.changed !== undefined)
        return copy([...new Set([...changed, ...published.changed])], 0);
      const own = ranges.kind === 'published' ? source.published?.hashes : (baseline ?? hashesOf(source.file));
      if (ranges.kind === 'both' || published?.hashes === undefined || own === undefined)
        return reply({ ok: false, message: 'nothing is published' });
      const blocks = [...new Set([...differingBlocks([own, published.hashes]), ...changed])];
      if (damagedAmong(blocks).length > 0) return reply(damageFound);
      copy(blocks, 0);
    },
  );
}
