// The simulated resync, comparison and probe. A resync copies one block at a time, so that faults can interrupt it.

import type { ResyncCall, StorageReply, StoreTarget, TransferCall } from '../../../cluster/ports/replicated-storage.ts';
import { sendRequest } from './network.ts';
import type { StorageFabric, StorageHost } from './network.ts';
import { allBlocks, blockBytes, flushFile, writeBlock } from './store.ts';
import type { Store } from './store.ts';

export interface TransferContext {
  readonly fabric: StorageFabric;
  readonly host: StorageHost;
  readonly volume: string;
  readonly reply: (reply: StorageReply) => void;
}

/** Copying a block takes this long without a limit. */
const blockMs = 40;
const compareStallMs = 10_000;

export function transfer(context: TransferContext, call: TransferCall): void {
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
  if (store === undefined) return reply({ ok: false, reason: 'source', message: 'the store does not run' });
  if (call.call === 'resync') return resync(context, store, call);
  const changed = call.since === null ? undefined : store.marks.get(call.since);
  if (call.since !== null && changed === undefined)
    return reply({ ok: false, reason: 'source', message: `there is no mark ${call.since}` });
  if (call.call === 'publish') {
    if (changed === undefined && host.faults['bad-disk'] > 0)
      return reply({ ok: false, message: 'input/output error' });
    store.published = changed === undefined ? { hashes: [...store.file.blocks] } : { changed: [...changed] };
    return reply({ ok: true });
  }
  ask(
    context,
    call,
    compareStallMs,
    () => true,
    ({ published }) => published,
    (published) => {
      if (published === null || !('hashes' in published))
        return reply({ ok: false, message: 'no hashes are published' });
      const differing = allBlocks.filter(
        (block) => !changed?.has(block) && published.hashes[block] !== store.file.blocks[block],
      );
      reply({ ok: true, bytes: differing.length * blockBytes, skippedBytes: (changed?.size ?? 0) * blockBytes });
    },
  );
}

/** One request, which fails the transfer if it gets an error or no answer. */
function ask<T>(
  { fabric, host, volume, reply }: TransferContext,
  { target, key }: { readonly target: StoreTarget; readonly key: string },
  timeoutMs: number,
  isAlive: () => boolean,
  perform: (store: Store) => T,
  next: (result: T) => void,
): void {
  let isOpen = true;
  fabric.later(timeoutMs, () => {
    if (isOpen) reply({ ok: false, message: `no answer within ${timeoutMs} ms` });
    isOpen = false;
  });
  sendRequest(fabric, {
    from: host,
    volume,
    target,
    key,
    perform,
    isWanted: () => isOpen && isAlive(),
    done(result) {
      isOpen = false;
      if (result === 'error') reply({ ok: false, message: 'input/output error' });
      else next(result);
    },
  });
}

function resync(context: TransferContext, source: Store, call: ResyncCall): void {
  const { fabric, host, volume, reply } = context,
    { ranges, stallMs, bytesPerSecond } = call,
    session = source.export;
  const isAlive = (): boolean => host.stores.get(volume) === source && source.export === session;
  const ours = ranges.kind === 'hashes' ? [] : source.marks.get(ranges.since);
  if (ours === undefined) return reply({ ok: false, reason: 'source', message: 'the mark is missing' });

  function copy(blocks: readonly number[], at: number): void {
    if (!isAlive()) return reply({ ok: false, message: 'the transfer was aborted' });
    if (host.faults['bad-disk'] + host.faults.paused > 0)
      return reply({ ok: false, reason: 'source', message: 'input/output error' });
    const block = blocks[at];
    if (block === undefined) {
      flushFile(source.file);
      return ask(
        context,
        call,
        stallMs,
        isAlive,
        ({ file }) => flushFile(file),
        () => reply({ ok: true, bytes: blocks.length * blockBytes }),
      );
    }
    const value = source.file.blocks[block] ?? 0;
    ask(
      context,
      call,
      stallMs,
      isAlive,
      (target) => writeBlock(target, block, value),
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
      const changed = [...ours];
      if (ranges.kind === 'ours') return copy(changed, 0);
      if (ranges.kind === 'both' && published !== null && 'changed' in published)
        return copy([...new Set([...changed, ...published.changed])], 0);
      if (ranges.kind === 'both' || published === null || !('hashes' in published))
        return reply({ ok: false, message: 'nothing is published' });
      copy(
        allBlocks.filter((block) => published.hashes[block] !== source.file.blocks[block]),
        0,
      );
    },
  );
}
