// Decides when a replicated volume needs a new epoch, and which copies take part in it.
//
// A writer acknowledges only what every in-sync copy has, and the primary is always one of those. So fencing the
// primary ends the old writer's acknowledgements, and a copy that equals the fenced primary has them all.

import { replicatedLimits } from '../../../../../cluster/limits/replicated-volumes.ts';
import {
  copyOn,
  hasMark,
  inSyncSet,
  isChecked,
  isOpen,
  needsBallots,
  writeSet,
} from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type {
  Copy,
  Session,
  VolumeRecord,
  Vote,
} from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { unionOf } from '../../../../../cluster/objects/records/volumes/unreadable-blocks.ts';
import { withoutSaveOrder } from '../../../../../cluster/objects/records/volumes/volume-doubt.ts';
import { canRepair, hasBetterSource } from './comparison.ts';
import { isCutFrom } from './cut-off.ts';
import { failuresOf, hasSounderLearner, isUsable, rankedBy, withCopies } from './facts.ts';
import type { VolumeFacts } from './facts.ts';
import { hasMissedNothing, lacksTables } from './tables.ts';
import { agreeingAt, blocksToRewrite, blocksToZero } from './unreadable.ts';
import { isUnverified } from './votes.ts';
import type { Absence } from './votes.ts';
import { hasOlderStores, mayWriteThrough } from './write-mode.ts';
import { crowdingOf } from './spread.ts';

export interface EpochPlan {
  readonly primary: Copy | null;
  /** By node, with the primary. Empty without one. */
  readonly members: ReadonlyMap<string, Session['resync']>;
  readonly vote: Vote | null;
}

export const allowsWrites = (record: VolumeRecord, { members }: EpochPlan): boolean =>
  members.size >= record.requiredCopies;

/** Whether the epoch can't go on as it is. `before` is the record as the review found it. */
export function isBroken(before: VolumeRecord, record: VolumeRecord, facts: VolumeFacts): boolean {
  if (before.attachment !== null && before.attachment.id !== record.attachment?.id) return true;
  if (before.sizeBytes !== record.sizeBytes || writeSet(record).some(({ session }) => session === null)) return true;
  if (record.attachment?.writeMode === 'through' && record.offersWriteThrough !== true) return true;
  const writer = record.attachment?.report;
  if (writer?.epoch === record.epoch && writer.needsEpoch) {
    return facts.hasWaited(`epoch ${record.epoch} has no writer`, replicatedLimits.replaceAfterMs);
  }
  return !isOpen(record) && writeSet(record).some(({ node }) => facts.node(node).presence !== 'up');
}

/** Whether a working epoch, or a blocked one, should give way to the planned one. */
export function isImprovement(record: VolumeRecord, plan: EpochPlan, facts: VolumeFacts): boolean {
  const members = writeSet(record),
    presenceOf = (node: string): string => facts.node(node).presence;
  const hasLostMember = members.some(({ node }) => presenceOf(node) === 'down' || presenceOf(node) === 'gone');
  if (!allowsWrites(record, plan)) {
    if (plan.primary === null || plan.primary.node === record.primary) return false;
    // An absent peer's store may still work. Writes are given up only for a primary from which others can learn.
    return (
      !isOpen(record) ||
      (hasLostMember && record.copies.some((copy) => copy.role !== 'member' && isUsable(copy, facts)))
    );
  }
  if (hasLostMember) return true;
  if (isOpen(record)) {
    const isSame = members.length === plan.members.size && members.every(({ node }) => plan.members.has(node));
    // An epoch can't open without the peers of its members, nor get a writer without that of its attachment.
    const involved = [...members, ...(record.attachment === null ? [] : [record.attachment])];
    if ((isSame && !mendsCopies(record, plan)) || involved.some(({ node }) => presenceOf(node) === 'restarting'))
      return false;
  }
  const isComing = ({ node, report, role, session }: Copy): boolean =>
    presenceOf(node) === 'up' &&
    !plan.members.has(node) &&
    (report === null || (role === 'learner' && session !== null));
  return !record.copies.some(isComing) || facts.hasWaited(`epoch ${record.epoch} gathers`, replicatedLimits.gatherMs);
}

const mendsCopies = (record: VolumeRecord, plan: EpochPlan): boolean =>
  plan.vote !== null ||
  hasOlderStores(record) ||
  lacksTables(record) ||
  (hasBetterSource(record) && !plan.primary?.suspect) ||
  !isChecked(record);

/** Whether an in-sync copy has appeared that should take part in the vote. One that keeps failing doesn't hold it up. */
export const hasLateVoter = (record: VolumeRecord, plan: EpochPlan): boolean =>
  record.vote?.blocks === null &&
  inSyncSet(record).some(
    ({ node, role, fault }) => role !== 'member' && plan.members.has(node) && (fault?.count ?? 0) < 2,
  );

/** A copy that returns this late would have to be read from the start. It is called only if the others tie. */
export const isTooLateToVote = (record: VolumeRecord, absence: Absence): boolean =>
  record.tables !== undefined &&
  absence === 'long' &&
  needsBallots(record) &&
  !record.vote?.isFinal &&
  !record.vote?.isRunoff;

/** Failures are forgiven only while writes work, so they may be long past. Such a copy gets one try at breaking a tie. */
export const canHoldRunoff = (record: VolumeRecord, plan: EpochPlan): boolean =>
  record.vote?.isRunoff !== true &&
  allowsWrites(record, plan) &&
  inSyncSet(record).some(({ node, role }) => role !== 'member' && plan.members.has(node));

export const asRunoff = (record: VolumeRecord): VolumeRecord =>
  record.vote ? { ...record, vote: { ...record.vote, isRunoff: true } } : record;

/** `before` is the record as the review found it. */
export function planEpoch(before: VolumeRecord, record: VolumeRecord, facts: VolumeFacts): EpochPlan {
  const usable = withoutSurplus(
    record,
    record.copies.filter((copy) => isUsable(copy, facts) && !isCutFrom(record, record.attachment?.node, copy, facts)),
    facts,
  );
  const reachedBy = (primary: Copy): readonly Copy[] =>
    usable.filter((copy) => copy === primary || !isCutFrom(record, primary.node, copy, facts));
  const isClean = isOpen(before) && before.attachment?.report?.cleanEpoch === before.epoch;
  const plans = usable
    .filter(({ inSync }) => inSync)
    .map((primary) => ({ ...planWith(record, primary, reachedBy(primary), isClean), primary }));
  // If the others keep failing, the primary may be the one that is cut off, so each gets its turn.
  const mostFailures = Math.max(0, ...inSyncSet(record).map(failuresOf));
  const isStuck = !isOpen(record) && mostFailures >= 2 && !hasSounderLearner(record, mostFailures);
  const failures = record.copies.reduce((sum, { fault }) => sum + (fault?.count ?? 0), 0);
  const turn = plans[Math.floor(failures / 2) % plans.length]?.primary;
  const [best] = rankedBy(plans, ({ primary, members, vote }) => [
    primary.restarted,
    members.size < record.requiredCopies,
    vote?.blocks === null,
    hasBetterSource(record) && Boolean(primary.suspect),
    -members.size,
    isStuck && primary !== turn,
    isUnverified(record, primary),
    Boolean(primary.suspect),
    primary.node !== record.primary,
    primary.node !== record.attachment?.node,
  ]);
  return best ?? { primary: null, members: new Map(), vote: null };
}

/** `isClean`: the file system has just been unmounted, with its last write on every member's disk. */
function planWith(record: VolumeRecord, primary: Copy, usable: readonly Copy[], isClean: boolean): EpochPlan {
  const members = new Map<string, Session['resync']>();
  for (const copy of usable) {
    const isEqual = copy.inSync && (record.identical || (isClean && copy.base !== null && primary.base !== null));
    const resync = copy === primary || isEqual ? 'none' : quickResync(record, primary, copy);
    if (resync !== null) members.set(copy.node, resync);
  }
  const inSync = usable.filter((copy) => copy.inSync);
  const isShort = members.size < record.requiredCopies && inSync.some(({ node }) => !members.has(node));
  // The opening of an epoch ends its members' orders to save, so the blocks in doubt must be settled before.
  const isInDoubt = inSync.some(({ toSave }) => toSave);
  if (isShort || isInDoubt || isUnverified(record, primary)) {
    for (const { node } of inSync) members.set(node, 'none');
    return { primary, members, vote: { blocks: null, isFinal: false } };
  }
  const voters = inSync.filter(({ node }) => members.has(node));
  return { primary, members, vote: repairAmong(record, voters, blocksToZero(record, usable)) };
}

function repairAmong(record: VolumeRecord, voters: readonly Copy[], zeroed: readonly number[]): Vote | null {
  const unreadable = unionOf(blocksToRewrite(record, voters), zeroed);
  if (canRepair(record, voters)) return { blocks: unionOf(record.damagedBlocks ?? [], unreadable), isFinal: false };
  return unreadable.length === 0 ? null : { blocks: unreadable, isFinal: false, onlyUnreadable: true };
}

/** How the copy can be made equal to the primary while writes wait; null if it has to learn in the background first. */
function quickResync(record: VolumeRecord, primary: Copy, copy: Copy): Session['resync'] | null {
  const isReady = copy.role === 'learner' ? copy.session === null : copy.role === 'member';
  if (isReady && copy.caughtUp !== null && primary.node === record.primary) return 'caughtUp';
  return copy.inSync ? sharedCheckpoint(primary, copy) : null;
}

/** The two agreed at this checkpoint, and both stores have tracked every write since. */
export const sharedCheckpoint = (primary: Copy, copy: Copy): number | null =>
  copy.base !== null && hasMark(primary, copy.base) && hasMark(copy, copy.base) ? copy.base : null;

/**
 * Copies beyond the wanted number leave the write set only while writes work, and only in favour of in-sync ones. They
 * first give the others the blocks that those can't read.
 */
function withoutSurplus(record: VolumeRecord, usable: readonly Copy[], facts: VolumeFacts): readonly Copy[] {
  const inSync = usable.filter((copy) => copy.inSync);
  if (!isOpen(record) || inSync.length <= record.wantedCopies) return usable;
  if (blocksToRewrite(record, inSync).length > 0) return usable;
  const kept: Copy[] = [];
  while (kept.length < record.wantedCopies) {
    const homes = kept.map(({ node }) => facts.node(node));
    const others = inSync.filter((copy) => !kept.includes(copy));
    const [best] = rankedBy(others, ({ node, fault, restarted, suspect, report }) => [
      restarted,
      Boolean(suspect),
      facts.node(node).isHandingOver,
      report?.hasReadError === true,
      fault?.count ?? 0,
      ...crowdingOf(facts.node(node), homes),
      node !== record.attachment?.node,
    ]);
    kept.push(best as Copy);
  }
  return usable.filter((copy) => kept.includes(copy));
}

/** A blocked epoch only fences its primary, so that others can learn from it. The in-sync set stays as it is. */
export function startEpoch(record: VolumeRecord, plan: EpochPlan, facts: VolumeFacts): VolumeRecord {
  const epoch = record.epoch + 1,
    primary = plan.primary?.node ?? null,
    isWritable = allowsWrites(record, plan);
  // The file system counts on writes that this primary may have lost, so it has to start over, as after a crash.
  const attachment = plan.primary?.restarted === true ? null : record.attachment;
  const next = withCopies(record, (copy) => {
    const resync = isWritable || copy.node === primary ? plan.members.get(copy.node) : undefined;
    return {
      ...copy,
      role: resync === undefined ? 'idle' : 'member',
      session: resync === undefined ? null : { export: `e${epoch}`, resync, pass: 0 },
      caughtUp: primary === record.primary ? copy.caughtUp : null,
      restarted: copy.restarted && attachment !== null,
    };
  });
  const { comparison } = record;
  const vote = plan.vote && { ...plan.vote, ...(record.vote?.isRunoff && { isRunoff: true as const }) };
  return {
    ...next,
    epoch,
    key: facts.newKey(),
    primary,
    attachment,
    openedEpoch: record.openedEpoch ?? 0,
    vote: isWritable ? vote : null,
    offersWriteThrough: mayWriteThrough(attachment, facts),
    syncsAfterWrite: true,
    ...(lacksTables(record) && { tables: facts.suffix() }),
    comparison: comparison?.state === 'running' ? { ...comparison, state: 'requested', results: [] } : comparison,
  };
}

export function withNextMark(record: VolumeRecord): VolumeRecord {
  const mark = record.mark + 1;
  return { ...withCopies(record, (copy) => (copy.role === 'member' ? { ...copy, lastMark: mark } : copy)), mark };
}

/** The members agree outside what they have tracked since the latest mark. */
export function withCheckpoint(record: VolumeRecord): VolumeRecord {
  const { mark, repairsBlocks } = record;
  const next = withCopies(record, (copy) =>
    copy.role === 'member' ? { ...(repairsBlocks ? agreeingAt(copy, mark) : copy), base: mark } : copy,
  );
  return { ...next, checkpoint: mark };
}

/**
 * A primary that has restarted has lost the marks of the copies that this epoch leaves behind. But those still have
 * every synced write, and no file system relies on any other, so the epoch's own mark can take their place.
 */
function withAgreementsRenewed(record: VolumeRecord): VolumeRecord {
  if (copyOn(record, record.primary)?.base !== null) return record;
  return withCopies(record, (copy) =>
    copy.inSync && copy.agreed && copy.agreed.since !== record.mark
      ? { ...copy, agreed: { base: copy.agreed.base, since: record.mark } }
      : copy,
  );
}

/** While no writer runs, a copy that is left behind misses nothing, whichever stores restart. */
function withIdleAgreements(record: VolumeRecord): VolumeRecord {
  if (record.keepsDoubts !== true) return record;
  return withCopies(record, (copy) =>
    copy.agreed && hasMissedNothing(record, copy)
      ? { ...copy, agreed: { ...copy.agreed, since: record.mark, isExact: true } }
      : copy,
  );
}

/** The only step that adds to the in-sync set, and the one that lets a writer run. */
export function openEpoch(record: VolumeRecord): VolumeRecord {
  const next = withCopies(withCheckpoint(withAgreementsRenewed(withIdleAgreements(record))), (copy) =>
    copy.role === 'member'
      ? { ...withoutSaveOrder(copy), inSync: true, restarted: false, caughtUp: null }
      : { ...copy, inSync: false },
  );
  return {
    ...next,
    identical: record.attachment === null,
    ...(isChecked(record) && { openedEpoch: record.epoch }),
    ...(record.beforeSalvage && { beforeSalvage: null }),
  };
}
