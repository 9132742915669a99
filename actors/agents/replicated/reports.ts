// What a node writes into the record of a replicated volume: its own reports, and nothing else.

import { replicatedLimits } from '../../../cluster/limits/replicated-volumes.ts';
import {
  checkpointMark,
  comparisonRun,
  copyOn,
  isChecked,
  isOpen,
  voteId,
} from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import type {
  AttachmentReport,
  Copy,
  CopyReport,
  Progress,
  VolumeRecord,
} from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import { awaitsLostBlock } from '../../../cluster/objects/records/volumes/unreadable-blocks.ts';
import type { StoreStatus } from '../../../cluster/ports/replicated-storage.ts';
import { growthReport, reservedBytesOf } from './growth-tasks.ts';
import { isPrepared, neededMarks } from './store-tasks.ts';
import { attachmentHere } from './view.ts';
import type { Memory, View } from './view.ts';
import { isStalled, silentField } from './write-checks.ts';

export function withOwnReports(view: View, record: VolumeRecord): VolumeRecord {
  const { node, memory } = view,
    attachment = attachmentHere(view);
  return {
    ...record,
    copies: record.copies.map((copy) =>
      copy.node === node ? { ...copy, report: copyReport(view, record, copy) } : copy,
    ),
    attachment: attachment === null ? record.attachment : { ...attachment, report: attachmentReport(view, record) },
    retired: record.retired.filter((copy) => copy.node !== node || copy.id !== memory.deleted),
  };
}

/** Forgets the outcomes for which the leader no longer waits. */
export function withoutOutdated(memory: Memory, record: VolumeRecord | null): Memory {
  if (record === null) return memory;
  return {
    ...memory,
    deleted: record.retired.some(({ id }) => id === memory.deleted) ? memory.deleted : null,
    transfers: memory.transfers.filter((each) => copyOn(record, each.node)?.session?.export === each.export),
    compared: memory.compared.filter(({ id }) => id === comparisonRun(record)),
    finding: [comparisonRun(record), voteId(record)].includes(memory.finding?.id ?? '') ? memory.finding : null,
  };
}

function copyReport(view: View, record: VolumeRecord, copy: Copy): CopyReport | null {
  const {
    memory: { problem, hashed, transfers, compared, finding, scan, saved },
    status,
  } = view;
  const store = status.store?.copy === copy.id ? status.store : null;
  // Ignore a problem that was recorded for a different copy. After a copy fails to open, a salvage may replace it with
  // another file on the same node.
  const isOwn = problem !== null && (problem.copy ?? copy.id) === copy.id;
  const isCurrent = isOwn && problem.export === (store === null ? null : copy.session?.export);
  // The first attempt to start it is still under way.
  if (store === null && !isCurrent) return copy.report;
  const held = Object.keys(store?.marks ?? {})
    .filter((mark) => mark.startsWith('c'))
    .map((mark) => Number(mark.slice(1)))
    .sort((a, b) => a - b);
  // That a mark is gone which nobody needs is not worth a write.
  const known = copy.report?.store?.run === store?.run ? (copy.report?.marks ?? []) : [],
    needed = neededMarks(record);
  const isSame =
    held.every((mark) => known.includes(mark)) &&
    known.every((mark) => held.includes(mark) || !needed.includes(checkpointMark(mark)));
  const isOutgrown = record.primary === copy.node && store !== null && wantsCheckpoint(record, store, view.memory);
  const progress = (store?.progress ?? []).map((each) => inSteps(copy, each));
  return {
    store: store && {
      run: store.run,
      address: store.address,
      lastMark: store.lastSerial,
      ...(isChecked(record) && { tick: store.tick }),
    },
    problem: isCurrent ? { missing: problem.missing, message: problem.message } : null,
    serving: isPrepared(view, copy) ? (store?.export ?? null) : (copy.report?.serving ?? null),
    ...(store?.writeThroughProblem && { writeThroughProblem: store.writeThroughProblem }),
    marks: isSame ? known : held,
    hashed,
    outgrown: isOutgrown ? record.checkpoint : (copy.report?.outgrown ?? null),
    transfers: transfers.length > 0 ? transfers : (copy.report?.transfers ?? []),
    compared,
    ...(isChecked(record) && { finding, progress }),
    ...silentField(view, record, copy.report?.silent),
    ...(record.repairsBlocks && store && failsReads(record, store, view.memory) && { hasReadError: true }),
    ...(scan?.copy === copy.id && { scan: { id: scan.id, unreadable: scan.unreadable } }),
    ...(reservedBytesOf(view) > 0 && { reservedBytes: reservedBytesOf(view) }),
    ...(saved && saved.name === copy.toSave?.name && { saved }),
  };
}

/** Writes since the checkpoint are resynced unchecked. So a few of them get a checkpoint too, before they get entries. */
function wantsCheckpoint(record: VolumeRecord, { marks }: StoreStatus, { refreshed }: Memory): boolean {
  const changedBytes = marks[checkpointMark(record.checkpoint)] ?? 0;
  const isOld = refreshed?.checkpoint === record.checkpoint && !awaitsLostBlock(record);
  return isOpen(record) && changedBytes >= (isOld ? 1 : replicatedLimits.checkpointBytes);
}

const failsReads = ({ copies }: VolumeRecord, { hasReadError, run }: StoreStatus, { refreshed }: Memory): boolean =>
  hasReadError === true || (refreshed?.failedRun === run && copies.length > 1);

function attachmentReport(view: View, record: VolumeRecord): AttachmentReport {
  const {
    memory: { device, writer, writerEpoch },
    status,
  } = view;
  const { state, message } = device,
    { epoch, faults, flushed } = writer;
  const hasLostWriter =
    isOpen(record) &&
    writerEpoch >= epoch &&
    status.writer?.epoch !== epoch &&
    state !== 'released' &&
    state !== 'failed';
  // A read of a lost block would stall the next writer too.
  const hasStalled =
    status.writer?.epoch === epoch &&
    status.writer.stalledMs >= replicatedLimits.writerStallMsMax &&
    !awaitsLostBlock(record);
  const isStuck = writer.failedFlushes >= replicatedLimits.checkpointAttemptsMax || hasStalled;
  const isSlow =
    record.attachment?.writeMode === 'flush' &&
    status.writer?.epoch === epoch &&
    status.writer.syncsNeedlessly === true;
  const report = { state, message, epoch, faults, flushed, needsEpoch: hasLostWriter || isStuck || isSlow };
  const front = status.front?.attachment === record.attachment?.id ? status.front : null;
  // A new epoch alone is not worth a write, which would only delay those that the epoch waits for.
  const known = record.attachment?.report,
    hasNews = report.needsEpoch || faults.length > 0 || flushed > 0;
  const { cleanEpoch, roundTripUs = known?.roundTripUs } = device;
  return {
    ...report,
    ...(known &&
      known.epoch !== epoch &&
      !hasNews && { epoch: known.epoch, faults: known.faults, flushed: known.flushed, needsEpoch: known.needsEpoch }),
    ...(roundTripUs !== undefined && { roundTripUs }),
    ...(front?.writeThroughProblem && { writeThroughProblem: front.writeThroughProblem }),
    ...(isStalled(view) && { isStalled: true }),
    ...growthReport(view, record),
    ...(device.isDamaged === true && { isDamaged: true }),
    ...silentField(view, record, known?.silent),
    ...(isChecked(record) && state === 'released' && cleanEpoch !== undefined && { cleanEpoch }),
  };
}

/** Each change is a write to the log, so the amount changes only with the rounded percentage. */
function inSteps({ report }: Copy, { target, percent: exact, amount }: Progress): Progress {
  const step = replicatedLimits.progressStepPercent;
  const percent = Math.floor(exact / step) * step;
  if (amount === undefined) return { target, percent };
  const known = report?.progress?.find((each) => each.target === target && each.percent === percent);
  return known?.amount?.totalBytes === amount.totalBytes ? known : { target, percent, amount };
}
