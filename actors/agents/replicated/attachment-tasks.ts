// Decides what to do next on the node where a replicated volume is mounted, or was: its writer, its front and its
// file system.

import { replicatedLimits } from '../../../cluster/limits/replicated-volumes.ts';
import { hasMark, isChecked, isOpen, writeSet } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import type {
  CopyFailure,
  Attachment,
  VolumeRecord,
} from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import { addressText } from '../../../cluster/objects/records/volumes/volume-reach.ts';
import type { DeviceCall, StoreTarget, WriterStatus } from '../../../cluster/ports/replicated-storage.ts';
import { hasBetterReader, readerOf } from './reader.ts';
import { attachmentHere, emptyMemory, targetOf } from './view.ts';
import type { DeviceMemory, Memory, Task, View } from './view.ts';

export function attachmentTasks(view: View): readonly Task[] {
  const {
      record,
      memory: { device },
      status: { front, writer },
    } = view,
    attachment = attachmentHere(view);
  const stopWriter: readonly Task[] = writer === null ? [] : [{ key: 'writer', command: { call: 'stop-writer' } }];
  // A front of another attachment would send its old writes to the next writer.
  const isStale = front !== null && front.attachment !== attachment?.id;
  if (record === null || attachment === null || isStale || device.state === 'failed' || device.state === 'released') {
    const abort: readonly Task[] = front === null ? [] : [{ key: 'abort', command: { call: 'detach', force: true } }];
    const mayRun = device.state !== 'released' && !device.isCleared && device.pods.length > 0;
    return [...abort, ...stopWriter, ...(mayRun ? vacate(device, true, 'isCleared') : [])];
  }
  if (writer !== null && writer.epoch !== record.epoch) return stopWriter;
  // A writer can't change its reader. The front holds I/O until the next epoch, for which this node then asks.
  if (writer !== null && hasBetterReader(record, view.node, writer)) return stopWriter;
  if (attachment.writeMode === 'undecided') return [...stopWriter, ...roundTripTasks(view, record, attachment)];
  return [
    ...writerTasks(view, record, attachment),
    ...barrierTasks(view, attachment),
    ...writeBackTasks(view, attachment),
    ...deviceTasks(view, record, attachment),
  ];
}

const writesThrough = ({ writeMode }: Attachment): boolean => writeMode === 'through';

/**
 * Turns the block device's write barriers back on when the attachment leaves write-through mode. Until the barriers are
 * back, every writer keeps syncing each write, whatever the attachment's mode says.
 */
function barrierTasks({ status: { front, writer } }: View, attachment: Attachment): readonly Task[] {
  if (writer === null || front?.skipsFlushes !== true) return [];
  if (writesThrough(attachment) && front.writeThroughProblem === undefined) return [];
  return [{ key: `barriers ${attachment.id}`, command: { call: 'restore-barriers' } }];
}

/** Restarts a missing write-back daemon. `intervalMs` prevents a tight loop if the daemon keeps dying at once. */
function writeBackTasks({ status: { front } }: View, { id }: Attachment): readonly Task[] {
  if (front?.lacksWriteBack !== true) return [];
  return [
    { key: `write-back ${id}`, command: { call: 'mount', grow: false }, intervalMs: replicatedLimits.activePollMs },
  ];
}

/** The leader chooses the write mode from this measurement, which runs while the epoch is being prepared. */
function roundTripTasks(
  { node, memory }: View,
  record: VolumeRecord,
  { id, hasKernelRoundTrip }: Attachment,
): readonly Task[] {
  if (record.phase === 'blocked' || memory.device.roundTripUs !== undefined) return [];
  const addresses = record.copies
    .filter((copy) => copy.node !== node && copy.role !== 'idle')
    .flatMap(({ report }) => report?.store?.address ?? []);
  return [
    {
      key: `round trip ${id}`,
      command: {
        call: 'time-round-trip',
        addresses,
        timeoutMs: replicatedLimits.stallMs,
        ...(hasKernelRoundTrip && { asksKernel: true }),
      },
      done: (now, reply) =>
        reply.ok && now.device.attachment === id
          ? { ...now, device: { ...now.device, roundTripUs: reply.roundTripUs ?? 0 } }
          : now,
    },
  ];
}

/** Notes what the engine shows, before the tasks that follow from it remove the evidence. */
export function withObservations(view: View): Memory {
  const {
      record,
      memory,
      status: { front, writer },
    } = view,
    attachment = attachmentHere(view);
  if (record === null || attachment === null) return memory;
  let device: DeviceMemory =
    memory.device.attachment === attachment.id ? memory.device : { ...emptyMemory.device, attachment: attachment.id };
  device = { ...device, pods: attachment.pods.length > 0 ? attachment.pods : device.pods };
  if (attachment.isAbandoned === true && device.deadlineMs === undefined)
    device = { ...device, deadlineMs: view.nowMs + (replicatedLimits.cutOffGraceSeconds + 1) * 1_000 };
  const own = front?.attachment === attachment.id ? front : null;
  if (device.state !== 'failed' && device.state !== 'released') {
    if (own?.failure) device = { ...device, state: 'failed', message: own.failure, isDamaged: own.isDamaged === true };
    else if (view.nowMs >= (device.deadlineMs ?? Infinity))
      device = { ...device, state: 'failed', message: "its node can't reach the copies" };
    else if (front === null && attachment.pods.length === 0) device = { ...device, state: 'released', message: '' };
    else if (own === null && device.state === 'mounted')
      device = { ...device, state: 'failed', message: 'its device is gone' };
    else if (own?.path) device = { ...device, state: 'mounted', message: '', isCleared: false, isDamaged: false };
  }
  let known = memory.writer.epoch === record.epoch ? memory.writer : { ...emptyMemory.writer, epoch: record.epoch };
  for (const node of writer?.epoch === record.epoch ? writer.failedNodes : [])
    known = withWriterFault(known, node, { message: 'it answered with an I/O error' });
  const ticks = memory.writer.epoch === record.epoch ? memory.ticks : emptyMemory.ticks;
  return { ...memory, device, writer: known, ticks };
}

const withWriterFault = (known: Memory['writer'], node: string, failure: CopyFailure): Memory['writer'] =>
  known.faults.some((fault) => fault.node === node && fault.isSlow !== true)
    ? known
    : { ...known, faults: [...known.faults, { node, ...failure }] };

function writerTasks(
  { node, memory, status: { front, writer } }: View,
  record: VolumeRecord,
  attachment: Attachment,
): readonly Task[] {
  const { epoch, key, mark } = record,
    members = writeSet(record);
  if (!isOpen(record) || (front === null && attachment.pods.length === 0)) return [];
  const reader = readerOf(record, node);
  const stores = members
    .flatMap((copy) => targetOf(copy) ?? [])
    .sort((a, b) => Number(b.node === reader) - Number(a.node === reader));
  if (writer === null) {
    // A member whose store has just stopped has no address. The leader is about to start another epoch.
    if (memory.writerEpoch >= epoch || stores.length < members.length) return [];
    return [
      {
        // The start of an earlier epoch's writer may hang on a store that is cut off.
        key: `writer ${epoch}`,
        command: {
          call: 'start-writer',
          epoch,
          key,
          stores,
          ticks: isChecked(record),
          writeThrough: writesThrough(attachment),
        },
        done: (now) => ({ ...now, writerEpoch: Math.max(now.writerEpoch, epoch) }),
      },
    ];
  }
  const inEpoch = (now: Memory, change: (known: Memory['writer']) => Memory['writer']): Memory =>
    now.writer.epoch === epoch ? { ...now, writer: change(now.writer) } : now;
  const probe = (target: StoreTarget): Task => ({
    key: `probe ${target.node} ${epoch}`,
    command: {
      call: 'probe',
      target,
      key,
      timeoutMs: replicatedLimits.stallMs,
      ...(record.repairsBlocks && { request: 'read' }),
    },
    intervalMs: replicatedLimits.activePollMs,
    done: (now, reply) =>
      reply.ok
        ? now
        : inEpoch(now, (known) =>
            withWriterFault(known, target.node, {
              message: `node ${node} gets no answer from it at TCP ${addressText(target.address)}: ${reply.message}`,
              isUnreachable: true,
            }),
          ),
  });
  const flush: Task = {
    key: `flush ${epoch}`,
    command: { call: 'flush', epoch },
    done: (now, { ok }) =>
      inEpoch(now, (known) =>
        ok ? { ...known, flushed: mark, failedFlushes: 0 } : { ...known, failedFlushes: known.failedFlushes + 1 },
      ),
  };
  const isFlushDue =
    record.phase === 'checkpointing' && memory.writer.flushed < mark && members.every((copy) => hasMark(copy, mark));
  return [
    ...(isFlushDue ? [flush] : []),
    ...(isChecked(record) ? tickTasks(memory, writer) : []),
    ...(writer.stalledMs >= replicatedLimits.stallMs ? stores.map(probe) : []),
  ];
}

/** Two ticks follow every write, so that a copy which has lost it is further behind than a power cut can explain. */
function tickTasks({ ticks }: Memory, { epoch, writes }: WriterStatus): readonly Task[] {
  const owed = writes === ticks.writes ? ticks.owed : 2;
  if (owed === 0) return [];
  return [
    {
      key: `tick ${epoch}`,
      command: { call: 'tick', epoch },
      intervalMs: replicatedLimits.tickIntervalMs,
      done: (now, { ok }) => (ok && now.writer.epoch === epoch ? { ...now, ticks: { writes, owed: owed - 1 } } : now),
    },
  ];
}

function deviceTasks(
  { memory: { device }, status: { front, writer } }: View,
  record: VolumeRecord,
  attachment: Attachment,
): readonly Task[] {
  const step = (command: DeviceCall, learned: Partial<DeviceMemory> = {}): readonly Task[] => [
    {
      key: `device ${attachment.id}`,
      command,
      done: (now, reply) =>
        now.device.attachment !== attachment.id || now.device.state === 'failed'
          ? now
          : {
              ...now,
              device: {
                ...now.device,
                isDamaged: !reply.ok && reply.reason === 'damaged',
                ...(reply.ok ? { message: '', cleanEpoch: reply.cleanEpoch, ...learned } : { message: reply.message }),
              },
            },
    },
  ];
  if (attachment.pods.length === 0)
    return device.isVacated ? step({ call: 'detach', force: false }) : vacate(device, false, 'isVacated');
  if (front === null && !device.isCleared) return vacate(device, true, 'isCleared');
  if (writer === null || front?.path) return [];
  if (front === null) {
    const writeThrough = writesThrough(attachment);
    return step({
      call: 'start-front',
      attachment: attachment.id,
      writeThrough,
      ...(attachment.canGrow && { canGrow: true }),
    });
  }
  const check = { isForced: Boolean(record.damage), repair: record.repair ?? null };
  if (record.formattedBytes > 0) {
    return step({
      call: 'mount',
      grow: record.formattedBytes < record.sizeBytes,
      check,
      ...(attachment.skipsDataJournal === true && { skipsDataJournal: true }),
    });
  }
  // No pod gets the volume before the log knows that it is formatted, so until then it holds nobody's data.
  return device.state === 'formatted'
    ? []
    : step({ call: 'format', ...(record.layout && { layout: record.layout }) }, { state: 'formatted' });
}

function vacate({ attachment, pods }: DeviceMemory, kill: boolean, flag: 'isCleared' | 'isVacated'): readonly Task[] {
  return [
    {
      key: 'vacate',
      command: { call: 'vacate', pods, kill },
      done: (now, { ok }) =>
        ok && now.device.attachment === attachment ? { ...now, device: { ...now.device, [flag]: true } } : now,
    },
  ];
}
