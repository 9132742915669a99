// Decides what the node of a volume's primary does for the other copies: resync them and compare them.

import { replicatedLimits } from '../../../cluster/limits/replicated-volumes.ts';
import {
  checkpointMark,
  comparisonRun,
  isOpen,
  isServing,
  passMark,
} from '../../../cluster/objects/replicated-volume.ts';
import type { Copy, Session, Transfer, VolumeRecord } from '../../../cluster/objects/replicated-volume.ts';
import type { ResyncRanges, StorageReply, StoreTarget } from '../../../cluster/ports/replicated-storage.ts';
import { isPrepared } from './store-tasks.ts';
import { copyHere, targetOf } from './view.ts';
import type { Memory, Task, View } from './view.ts';

export function primaryTasks(view: View): readonly Task[] {
  const { record, node } = view,
    own = copyHere(view);
  // Until its own store is fenced, an old writer may still change it.
  if (record?.primary !== node || own === undefined || !isPrepared(view, own)) return [];
  return record.copies.flatMap((copy) => {
    const target = targetOf(copy);
    if (copy === own || target === null || !isServing(copy)) return [];
    return [...resyncTasks(view, record, copy, target), ...compareTasks(view, record, copy, target)];
  });
}

/** A session gets one resync. If that fails, its writes may still land, so the leader must name another. */
function resyncTasks({ memory, status }: View, record: VolumeRecord, copy: Copy, target: StoreTarget): readonly Task[] {
  const { session, role } = copy;
  if (session === null || session.resync === 'none' || (role === 'member' && record.phase !== 'syncing')) return [];
  if (memory.transfers.some((each) => each.node === target.node && each.export === target.export)) return [];
  const key = `resync ${target.node} ${target.export}`;
  const done = (now: Memory, reply: StorageReply): Memory => ({
    ...now,
    transfers: [...now.transfers, transferOf(target, reply)],
  });
  if (role === 'learner' && status.store?.marks[passMark(session)] === undefined) {
    return [
      {
        key,
        command: { call: 'mark', mark: passMark(session) },
        done: (now, reply) => (reply.ok ? now : done(now, { ...reply, reason: 'source' })),
      },
    ];
  }
  const { rebuildBytesPerSecond, laterPassSpeedup, resyncStallMs: stallMs } = replicatedLimits;
  // While writes wait, the resync competes with nothing.
  const bytesPerSecond = isOpen(record) ? rebuildBytesPerSecond * (session.pass > 0 ? laterPassSpeedup : 1) : null;
  return [
    {
      key,
      done,
      command: { call: 'resync', target, key: record.key, ranges: rangesOf(copy, session), bytesPerSecond, stallMs },
    },
  ];
}

function rangesOf({ caughtUp }: Copy, { resync }: Session): ResyncRanges {
  if (typeof resync === 'number') return { kind: 'both', since: checkpointMark(resync) };
  return resync === 'caughtUp' ? { kind: 'ours', since: caughtUp ?? '' } : { kind: 'hashes' };
}

function transferOf({ node, export: name }: StoreTarget, reply: StorageReply): Transfer {
  if (reply.ok) return { node, export: name, outcome: 'synced', bytes: reply.bytes ?? 0 };
  return {
    node,
    export: name,
    outcome: 'failed',
    blame: reply.reason === 'source' ? 'source' : 'target',
    message: reply.message,
  };
}

function compareTasks({ memory }: View, record: VolumeRecord, copy: Copy, target: StoreTarget): readonly Task[] {
  const id = comparisonRun(record),
    { node } = target;
  if (id === null || copy.role !== 'member' || copy.report?.hashed !== id) return [];
  if (memory.compared.some((each) => each.id === id && each.node === node)) return [];
  return [
    {
      key: `compare ${node} ${id}`,
      command: { call: 'compare', target, key: record.key, since: checkpointMark(record.comparison?.since ?? 0) },
      done(now, reply) {
        const { bytes = 0, skippedBytes = 0 } = reply.ok ? reply : {};
        return {
          ...now,
          compared: [
            ...now.compared,
            { id, node, differingBytes: bytes, skippedBytes, failure: reply.ok ? null : reply.message },
          ],
        };
      },
    },
  ];
}
