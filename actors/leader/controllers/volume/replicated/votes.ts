// Decides whose data wins after the stores of in-sync copies have restarted: the newest copy, and among equals the
// majority. The primary holds the vote itself, block by block, while the epoch is `comparing`.

import { replicatedLimits } from '../../../../../cluster/limits/replicated-volumes.ts';
import {
  copyOn,
  inSyncSet,
  needsBallots,
  voteId,
  voters,
} from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { Copy, Finding, VolumeRecord } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { mustSave, withDoubt, withSavesMissed } from '../../../../../cluster/objects/records/volumes/volume-doubt.ts';
import { isUsable, withCopies } from './facts.ts';
import type { VolumeFacts } from './facts.ts';
import { asRolledBack } from './tables.ts';
import { withUnreadableVoted } from './unreadable.ts';

/**
 * Whether a copy's store has restarted since a writer could last run, so that its disk may have been rolled back
 * meanwhile.
 */
export const isUnverified = (record: VolumeRecord, { inSync, base }: Copy): boolean =>
  inSync && base === null && !record.identical;

/**
 * A tick is sent only once the one before is on every disk, so copies that have lost nothing differ by one at most.
 * Only a restarted store is judged: what a running one has reported may be old.
 */
export function withoutRolledBack(record: VolumeRecord): VolumeRecord {
  const ticksOf = ({ report }: Copy): number => {
    const tick = report?.store?.tick;
    return tick !== undefined && tick.epoch === record.openedEpoch ? tick.count : 0;
  };
  const newest = Math.max(0, ...inSyncSet(record).map(ticksOf));
  return withCopies(record, (copy) => {
    const isBehind = isUnverified(record, copy) && Boolean(copy.report?.store) && ticksOf(copy) < newest - 1;
    return isBehind ? { ...asRolledBack(record, copy), inSync: false, session: null } : copy;
  });
}

/** For how long the volume has done without an in-sync copy that may yet return with newer or better data. */
export type Absence = 'none' | 'begun' | 'brief' | 'long';

export function absenceOf(record: VolumeRecord, facts: VolumeFacts): Absence {
  const inSync = inSyncSet(record);
  const mayReturn = ({ role, node, report }: Copy): boolean =>
    role !== 'member' && facts.node(node).presence !== 'gone' && report?.problem?.missing !== true;
  if (!inSync.some(mayReturn) || !inSync.some((copy) => isUnverified(record, copy) && isUsable(copy, facts)))
    return 'none';
  if (!facts.hasWaited('a copy is absent', replicatedLimits.absentBrieflyMs)) return 'begun';
  return facts.hasWaited('a copy is absent', replicatedLimits.absentLongMs) ? 'long' : 'brief';
}

export function outcomeOfVote(record: VolumeRecord): Finding | null {
  const finding = copyOn(record, record.primary)?.report?.finding;
  return finding && finding.id === voteId(record) ? finding : null;
}

export function isVoteOver(record: VolumeRecord, absence: Absence): boolean {
  const { vote } = record;
  const primary = copyOn(record, record.primary);
  const isUnchecked = primary !== undefined && isUnverified(record, primary);
  if (!needsBallots(record)) return !isUnchecked || absence === 'none' || absence === 'long';
  const verdict = outcomeOfVote(record)?.verdict;
  if (!vote || !verdict) return false;
  if (vote.blocks !== null) return true;
  // Copies that agree may have been rolled back together.
  if (isUnchecked && absence === 'begun') return false;
  return verdict.undecidedBytes === 0 || vote.isFinal;
}

/** Whether the primary should now win the blocks that have no majority. A repair leaves those as they are. */
export const isDeadlocked = (record: VolumeRecord, absence: Absence): boolean =>
  record.vote?.blocks === null &&
  !record.vote.isFinal &&
  (outcomeOfVote(record)?.verdict?.undecidedBytes ?? 0) > 0 &&
  (absence === 'none' || absence === 'long');

/**
 * Copies differ after any power cut, in the writes that were under way, and either version of those is right. So only
 * a tie among copies that were suspect before is a doubt. The primary then wins once the others have saved their blocks.
 */
export function withFinalVote(record: VolumeRecord, facts: VolumeFacts): VolumeRecord {
  const { vote, primary, epoch } = record;
  const holders = voters(record).filter(({ node }) => node !== primary);
  const isDoubtful = record.keepsDoubts === true && voters(record).some(({ suspect }) => suspect);
  if (isDoubtful && vote && vote.awaitsSaving !== true) {
    const blocks = outcomeOfVote(record)?.verdict?.blocks ?? [];
    const suspects = primary === null ? [] : [primary];
    return {
      ...withDoubt(record, { cause: 'vote', suspects, blocks, holders }),
      vote: { ...vote, awaitsSaving: true },
    };
  }
  if (holders.some(mustSave) && !facts.hasWaited(`epoch ${epoch} saves`, replicatedLimits.voteSaveMsMax)) return record;
  return { ...withSavesMissed(record, holders), vote: { blocks: null, isFinal: true } };
}

export function closeVote(given: VolumeRecord): VolumeRecord {
  const verdict = outcomeOfVote(given)?.verdict;
  if (!verdict) return { ...given, vote: null };
  const record = withUnreadableVoted(given, verdict);
  // Such a vote has not looked at what made any copy suspect.
  if (record.vote?.onlyUnreadable === true) return { ...record, vote: null };
  const { undecidedBytes, outvoted, savedIn } = verdict;
  const isFinal = record.vote?.isFinal === true;
  // The list was cut short, so the copies stay suspect until another comparison has found the rest.
  if (
    record.vote?.blocks &&
    undecidedBytes === 0 &&
    (record.damagedBlocks ?? []).length > replicatedLimits.repairBlocksMax
  )
    return { ...record, vote: null, damagedBlocks: [] };
  const voted = voters(record);
  const next = withCopies(record, (copy) => {
    if (!voted.includes(copy)) return copy;
    if (isFinal || undecidedBytes === 0) return { ...copy, suspect: null };
    return { ...copy, suspect: copy.suspect === 'copied' ? 'copied' : 'disputed' };
  });
  const overruled =
    `The copies on ${voted.map(({ node }) => node).join(' and ')} differed in ${undecidedBytes} bytes without a ` +
    `majority after an unclean stop, so that on ${record.primary} won. What the others held is saved there in ${savedIn}`;
  const settled =
    `After an unclean stop, blocks on ${outvoted.join(' and ')} differed from another copy and from their stored ` +
    `hashes, and were replaced. What they held is saved on ${record.primary} in ${savedIn}`;
  return {
    ...next,
    vote: null,
    damagedBlocks: next.copies.some(({ suspect }) => suspect === 'damaged') ? (record.damagedBlocks ?? []) : [],
    ...(isFinal && outvoted.length > 0 && record.tables !== undefined && { overruled: settled }),
    ...(isFinal && undecidedBytes > 0 && { overruled }),
  };
}
