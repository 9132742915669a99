// Compares a volume's copies while it is in use: on request, at intervals (the scrub), and before a copy is resynced
// from the whole of the primary. A comparison starts at a checkpoint, so that little has to be skipped. It only marks
// copies as suspect; the vote of a later epoch repairs them.

import { replicatedLimits } from '../../../../../cluster/limits/replicated-volumes.ts';
import {
  comparisonBefore,
  comparisonRun,
  copyOn,
  isChecked,
  isComparing,
  isOpen,
  withComparison,
  writeSet,
} from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type {
  Comparison,
  Copy,
  Verdict,
  VolumeRecord,
} from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { awaitsLostBlock } from '../../../../../cluster/objects/records/volumes/unreadable-blocks.ts';
import { withCopies } from './facts.ts';
import type { VolumeFacts } from './facts.ts';
import { withFault } from './reports.ts';
import { blocksToRewrite, withoutAgreement, withUnreadableCompared } from './unreadable.ts';

export function requestComparison(record: VolumeRecord, facts: VolumeFacts): VolumeRecord {
  if (!isChecked(record) || !isOpen(record)) return record;
  const { scrubAtMs, comparison, serial } = record;
  const members = writeSet(record);
  const request = (origin: NonNullable<Comparison['origin']>): VolumeRecord =>
    withComparison({ ...record, serial: serial + 1 }, `${origin}-${serial + 1}`, origin);
  if (scrubAtMs === undefined) return { ...record, scrubAtMs: facts.wallMs + replicatedLimits.scrubIntervalMs };
  // A scrub is slow on purpose, so a resync doesn't wait for one.
  const isFree = !isComparing(record) || comparison?.origin === 'scrub';
  const awaitsTieBreaker = record.copies.some((copy) => breaksTie(copy) && !wasCompared(record, copy));
  if (isFree && awaitsTieBreaker && !members.some(isDamaged)) return request('resync');
  if (isComparing(record) || members.length < 2) return record;
  if (shouldLocateDamage(record, members, facts)) return request('resync');
  if (facts.wallMs >= scrubAtMs && !members.some(({ node }) => facts.isScrubbing(node))) return request('scrub');
  facts.reviewAfter(replicatedLimits.scrubCheckMs);
  return record;
}

const withMembersCompared = (record: VolumeRecord): VolumeRecord =>
  withCopies(record, (copy) =>
    copy.role === 'member' && copy.needsComparison ? { ...copy, needsComparison: false } : copy,
  );

/** A resync reports that its source is damaged, but not where. Tables also make it cheap to clear what it has made. */
function shouldLocateDamage(
  { damagedBlocks = [], tables, comparison }: VolumeRecord,
  members: readonly Copy[],
  facts: VolumeFacts,
): boolean {
  const isUnlocated = members.some(isDamaged) && damagedBlocks.length === 0;
  if (tables === undefined) return isUnlocated && canOutvote(members) && comparison?.state === 'done';
  const mayBeCleared =
    members.some(({ needsComparison }) => needsComparison) ||
    (members.some(({ suspect }) => suspect === 'copied') && members.some(({ suspect }) => !suspect));
  if (!isUnlocated && !(mayBeCleared && damagedBlocks.length === 0)) return false;
  return comparison?.state !== 'failed' || facts.hasWaited(`${comparison.id} failed`, replicatedLimits.locateRetryMs);
}

export function startComparison(record: VolumeRecord): VolumeRecord {
  const { comparison, checkpoint } = record;
  if (comparison?.state !== 'requested') return record;
  const tieBreakers = record.copies.filter(breaksTie).map(({ session }) => session?.export ?? '');
  return {
    ...record,
    comparison: {
      ...comparison,
      state: 'running',
      since: checkpoint,
      ...(isChecked(record) && { witnesses: tieBreakers }),
    },
  };
}

export function finishComparison(record: VolumeRecord, facts: VolumeFacts): VolumeRecord {
  const { comparison } = record;
  if (comparison?.state === 'requested' && record.phase === 'blocked')
    return failed(record, comparison, 'too few copies are in sync and within reach', facts);
  if (comparison?.state !== 'running') return record;
  const { compared = [], finding } = copyOn(record, record.primary)?.report ?? {};
  const reported = compared.filter(({ id }) => id === comparisonRun(record));
  if (reported.length < writeSet(record).length - 1) return record;
  const { failure, blamedNode } = reported.find((each) => each.failure !== null) ?? {};
  if (failure) return failed(record, { ...comparison, ...(blamedNode && { blamedNode }) }, failure, facts);
  const results = reported.map(({ node, differingBytes, skippedBytes }) => ({ node, differingBytes, skippedBytes }));
  const verdict = finding?.id === comparisonRun(record) ? finding.verdict : null;
  const checked = withMembersCompared(record);
  if (!verdict) return { ...checked, comparison: { ...comparison, state: 'done', results } };
  const hasReadAll = record.tables === undefined || comparison.origin !== 'resync';
  return {
    ...withVerdict(withUnreadableCompared(checked, comparison, verdict), verdict),
    comparison: { ...comparison, state: 'done', results, verdict },
    ...(hasReadAll && { scrubAtMs: facts.wallMs + replicatedLimits.scrubIntervalMs }),
    ...(comparison.origin !== 'resync' && { overruled: null }),
  };
}

function failed(record: VolumeRecord, comparison: Comparison, message: string, facts: VolumeFacts): VolumeRecord {
  const waited = (copy: Copy): boolean => breaksTie(copy) && isListed(comparison, copy);
  return {
    ...withCopies(record, (copy) => (waited(copy) ? withFault(copy, `it could not be compared: ${message}`) : copy)),
    comparison: { ...comparison, state: 'failed', message },
    ...((comparison.origin === 'scrub' || record.copies.some(isDamaged)) && {
      scrubAtMs: facts.wallMs + replicatedLimits.scrubRetryMs,
    }),
  };
}

function withVerdict(record: VolumeRecord, verdict: Verdict): VolumeRecord {
  const { outvoted, undecidedBytes, blocks, isDecidedByEntries = false } = verdict;
  const members = writeSet(record);
  const hasSoundMember = undecidedBytes === 0 && members.some(({ node }) => !outvoted.includes(node));
  // If entries show damage on every copy, none can be a source, so votes repair one batch after another.
  const takesBatches = isDecidedByEntries && undecidedBytes === 0 && !hasSoundMember;
  const isWidespread = blocks.length > replicatedLimits.repairBlocksMax && !takesBatches;
  // Blocks are large, so a closer look may find a majority for each of their parts.
  const mayBeRepaired = !isWidespread && (undecidedBytes === 0 || isDecidedByEntries || canOutvote(members));
  const next = withCopies(record, (copy): Copy => {
    if (copy.role !== 'member') return copy;
    if (undecidedBytes === 0 && !outvoted.includes(copy.node)) return { ...copy, suspect: null };
    // Writes would wait too long for a repair, so the copy is resynced in the background instead.
    if (isWidespread && hasSoundMember)
      return { ...withoutAgreement(copy), suspect: 'damaged', inSync: false, session: null, base: null };
    if (copy.suspect === 'copied' && !isDecidedByEntries) return copy;
    return { ...copy, suspect: mayBeRepaired ? 'damaged' : 'disputed' };
  });
  return {
    ...next,
    damagedBlocks: mayBeRepaired ? blocks : [],
    ...(record.tables !== undefined && { isDecidedByEntries }),
  };
}

/**
 * Lets a learner be overwritten once it has had its say, and the primary is the best source. Without tables, that
 * resync may erase blocks of the learner, which is then no earlier state of the volume.
 */
export function releaseTieBreakers(record: VolumeRecord): VolumeRecord {
  const members = writeSet(record);
  if (hasBetterSource(record) || blocksToRewrite(record, members).length > 0) return record;
  // A read that waits for a lost block also holds up the checkpoint at which a comparison would start.
  const skipsComparison = members.some(isDamaged) || awaitsLostBlock(record);
  const released = (copy: Copy): Copy => (record.tables === undefined ? withoutAgreement(copy) : copy);
  return withCopies(record, (copy) =>
    copy.session?.isWitness === true && (wasCompared(record, copy) || skipsComparison)
      ? { ...released(copy), session: { ...copy.session, isWitness: false } }
      : copy,
  );
}

export const hasBetterSource = (record: VolumeRecord): boolean =>
  Boolean(copyOn(record, record.primary)?.suspect) && writeSet(record).some(({ suspect }) => !suspect);

/** Whether a vote among these copies should repair the blocks that a comparison has found. */
export function canRepair({ damagedBlocks = [], isDecidedByEntries }: VolumeRecord, copies: readonly Copy[]): boolean {
  if (damagedBlocks.length === 0 || !copies.some(isDamaged)) return false;
  return isDecidedByEntries === true ? copies.length > 1 : canOutvote(copies);
}

const canOutvote = (copies: readonly Copy[]): boolean =>
  copies.filter(({ inSync, suspect }) => inSync && suspect !== 'copied').length >= 3;

const isDamaged = ({ suspect }: Copy): boolean => suspect === 'damaged';
const breaksTie = ({ session }: Copy): boolean => session?.isWitness === true;
const isListed = ({ witnesses = [] }: Comparison, { session }: Copy): boolean =>
  witnesses.includes(session?.export ?? '');
const wasCompared = (record: VolumeRecord, copy: Copy): boolean => comparisonBefore(record, copy) !== null;
