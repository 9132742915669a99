// Decides when a node refreshes the table of hashes beside its copy, and how other calls use that table.

import { replicatedLimits } from '../../../cluster/limits/replicated-volumes.ts';
import type { TableUse } from '../../../cluster/objects/records/volumes/hash-table.ts';
import { isComparing, isOpen, writeSet } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { Copy, VolumeRecord } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import { hasBadSectors, unionOf, unreadableOn } from '../../../cluster/objects/records/volumes/unreadable-blocks.ts';
import type { RefreshCall } from '../../../cluster/ports/replicated-storage.ts';
import { copyHere, targetOf } from './view.ts';
import type { Memory, Task, View } from './view.ts';

/** A refresh runs at intervals, and after a comparison, whose hashes it turns into entries. */
export function tableTasks(view: View): readonly Task[] {
  const { record, memory, status, nowMs } = view;
  const own = copyHere(view);
  if (record === null || own?.role !== 'member' || !mayRefresh(record)) return [];
  const { table } = tableField(record, own);
  if (table === undefined || status.store?.run !== own.run || status.store.export !== own.session?.export) return [];
  const members = writeSet(record);
  const targets = members.filter((copy) => copy !== own).flatMap((copy) => targetOf(copy) ?? []);
  if (targets.length < members.length - 1) return [];
  const compared = record.comparison?.id;
  const reads = compared === memory.refreshedAfter;
  if (reads && nowMs < (memory.refreshAtMs ?? Infinity)) return [];
  const isComplete = members.length === record.copies.length;
  const command: RefreshCall = { call: 'refresh-table', table, targets, key: record.key, isComplete, reads };
  const done: Task['done'] = (now, reply) => {
    if (!reply.ok && reply.reason === 'aborted') return now;
    const unreadable = unionOf(table.unreadable, reply.unreadable ?? []);
    const scan = { id: `${own.run}/refresh/${Math.floor(nowMs)}`, copy: own.id, unreadable };
    const hasNews = unreadable.length > table.unreadable.length;
    const failedRun = !reply.ok && reply.reason === 'source' ? own.run : null;
    const refreshed = { checkpoint: record.checkpoint, failedRun };
    return {
      ...now,
      refreshedAfter: compared,
      refreshAtMs: undefined,
      refreshed: reads ? refreshed : undefined,
      ...(hasNews && { scan }),
    };
  };
  return [{ key: 'table', command, done }];
}

export const withRefreshTime = (memory: Memory, nowMs: number): Memory =>
  memory.refreshAtMs === undefined ? { ...memory, refreshAtMs: nowMs + replicatedLimits.tableRefreshMs } : memory;

/** Reading a bitmap would cancel a snapshot that isn't lasting. */
function mayRefresh(record: VolumeRecord): boolean {
  if (record.attachment !== null && record.attachment.hasLastingSnapshots !== true) return false;
  return isOpen(record) && !isComparing(record) && record.copies.length > 1;
}

/** The field that tells the engine which table of hashes to use. Empty until the volume has tables. */
export function tableField({ tables }: VolumeRecord, copy: Copy, round?: string): { readonly table?: TableUse } {
  if (tables === undefined) return {};
  const id = `${tables}-${copy.rollbacks ?? 0}`;
  return { table: { id, unreadable: unreadableOn(copy), ...(round !== undefined && { round }) } };
}

/** A disk that has failed may have lost what was read from it, so each failure makes its copy read everything again. */
export function roundAfterFailure(copy: Copy): string | undefined {
  const { fault, lastMark } = copy;
  if (fault === null || fault.lacksSource === true) return undefined;
  return fault.isUnreachable === undefined || hasBadSectors(copy) ? `failure ${lastMark} ${fault.count}` : undefined;
}
