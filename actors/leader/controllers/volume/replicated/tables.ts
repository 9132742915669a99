// The leader's part in the copies' tables of hashes: it names them, and acts on what a resync finds with them.

import { replicatedLimits } from '../../../../../cluster/limits/replicated-volumes.ts';
import { volumeEngineLimits } from '../../../../../cluster/limits/volume-engine.ts';
import { copyOn, hasMark, writeSet } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type {
  Copy,
  Mismatch,
  Transfer,
  VolumeRecord,
} from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import {
  furtherHeldBlocks,
  heldBlocks,
  idleHolders,
  mayGetUnlisted,
  mustSave,
  withDoubt,
  withFinding,
  withWarningEnded,
} from '../../../../../cluster/objects/records/volumes/volume-doubt.ts';
import type { DoubtfulResync } from '../../../../../cluster/objects/records/volumes/volume-doubt.ts';
import { withCopies } from './facts.ts';
import type { VolumeFacts } from './facts.ts';
import { withoutAgreement } from './unreadable.ts';

/** Tables start with an epoch, so that all of its copies publish their hashes in the same form. */
export const lacksTables = (record: VolumeRecord): boolean =>
  record.repairsBlocks === true && record.tables === undefined;

/** For a copy whose disk is not in the state in which the record left it. Its table no longer counts. */
export function asRolledBack(record: VolumeRecord, copy: Copy): Copy {
  return { ...withoutAgreement(copy), ...(record.tables !== undefined && { rollbacks: (copy.rollbacks ?? 0) + 1 }) };
}

/**
 * A copy whose store has kept running gets what it has missed unchecked. If the members have had time to make entries
 * for that, it may take over damage that they can still prove. After a power cut, that damage would have a majority.
 */
export function withLongAbsences(record: VolumeRecord, facts: VolumeFacts): VolumeRecord {
  if (record.tables === undefined || writeSet(record).length < 2) return record;
  const hasMissedEntries = ({ id, inSync, base, caughtUp }: Copy): boolean =>
    !inSync && (base ?? caughtUp) !== null && facts.hasWaited(`${id} is behind`, replicatedLimits.tableRefreshMs);
  return withCopies(record, (copy) => (hasMissedEntries(copy) ? { ...copy, needsComparison: true } : copy));
}

export const withDoubtsKept = (record: VolumeRecord): VolumeRecord =>
  record.keepsDoubts === true ? record : { ...record, keepsDoubts: true };

/** A resync sends no doubtful block until the record tells the owner so. A comparison then locates any damage. */
export function withMismatch(record: VolumeRecord, transfer: Transfer, facts: VolumeFacts): VolumeRecord {
  const { node, mismatch } = transfer;
  if (mismatch === undefined) return record;
  const isDoubtful = mismatch.doubtfulBlocks > 0;
  const takesDoubtfulFrom = copyOn(record, record.primary)?.run ?? null;
  const marked = withCopies(record, (copy) => {
    if (copy.node === record.primary && mismatch.isDamaged) return { ...copy, suspect: 'damaged' };
    return copy.node === node && isDoubtful ? { ...copy, takesDoubtfulFrom } : copy;
  });
  const next = { ...marked, ...(mismatch.isDamaged && { damagedBlocks: [] }) };
  if (!isDoubtful) return next;
  if (record.keepsDoubts === true) {
    const target = copyOn(record, node);
    // A further crash of the primary is a further doubt.
    const known = target?.takesDoubtfulFrom === takesDoubtfulFrom ? (target.doubted ?? null) : null;
    return withDoubtOfResync(next, { ...transfer, mismatch }, known, facts);
  }
  const scrubAtMs = Math.max(record.scrubAtMs ?? 0, facts.wallMs + replicatedLimits.noticeMsMin);
  return { ...next, overruled: noticeOf(record, node, mismatch), scrubAtMs };
}

/** A resync that has succeeded has nothing left to save on its target. It may have found damage only afterwards. */
function withDoubtOfResync(
  given: VolumeRecord,
  transfer: Transfer & { readonly mismatch: Mismatch },
  known: DoubtfulResync | null,
  facts: VolumeFacts,
): VolumeRecord {
  const { mismatch } = transfer;
  const isSynced = transfer.outcome === 'synced';
  const doubted = withFinding(known, mismatch);
  const record = withCopies(given, (copy) => (copy.node === transfer.node ? { ...copy, doubted } : copy));
  if (doubted.isDismissed) return record;
  const { listed = { blocks: [], held: 0 } } = mismatch;
  const standing = known?.isDismissed ? null : known;
  const hasLateFinding = isSynced && !standing?.exceedsLimit && furtherHeldBlocks(standing, mismatch).length > 0;
  const isPartial = doubted.exceedsLimit ?? mismatch.doubtfulBlocks > volumeEngineLimits.savedBlocksMax;
  const suspects = record.primary === null ? [] : [record.primary];
  const kind = mayBeWrites(record, transfer.node, mismatch)
    ? ({ cause: 'untracked', endsAtMs: facts.wallMs + replicatedLimits.noticeMsMin } as const)
    : ({ cause: 'resync' } as const);
  const doubt = { ...kind, suspects, isPartial, hasLateFinding };
  const target = isSynced ? [] : record.copies.filter(({ node }) => node === transfer.node);
  const next = withDoubt(record, { ...doubt, blocks: heldBlocks(listed), holders: target });
  return withDoubt(next, { ...doubt, blocks: listed.blocks, holders: idleHolders(record) });
}

/**
 * Whether ordinary writes can explain a resync's doubtful blocks. A store tracks writes only in memory, and only while
 * it is a member. So after its restart or its own resync, a block that was written while the target was away looks just
 * like a damaged one.
 */
function mayBeWrites(record: VolumeRecord, node: string, { isDamaged }: Mismatch): boolean {
  const [primary, target] = [copyOn(record, record.primary), copyOn(record, node)];
  if (isDamaged || primary === undefined || primary.suspect || target === undefined) return false;
  const since = exactMarkOf(target);
  return !hasMissedNothing(record, target) && (since === null || !hasMark(primary, since));
}

/** The last mark at which the copy is known to have equalled the members in every block. */
const exactMarkOf = ({ agreed }: Copy): number | null =>
  agreed && (agreed.isExact === true || agreed.since === agreed.base) ? agreed.since : null;

/** Whether no writer can have run since the copy last equalled the members. */
export const hasMissedNothing = (record: VolumeRecord, copy: Copy): boolean =>
  record.identical && exactMarkOf(copy) === record.checkpoint;

/** A doubt that ordinary writes explain ends by itself, but not while a copy needs it. */
export function withoutExpiredDoubt(record: VolumeRecord, facts: VolumeFacts): VolumeRecord {
  const { doubt } = record;
  if (doubt?.endsAtMs === undefined || doubt.hasEnded) return record;
  const leftMs = doubt.endsAtMs - facts.wallMs;
  const isNeeded = record.copies.some((copy) => mustSave(copy) || mayGetUnlisted(copy));
  if (leftMs <= 0) return isNeeded ? record : withWarningEnded(record, doubt);
  facts.reviewAfter(leftMs);
  return record;
}

function noticeOf({ primary }: VolumeRecord, node: string, { doubtfulBlocks, saved }: Mismatch): string {
  const doubt =
    `The copy on ${node} needs ${blocksText(doubtfulBlocks)} that may be damaged on ${primary}. ` +
    'Whatever no other copy can repair is copied as it is, so check your data';
  if (saved === undefined) return `${doubt}. Nothing of what ${node} held there was saved`;
  return `${doubt}. What ${node} held in ${saved.blocks} of them is saved on ${primary} in ${saved.directory}`;
}

const blocksText = (count: number): string => (count === 1 ? '1 block' : `${count} blocks`);
