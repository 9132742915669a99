// Decides what to do next for a node's copy of a replicated volume.

import { replicatedLimits } from '../../../cluster/limits/replicated-volumes.ts';
import {
  checkpointMark,
  comparisonBefore,
  comparisonRun,
  hashRun,
  isChecked,
  passMark,
} from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { Copy, VolumeRecord } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { PublishCall, StoreCall, TransferCall } from '../../../cluster/ports/replicated-storage.ts';
import { savedNames } from './save-tasks.ts';
import { roundAfterFailure, tableField } from './table-tasks.ts';
import { copyHere } from './view.ts';
import type { Memory, Task, View } from './view.ts';

export function storeTasks(view: View): readonly Task[] {
  const {
      node,
      record,
      memory,
      status: { store },
    } = view,
    copy = copyHere(view);
  const retired = record?.retired.find((each) => each.node === node && each.id !== memory.deleted);
  if (record !== null && retired !== undefined) return [deletionTask(record, retired.id)];
  if (store !== null && store.copy !== copy?.id) return [{ key: 'store', command: { call: 'close-store' } }];
  if (record === null || copy === undefined) return [];
  // The old address may still work, so a member keeps it until it fails. Without writes, only a comparison shows that.
  const hasFailed = copy.fault !== null || record.comparison?.blamedNode === node;
  if (store === null || (store.hasMoved && (copy.role !== 'member' || hasFailed))) {
    // The leader learns of a copy's first run before anything is written to it.
    return [
      reported('store', null, {
        call: 'open-store',
        copy: copy.id,
        sizeBytes: record.sizeBytes,
        create: copy.run === null,
        ...(copy.takenFrom !== undefined && { takenFrom: copy.takenFrom }),
      }),
    ];
  }
  // A restarted store may have lost writes, so it must not answer in a session of its previous run.
  if (store.run !== copy.run) return [];
  const { session } = copy;
  if (session !== null && store.export !== session.export) {
    return [
      reported('store', session.export, {
        call: 'serve',
        export: session.export,
        key: record.key,
        sizeBytes: record.sizeBytes,
        ticks: isChecked(record),
        writeThrough: record.offersWriteThrough === true,
        forOlderWriters: record.syncsAfterWrite !== true,
      }),
    ];
  }
  return [...markTasks(view, record, copy), ...publishTasks(view, record, copy)];
}

function deletionTask(record: VolumeRecord, copy: string): Task {
  const isGone = record.phase === 'deleted' && record.retained === undefined;
  const keepsDoubtful = !isGone && savedNames(record, copy).length > 0;
  return {
    key: 'store',
    command: { call: 'delete-copy', copy, ...(keepsDoubtful && { keepsDoubtful }) },
    done: (now, { ok }) => (ok ? { ...now, deleted: copy } : now),
  };
}

/** A store that fails a read doesn't say where, so its node reads the whole copy. A new epoch doesn't interrupt that. */
export function scanTasks(view: View): readonly Task[] {
  const { record, status, nowMs } = view;
  const copy = copyHere(view);
  const { store } = status;
  if (record?.repairsBlocks !== true || store?.hasReadError !== true || store.copy !== copy?.id) return [];
  if (nowMs < (view.memory.scanAgainMs ?? 0) && !mayFindMore(view.memory, copy)) return [];
  const id = `${store.run}/${Math.floor(nowMs)}`;
  return [
    {
      key: 'scan',
      command: { call: 'scan' },
      // A copy that fails its scan stays in use, since it may be the last. Its `hasReadError` stays too.
      done: (memory, reply) => ({
        ...memory,
        scanAgainMs: nowMs + replicatedLimits.unreadableRetryMs,
        scan: reply.ok ? { id, copy: copy.id, unreadable: reply.unreadable ?? [] } : undefined,
      }),
    },
  ];
}

/** A pod that waits for a lost block keeps reading it, which must not keep the whole disk busy with scans. */
function mayFindMore({ scan }: Memory, copy: Copy): boolean {
  if (scan === undefined) return false;
  if (scan.copy !== copy.id) return true;
  return copy.lastScan === scan.id && !scan.unreadable.some((block) => copy.unreadable?.includes(block));
}

/** Whether the copy is ready for what its session is about. */
export function isPrepared({ status: { store }, memory }: View, { run, session }: Copy): boolean {
  if (session === null || store?.run !== run || store.export !== session.export) return false;
  return session.resync === 'none' || session.resync === 'caughtUp' || memory.published === session.export;
}

/** A task whose failure is reported as a problem of the copy. */
function reported(
  key: string,
  session: string | null,
  command: StoreCall | TransferCall,
  learned: Partial<Memory> = {},
): Task {
  return {
    key,
    command,
    done(memory, reply) {
      if (reply.ok)
        return { ...memory, ...learned, problem: memory.problem?.export === session ? null : memory.problem };
      if (reply.reason === 'aborted') return memory;
      const problem = { export: session, missing: reply.reason === 'missing', message: reply.message };
      return { ...memory, problem: command.call === 'open-store' ? { ...problem, copy: command.copy } : problem };
    },
  };
}

function markTasks({ status: { store } }: View, record: VolumeRecord, { role, session }: Copy): readonly Task[] {
  const held = Object.keys(store?.marks ?? {}),
    mark = checkpointMark(record.mark);
  const isAsked =
    role === 'member' && session !== null && (record.phase === 'marking' || record.phase === 'checkpointing');
  if (isAsked && !held.includes(mark))
    return [reported('store', session.export, { call: 'mark', mark, serial: record.mark })];
  const needed = neededMarks(record),
    marks = held.filter((each) => !needed.includes(each)).sort();
  return marks.length === 0 ? [] : [{ key: 'store', command: { call: 'unmark', marks } }];
}

/** An absent copy's last checkpoint is kept, so that it needs only what has changed since. */
export function neededMarks(record: VolumeRecord): readonly string[] {
  const { copies, mark, checkpoint, comparison } = record;
  const numbers = [
    mark,
    checkpoint,
    ...copies.flatMap(({ base }) => base ?? []),
    ...copies.flatMap(({ agreed }) => agreed?.since ?? []),
    ...(comparison?.state === 'running' ? [comparison.since] : []),
    ...copies.flatMap((copy) => comparisonBefore(record, copy)?.since ?? []),
  ];
  return [
    ...numbers.map(checkpointMark),
    ...copies.flatMap(({ caughtUp }) => caughtUp ?? []),
    ...copies.flatMap(({ role, session }) => (role === 'learner' && session !== null ? passMark(session) : [])),
  ];
}

function publishTasks(view: View, record: VolumeRecord, copy: Copy): readonly Task[] {
  const { session } = copy,
    run = hashRun(record, copy);
  if (session === null) return [];
  const since = typeof session.resync === 'number' ? checkpointMark(session.resync) : null;
  const tolerance = record.repairsBlocks && { listsUnreadable: true };
  if (!isPrepared(view, copy)) {
    const table = since === null && tableField(record, copy, roundAfterFailure(copy));
    const command = { call: 'publish', since, hashes: since === null, ...tolerance, ...table } as const;
    return [reported(`publish ${session.export}`, session.export, command, { published: session.export })];
  }
  if (run === null || view.memory.hashed === run) return [];
  const comparison = run === comparisonRun(record) ? record.comparison : null;
  const command: PublishCall = {
    call: 'publish',
    hashes: true,
    since: comparison && checkpointMark(comparison.since),
    ...tolerance,
    ...tableField(record, copy, roundOf(record, copy)),
    // This replaces the ranges that the copy has published for the resync after the vote, so it repeats them.
    ...(record.phase === 'comparing' && record.vote?.blocks && { blocks: record.vote.blocks, since }),
    ...(comparison?.origin === 'scrub' && { bytesPerSecond: replicatedLimits.scrubBytesPerSecond }),
  };
  return [reported(`hash ${run}`, session.export, command, { hashed: run })];
}

/** A scrub, or a comparison that a user has asked for, looks for new damage. So it trusts no earlier read. */
function roundOf({ phase, comparison }: VolumeRecord, copy: Copy): string | undefined {
  if (phase === 'comparing') return roundAfterFailure(copy);
  return comparison?.state === 'running' && comparison.origin !== 'resync' ? comparison.id : undefined;
}
