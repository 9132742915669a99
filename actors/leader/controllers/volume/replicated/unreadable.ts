// Keeps track of the blocks that the copies can't read, and decides when a vote should rewrite them.
//
// A scan, a comparison or a resync finds such a block. The copy stays in sync, and the vote of the next epoch gives it
// the block from another in-sync copy, while no writer runs. If there is none, a stale copy may still be current in that
// block (see `Copy.agreed`). Its resync then leaves the block alone, so it joins, and the vote follows.

import { replicatedLimits } from '../../../../../cluster/limits/replicated-volumes.ts';
import { copyOn, isOpen, voters } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type {
  Comparison,
  Copy,
  Transfer,
  Verdict,
  VolumeRecord,
} from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { lostBlocks, unionOf, unreadableOn } from '../../../../../cluster/objects/records/volumes/unreadable-blocks.ts';
import { withCopies } from './facts.ts';
import type { VolumeFacts } from './facts.ts';

/** The blocks that a vote among these in-sync copies should rewrite. A vote that has failed to is not simply repeated. */
export function blocksToRewrite(record: VolumeRecord, copies: readonly Copy[]): readonly number[] {
  const { unrepaired } = record;
  const hasSameVoters = copies.every(({ id }) => unrepaired?.voters.includes(id));
  const isWorthTrying = (block: number): boolean =>
    copies.length > 1 && !(hasSameVoters && unrepaired?.blocks.includes(block));
  return unionOf(...copies.map(unreadableOn))
    .filter(isWorthTrying)
    .slice(0, replicatedLimits.repairBlocksMax);
}

/**
 * The blocks that a vote should fill with zeros. A stale copy that is at hand gets them by its resync instead, because
 * that keeps every part in which the copy is current.
 */
export const blocksToZero = ({ acceptedLoss = [] }: VolumeRecord, usable: readonly Copy[]): readonly number[] =>
  usable.every(({ inSync }) => inSync) ? acceptedLoss : [];

/** Turns repairs on, between votes. */
export function withRepairsAllowed(record: VolumeRecord): VolumeRecord {
  if (record.repairsBlocks === true) return record;
  if (!isOpen(record) && record.phase !== 'blocked') return record;
  const next = withCopies(record, (copy) => (copy.base === null ? copy : agreeingAt(copy, copy.base)));
  return { ...next, repairsBlocks: true };
}

export const agreeingAt = (copy: Copy, mark: number): Copy => ({ ...copy, agreed: { since: mark, base: mark } });

/** For a copy whose contents can no longer be trusted to be an earlier state of the volume. */
export const withoutAgreement = (copy: Copy): Copy => (copy.agreed ? { ...copy, agreed: null } : copy);

/** Takes in what the copies' scans and the primary's current `transfers` have found. */
export function withUnreadableFound(record: VolumeRecord, transfers: readonly Transfer[]): VolumeRecord {
  return withCopies(record, (copy) => {
    const scan = copy.report?.scan;
    const scanned =
      scan === undefined || scan.id === copy.lastScan
        ? copy
        : { ...withUnreadable(copy, scan.unreadable), lastScan: scan.id };
    if (copy.node !== record.primary) return scanned;
    const found = transfers.map(({ unreadable = [] }) => unreadable);
    return withUnreadable(scanned, unionOf(unreadableOn(scanned), ...found));
  });
}

/** Forgets what concerns only blocks that have since been rewritten, so that it never applies to later damage. */
export function withoutSettledBlocks(record: VolumeRecord): VolumeRecord {
  const { unrepaired, acceptedLoss } = record;
  let next = record;
  if (unrepaired) {
    const known = record.copies.flatMap(unreadableOn);
    const blocks = unrepaired.blocks.filter((block) => known.includes(block));
    next = { ...next, unrepaired: blocks.length === 0 ? null : { ...unrepaired, blocks } };
  }
  if (acceptedLoss === undefined) return next;
  const lost = lostBlocks(next);
  return { ...next, acceptedLoss: acceptedLoss.filter((block) => lost.includes(block)) };
}

/** A comparison reads all of each member. One that no resync has caused also gives a failed repair another try. */
export function withUnreadableCompared(record: VolumeRecord, { origin }: Comparison, verdict: Verdict): VolumeRecord {
  const isRoutine = origin !== 'resync';
  const next = withCopies(record, (copy) => {
    if (copy.role !== 'member') return copy;
    const found = verdict.unreadable?.[copy.node] ?? [];
    const isCleared = isRoutine && found.length === 0 && Boolean(copy.rewrittenBlocks);
    return { ...withUnreadable(copy, found), ...(isCleared && { rewrittenBlocks: 0 }) };
  });
  return isRoutine && record.unrepaired ? { ...next, unrepaired: null } : next;
}

export function withUnreadableVoted(record: VolumeRecord, { unreadable = {}, rewritten = {} }: Verdict): VolumeRecord {
  if (record.repairsBlocks !== true) return record;
  const voted = voters(record);
  const isOutside = (block: number): boolean => record.vote?.blocks?.includes(block) === false;
  const next = withCopies(record, (copy) => {
    if (!voted.includes(copy)) return copy;
    const left = unionOf(unreadableOn(copy).filter(isOutside), unreadable[copy.node] ?? []);
    return withRewrites(withUnreadable(copy, left), rewritten[copy.node]);
  });
  const ids = voted.map(({ id }) => id);
  const earlier = ids.every((id) => record.unrepaired?.voters.includes(id)) ? (record.unrepaired?.blocks ?? []) : [];
  const blocks = unionOf(earlier.filter(isOutside), ...Object.values(unreadable));
  return {
    ...next,
    ...((blocks.length > 0 || record.unrepaired) && { unrepaired: { blocks, voters: ids } }),
    ...(record.acceptedLoss && { acceptedLoss: record.acceptedLoss.filter(isOutside) }),
  };
}

/** A resync by hashes rewrites every block that its target can't read. */
export const afterFullResync = (copy: Copy, rewrittenBlocks: number | undefined): Copy =>
  withRewrites(withUnreadable(copy, []), rewrittenBlocks);

/** Sets aside a stale copy whose resync needs a block that the primary can't read. That counts as no failure of its own. */
export function withoutSource(record: VolumeRecord, copy: Copy): Copy {
  const message = `its resync needs data that the copy on ${record.primary} can't read`;
  return { ...copy, fault: { message, lacksSource: true, count: copy.fault?.count ?? 0, waiting: true } };
}

/** Whether such a copy should try again. The pod may have written over the block meanwhile. */
export function mayHaveSource(record: VolumeRecord, { id }: Copy, facts: VolumeFacts): boolean {
  const needed = unreadableOn(copyOn(record, record.primary));
  if (needed.every((block) => record.acceptedLoss?.includes(block))) return true;
  return facts.hasWaited(`${id} lacks a source`, replicatedLimits.unreadableRetryMs);
}

const withUnreadable = (copy: Copy, unreadable: readonly number[]): Copy =>
  unreadable.length === 0 && copy.unreadable === undefined ? copy : { ...copy, unreadable };

const withRewrites = (copy: Copy, blocks = 0): Copy =>
  blocks === 0 ? copy : { ...copy, rewrittenBlocks: (copy.rewrittenBlocks ?? 0) + blocks };
