// Starts the simulated transfers.

import type { SaveCall, TransferCall } from '../../../../cluster/ports/replicated-storage.ts';
import { publish, scan } from './hashing.ts';
import { ask, isReachable } from './network.ts';
import type { TransferContext } from './network.ts';
import { resync } from './resync.ts';
import type { Store } from './store.ts';
import { refreshTable } from './table.ts';
import { compare, vote } from './votes.ts';

export function transfer(context: TransferContext, call: Exclude<TransferCall, { call: 'time-round-trip' }>): void {
  const { host, volume, reply } = context,
    store = host.stores.get(volume);
  if (call.call === 'probe')
    return ask(
      context,
      { ...call, isDurable: call.request === 'flush' },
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
  if (call.call === 'save-blocks') return saveBlocks(context, store, call);
  if (call.call === 'scan') return scan(context, store);
  if (call.call === 'refresh-table') return refreshTable(context, store, call);
  const since = call.since === null ? [] : store.marks.get(call.since);
  if (since === undefined) return reply({ ok: false, reason: 'source', message: `there is no mark ${call.since}` });
  if (call.call === 'compare') return compare(context, store, call, since);
  if (call.call === 'vote') return vote(context, store, call, [...since]);
  publish(context, store, call, since);
}

function saveBlocks({ host, reply }: TransferContext, { file }: Store, { name, blocks, keeps }: SaveCall): void {
  if (host.faults.paused > 0) return reply({ ok: false, message: 'the store does not answer' });
  const kept = Object.entries(file.doubtful ?? {}).filter(([each]) => keeps.includes(each));
  const saved = { ...file.doubtful?.[name] };
  const canSave = host.hasRoomToSave() && host.faults['bad-disk'] === 0;
  if (canSave) for (const block of blocks) saved[block] ??= file.blocks[block] ?? 0;
  file.doubtful = { ...Object.fromEntries(kept), [name]: saved };
  const missed = blocks.filter((block) => saved[block] === undefined).length;
  reply({ ok: true, saved: { name, directory: `/doubts/${name}`, blocks: blocks.length - missed, missed } });
}
