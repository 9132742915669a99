// Takes what the nodes have reported into the leader's part of a record: restarted stores, and copies that failed.

import { replicatedLimits } from '../../../../../cluster/limits/replicated-volumes.ts';
import { copyOn, isOpen, writeSet } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type {
  Copy,
  CopyFailure,
  Transfer,
  VolumeRecord,
} from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { damageMessage } from '../../../../../cluster/objects/records/volumes/volume-votes.ts';
import { backoffMs } from '../../../../core/backoff.ts';
import { hasSounderLearner, isUsable, withCopies } from './facts.ts';
import type { VolumeFacts } from './facts.ts';
import { asRolledBack, withMismatch } from './tables.ts';
import { mayHaveSource, withoutSource, withUnreadableFound } from './unreadable.ts';
import { outcomeOfVote, withoutRolledBack } from './votes.ts';

export function absorbReports(record: VolumeRecord, facts: VolumeFacts): VolumeRecord {
  const transfers = record.copies.flatMap((copy) => transferTo(record, copy) ?? []);
  const informed = transfers.reduce(
    (now, transfer) => withMismatch(now, transfer, facts),
    withUnreadableFound(record, transfers),
  );
  const current = withoutRolledBack(withStoreRuns(withNewerData(informed)));
  return withCopies(current, (copy) => {
    const failure = failureOf(current, copy, facts);
    if (failure?.message === damageMessage)
      return withFault({ ...copy, suspect: copy.suspect ?? 'damaged' }, damageMessage);
    if (failure !== null) return withFault(copy, failure.message, failure.isUnreachable);
    const hasVoteFailed = copy.node === current.primary && Boolean(outcomeOfVote(current)?.failure);
    const transfer = transferTo(current, copy);
    if (hasVoteFailed || transfer?.outcome === 'failed') {
      const stopped: Copy = { ...copy, session: null, role: copy.role === 'member' ? 'member' : 'idle' };
      return transfer?.unreadable !== undefined && !copy.inSync ? withoutSource(current, stopped) : stopped;
    }
    return withFaultAged(current, isComplaintMoot(current, copy, facts) ? withoutComplaint(copy) : copy, facts);
  });
}

/** A member keeps its role, so that the epoch is seen to be broken. */
export function withFault(copy: Copy, message: string, isUnreachable = false): Copy {
  const fault = {
    message,
    ...(isUnreachable && { isUnreachable }),
    count: (copy.fault?.count ?? 0) + 1,
    waiting: true,
  };
  return { ...copy, fault, session: null, role: copy.role === 'member' ? 'member' : 'idle' };
}

/** What the primary has reported about the copy's current session. */
export const transferTo = (record: VolumeRecord, { node, session }: Copy): Transfer | undefined =>
  copyOn(record, record.primary)?.report?.transfers.find(
    (each) => each.node === node && each.export === session?.export,
  );

/** A store that has restarted has lost its marks, and perhaps the writes that were not flushed. */
function withStoreRuns(record: VolumeRecord): VolumeRecord {
  let next = record;
  for (const { node, run, report } of record.copies) {
    if (!report?.store || report.store.run === run) continue;
    const known = run === null ? next : withCopies(next, withoutComplaint);
    next = withCopies(known, (copy) => {
      if (copy.node === node) return withStoreRun(known, copy);
      // What learners have caught up with was a mark of that store.
      return node === record.primary
        ? { ...copy, caughtUp: null, ...(copy.role === 'learner' && { role: 'idle', session: null }) }
        : copy;
    });
  }
  return next;
}

/** Only the writer and the primary connect to a copy. */
function isComplaintMoot({ attachment, primary }: VolumeRecord, copy: Copy, facts: VolumeFacts): boolean {
  if (copy.fault?.isUnreachable !== true) return false;
  return [attachment?.node, primary, copy.node].some((name) => name && facts.node(name).presence === 'down');
}

/** A restart, on either side, explains why a port didn't answer. One that is really closed fails again. */
function withoutComplaint(copy: Copy): Copy {
  if (copy.fault?.isUnreachable !== true) return copy;
  return { ...copy, fault: { ...copy.fault, isUnreachable: false, message: 'it was out of reach before a restart' } };
}

function withStoreRun(record: VolumeRecord, copy: Copy): Copy {
  const store = copy.report?.store;
  if (!store) return copy;
  // It took a later mark than it remembers, so its disk has been rolled back.
  const isRolledBack =
    store.lastMark < record.checkpoint && record.copies.some((other) => other !== copy && other.inSync);
  const hasLostAgreement = isRolledBack && copy.inSync;
  return {
    ...(hasLostAgreement || store.lastMark < (copy.agreed?.base ?? 0) ? asRolledBack(record, copy) : copy),
    run: store.run,
    inSync: copy.inSync && !isRolledBack,
    restarted: !record.identical && record.attachment !== null,
    base: null,
    caughtUp: null,
    session: null,
    role: copy.role === 'member' ? 'member' : 'idle',
  };
}

/**
 * A copy that remembers a mark for which it was never asked is newer than the record, which must have come from a
 * backup. Copies take marks only when they equal a primary, so the highest mark has the latest data.
 */
function withNewerData(record: VolumeRecord): VolumeRecord {
  const markOf = ({ report }: Copy): number => report?.store?.lastMark ?? 0;
  const [newest] = record.copies
    .filter((copy) => markOf(copy) > Math.max(copy.lastMark, record.checkpoint))
    .sort((a, b) => markOf(b) - markOf(a));
  if (newest === undefined || record.unconfirmed) return record;
  const mark = markOf(newest);
  return {
    ...withCopies(record, (copy) => ({
      ...asRolledBack(record, copy),
      inSync: copy === newest,
      base: null,
      caughtUp: null,
      session: null,
      lastMark: Math.max(copy.lastMark, markOf(copy)),
    })),
    mark: Math.max(record.mark, mark),
    checkpoint: mark,
    identical: false,
    attachment: null,
  };
}

function failureOf(record: VolumeRecord, copy: Copy, facts: VolumeFacts): CopyFailure | null {
  if (copy.session === null) return null;
  if (copy.report?.problem) return copy.report.problem;
  const seen = record.attachment?.report;
  const byWriter =
    seen?.epoch === record.epoch && copy.role === 'member' && seen.faults.find(({ node }) => node === copy.node);
  if (byWriter && (byWriter.isSlow !== true || hasEnoughQuickCopies(record, facts))) return byWriter;
  const inVote = outcomeOfVote(record)?.failure;
  if (inVote?.node === copy.node) return inVote;
  const blame = copy.node === record.primary ? 'source' : 'target';
  const failed = (blame === 'source' ? record.copies : [copy])
    .map((each) => transferTo(record, each))
    .find((each) => each?.outcome === 'failed' && each.blame === blame);
  return failed?.outcome === 'failed' ? failed : null;
}

/** Slow writes are better than none. */
function hasEnoughQuickCopies(record: VolumeRecord, facts: VolumeFacts): boolean {
  const blamed = record.attachment?.report?.faults.map(({ node }) => node) ?? [];
  const quick = writeSet(record).filter((copy) => isUsable(copy, facts) && !blamed.includes(copy.node));
  return quick.length >= record.requiredCopies;
}

function withFaultAged(record: VolumeRecord, copy: Copy, facts: VolumeFacts): Copy {
  const { fault, id } = copy;
  if (fault === null) return copy;
  if (!fault.waiting) {
    const isForgiven =
      isOpen(record) &&
      writeSet(record).includes(copy) &&
      facts.hasWaited(`${id} works`, replicatedLimits.forgiveAfterMs);
    return isForgiven ? { ...copy, fault: null } : copy;
  }
  if (fault.lacksSource === true)
    return mayHaveSource(record, copy, facts) ? { ...copy, fault: { ...fault, waiting: false } } : copy;
  if (fault.count >= replicatedLimits.faultsMax && hasSounderLearner(record, fault.count)) return copy;
  const limitMs = isOpen(record) ? replicatedLimits.faultBackoffMsMax : replicatedLimits.blockedBackoffMsMax;
  const waitMs = backoffMs(fault.count, replicatedLimits.faultBackoffMsMin, limitMs);
  return facts.hasWaited(`${id} failed ${fault.count}`, waitMs)
    ? { ...copy, fault: { ...fault, waiting: false } }
    : copy;
}
