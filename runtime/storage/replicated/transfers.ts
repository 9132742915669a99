// Finds where this node's copy differs from another one, and makes that one equal.

import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import type { ResyncCall, StorageResult, TransferCall } from '../../../cluster/ports/replicated-storage.ts';
import { copyRanges } from './copier.ts';
import { EngineError } from './failure.ts';
import { request, withKey } from './nbd.ts';
import type { Remote } from './nbd.ts';
import type { VolumePaths } from './paths.ts';
import { fetchPublication } from './publication.ts';
import { blockRange, blocksOf, bytesIn, merged } from './ranges.ts';
import type { Range } from './ranges.ts';
import { ownExport, requireStore } from './store.ts';
import { changedRanges, hashCopy } from './survey.ts';

const { gapBytes, hashBlockBytes, commandTimeoutMs } = volumeEngineLimits;

export function resync(paths: VolumePaths, call: ResyncCall, signal: AbortSignal): Promise<StorageResult> {
  return withKey(paths, call.key, async (keys) => {
    const target = { ...call.target, keys },
      served = requireStore(paths).export;
    if (served === null) throw new Error('the store of this copy serves no export');
    const ranges = await rangesToCopy(paths, target, call, signal);
    await copyRanges(paths, target, ranges, call, signal);
    await Promise.all([
      request(target, 'flush', call.stallMs),
      request(ownExport(paths, served), 'flush', commandTimeoutMs).catch(({ message }: Error) => {
        throw new EngineError('source', `can't flush this node's copy: ${message}`);
      }),
    ]);
    return { bytes: bytesIn(ranges) };
  });
}

async function rangesToCopy(
  paths: VolumePaths,
  target: Remote,
  { ranges, stallMs }: ResyncCall,
  signal: AbortSignal,
): Promise<Range[]> {
  const { sizeBytes } = requireStore(paths);
  if (ranges.kind === 'hashes') {
    return merged(
      (await differingBlocks(paths, target, stallMs, signal)).map((block) =>
        blockRange(block, hashBlockBytes, sizeBytes),
      ),
      0,
    );
  }
  const both = await Promise.all([
    changedRanges(paths, ranges.since, signal),
    ranges.kind === 'both' ? fetchPublication(target, 'ranges', sizeBytes, stallMs) : [],
  ]);
  return merged(both.flat(), gapBytes);
}

export function compare(
  paths: VolumePaths,
  call: Extract<TransferCall, { call: 'compare' }>,
  signal: AbortSignal,
): Promise<StorageResult> {
  return withKey(paths, call.key, async (keys) => {
    const { sizeBytes } = requireStore(paths);
    const differing = await differingBlocks(paths, { ...call.target, keys }, commandTimeoutMs, signal);
    const skipped = blocksOf(await changedRanges(paths, call.since, signal), hashBlockBytes);
    const size = (blocks: readonly number[]): number =>
      bytesIn(blocks.map((block) => blockRange(block, hashBlockBytes, sizeBytes)));
    return { bytes: size(differing.filter((block) => !skipped.has(block))), skippedBytes: size([...skipped]) };
  });
}

async function differingBlocks(
  paths: VolumePaths,
  target: Remote,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<number[]> {
  const theirs = await fetchPublication(target, 'hashes', requireStore(paths).sizeBytes, timeoutMs),
    ours = await hashCopy(paths, signal);
  return Object.keys({ ...ours, ...theirs })
    .map(Number)
    .filter((block) => ours[block] !== theirs[block]);
}

export function probe(
  paths: VolumePaths,
  { target, key, timeoutMs }: Extract<TransferCall, { call: 'probe' }>,
): Promise<void> {
  return withKey(paths, key, (keys) => request({ ...target, keys }, 'read 0 4096', timeoutMs));
}
