// Checks a resync against the hashes of the comparison before it, to find damage that has struck since.

import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import { unreadableHash } from '../../../cluster/objects/records/volumes/hash-table.ts';
import type { Hashes } from '../../../cluster/objects/records/volumes/volume-votes.ts';
import type { ResyncCall } from '../../../cluster/ports/replicated-storage.ts';
import type { VolumePaths } from './paths.ts';
import { ownPublication } from './publication.ts';
import { blockRange, blocksOf } from './ranges.ts';
import type { Range } from './ranges.ts';
import { changedBytes, drainStore, requireStore } from './store.ts';
import { changedRanges, hashCopy } from './survey.ts';
import type { Work } from './transfer-list.ts';

export interface Baseline {
  readonly hashes: Hashes;
  /** The blocks whose hashes were outdated when the resync began. */
  readonly written: ReadonlySet<number>;
  /** Records the writes from then on. */
  readonly passMark: string;
  readonly listsUnreadable: boolean;
}

const { hashBlockBytes } = volumeEngineLimits;

/**
 * What the last comparison lets a resync start from. Null if there was no comparison, or if its hashes or its mark are
 * gone.
 */
export async function baselineFor(
  paths: VolumePaths,
  { ranges, ifUnreadable }: ResyncCall,
  work: Work,
): Promise<Baseline | null> {
  if (ranges.kind !== 'compared') return null;
  const { hashes, sizeBytes } = ownPublication(paths);
  if (hashes === undefined || sizeBytes !== requireStore(paths).sizeBytes) return null;
  // The next comparison may drop the mark at any moment.
  const changed = await changedRanges(paths, ranges.since, work).catch(async (error: unknown) => {
    if ((await changedBytes(paths)).has(ranges.since)) throw error;
    return null;
  });
  const listsUnreadable = ifUnreadable !== undefined;
  return changed && { hashes, written: blocksOf(changed, hashBlockBytes), passMark: ranges.passMark, listsUnreadable };
}

/** The parts of `copied` that have changed on this node's disk without a write. */
export async function damagedAmong(
  paths: VolumePaths,
  copied: readonly Range[],
  { hashes, written, passMark, listsUnreadable }: Baseline,
  work: Work,
): Promise<Range[]> {
  const { sizeBytes } = requireStore(paths);
  const quiet = new Set([...blocksOf(copied, hashBlockBytes)].filter((block) => !written.has(block)));
  const { hashes: found } = await hashCopy(paths, work, { blocks: quiet, listsUnreadable });
  async function unwritten(blocks: readonly number[]): Promise<number[]> {
    const writtenSince = blocksOf(await changedRanges(paths, passMark, work), hashBlockBytes);
    return blocks.filter((block) => !writtenSince.has(block));
  }
  const hasChanged = (block: number): boolean =>
    found[block] !== hashes[block] && ![found[block], hashes[block]].includes(unreadableHash);
  const suspects = await unwritten([...quiet].filter(hasChanged));
  if (suspects.length === 0) return [];
  await drainStore(paths);
  return (await unwritten(suspects)).map((block) => blockRange(block, hashBlockBytes, sizeBytes));
}
