// Lets a resync go on past the parts that this node's copy can't read, where that leaves its target with the right data.

import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import type { Mismatch } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { ResyncCall } from '../../../cluster/ports/replicated-storage.ts';
import { copyRanges, UnreadablePiece } from './copier.ts';
import { UnreadableError } from './failure.ts';
import { request } from './nbd.ts';
import type { Remote } from './nbd.ts';
import type { VolumePaths } from './paths.ts';
import { blockRange, blocksOf, cut, merged, overlaps, within, without } from './ranges.ts';
import type { Range } from './ranges.ts';
import { requireStore } from './store.ts';
import { assertRepairable, changedRanges, hashCopy } from './survey.ts';
import type { Work } from './transfer-list.ts';

export interface ResyncPlan {
  /** Sorted. */
  readonly ranges: readonly Range[];
  /** What this node's copy is already known to be unable to read. */
  readonly unreadable: readonly Range[];
  readonly changedOnTarget: readonly Range[];
  readonly unreadableOnTarget: readonly Range[];
  /** With tables, for after the copying: reads the sent blocks again, and resolves to all that the resync has found. */
  recheck?(): Promise<Mismatch | undefined>;
}

const { hashBlockBytes, voteBlockBytes } = volumeEngineLimits;

/**
 * Resolves to the ranges that it could not read. Those that are known are settled first, so a resync that can't succeed
 * leaves its target as it was.
 */
export async function copyReadable(
  paths: VolumePaths,
  target: Remote,
  plan: ResyncPlan,
  call: ResyncCall,
  work: Work,
): Promise<readonly Range[]> {
  let left = plan.ranges;
  let found = within(plan.unreadable, left);
  let unreadable: Range[] = [];
  for (;;) {
    unreadable = merged([...unreadable, ...found], 0);
    assertRepairable(unreadable);
    if (!(await settle(paths, target, found, plan, call, work)))
      throw new UnreadableError([...blocksOf(unreadable, hashBlockBytes)]);
    left = without(left, found);
    try {
      await copyRanges(paths, target, left, call, work);
      return unreadable;
    } catch (error) {
      if (!(error instanceof UnreadablePiece) || call.ifUnreadable === undefined) throw error;
      left = without(left, [{ start: 0, length: error.piece.start }]);
      found = within(await unreadableIn(paths, [error.piece], work), left);
      if (found.length === 0) throw error;
    }
  }
}

/** Reads the blocks that hold these ranges, and resolves to their parts that fail. */
export async function unreadableIn(
  paths: VolumePaths,
  ranges: readonly Range[],
  work: Work,
): Promise<readonly Range[]> {
  if (ranges.length === 0) return [];
  const blocks = blocksOf(ranges, hashBlockBytes);
  return (await hashCopy(paths, work, { blocks, listsUnreadable: true, skipsQueue: true })).unreadable;
}

/** Applies the call's `UnreadableRules`. Resolves to false, and changes nothing, if they don't cover all of `ranges`. */
async function settle(
  paths: VolumePaths,
  target: Remote,
  ranges: readonly Range[],
  plan: ResyncPlan,
  { ifUnreadable: rules, stallMs }: ResyncCall,
  work: Work,
): Promise<boolean> {
  if (ranges.length === 0) return true;
  if (rules === undefined) return false;
  const { marks, sizeBytes } = requireStore(paths);
  const current: Range[] = [];
  if (rules.currentSince !== null && marks.includes(rules.currentSince)) {
    const changed = await changedRanges(paths, rules.currentSince, work);
    const doubtful = [...changed, ...plan.changedOnTarget, ...plan.unreadableOnTarget];
    const parts = ranges.flatMap((range) => cut(range, voteBlockBytes));
    const unwritten = parts.filter((part) => !doubtful.some((range) => overlaps(range, part)));
    for (const range of merged(unwritten, 0)) if (await canRead(target, range, stallMs)) current.push(range);
  }
  const rangesOf = (blocks: readonly number[]): Range[] =>
    blocks.map((block) => blockRange(block, hashBlockBytes, sizeBytes));
  const lost = without(ranges, [...current, ...rangesOf(rules.kept)]);
  if (without(lost, rangesOf(rules.zeroed)).length > 0) return false;
  for (const { start, length } of lost) {
    work.signal.throwIfAborted();
    await request(target, `write -P 0 ${start} ${length}`, stallMs);
  }
  return true;
}

/** A store answers a failed read by closing the connection, so only a second request tells that from a store that is gone. */
async function canRead(target: Remote, { start, length }: Range, timeoutMs: number): Promise<boolean> {
  try {
    await request(target, `read ${start} ${length}`, timeoutMs);
    return true;
  } catch {
    await request(target, 'flush', timeoutMs);
    return false;
  }
}
