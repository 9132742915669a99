// Finds where this node's copy differs from another one, and makes that one equal.

import { once } from 'node:events';
import { connect } from 'node:net';
import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import { damageMessage, differingBlocks } from '../../../cluster/objects/records/volumes/volume-votes.ts';
import type { ResyncCall, StorageResult, TransferCall } from '../../../cluster/ports/replicated-storage.ts';
import { baselineFor, damagedAmong } from './baseline.ts';
import type { Baseline } from './baseline.ts';
import { copyRanges } from './copier.ts';
import { EngineError } from './failure.ts';
import { request, withKey } from './nbd.ts';
import type { Remote } from './nbd.ts';
import type { VolumePaths } from './paths.ts';
import { fetchPublication, ownPublication, partOf } from './publication.ts';
import type { Publication } from './publication.ts';
import { blockRange, bytesIn, merged } from './ranges.ts';
import type { Range } from './ranges.ts';
import { requireStore, servedExport } from './store.ts';
import { changedRanges, hashCopy } from './survey.ts';
import type { Work } from './transfer-list.ts';

const { gapBytes, hashBlockBytes, commandTimeoutMs } = volumeEngineLimits;

export function resync(paths: VolumePaths, call: ResyncCall, work: Work): Promise<StorageResult> {
  return withKey(paths, call.key, async (keys) => {
    const target = { ...call.target, keys },
      own = servedExport(paths);
    const baseline = await baselineFor(paths, call, work);
    const ranges = await rangesToCopy(paths, target, call, work, baseline);
    const findDamage = async (): Promise<Range[]> => (baseline ? damagedAmong(paths, ranges, baseline, work) : []);
    if ((await findDamage()).length > 0) throw new EngineError('source', damageMessage);
    await copyRanges(paths, target, ranges, call, work);
    const damaged = await findDamage();
    if (damaged.length > 0) {
      // The damage matters more than a target that fails now.
      await erase(target, damaged, call, work).catch(() => {});
      throw new EngineError('source', damageMessage);
    }
    await Promise.all([
      request(target, 'flush', call.stallMs),
      request(own, 'flush', commandTimeoutMs).catch(({ message }: Error) => {
        throw new EngineError('source', `can't flush this node's copy: ${message}`);
      }),
    ]);
    return { bytes: bytesIn(ranges) };
  });
}

async function erase(target: Remote, ranges: readonly Range[], { stallMs }: ResyncCall, work: Work): Promise<void> {
  for (const { start, length } of ranges) {
    work.signal.throwIfAborted();
    await request(target, `write -z ${start} ${length}`, stallMs);
  }
  await request(target, 'flush', stallMs);
}

async function rangesToCopy(
  paths: VolumePaths,
  target: Remote,
  { ranges, stallMs }: ResyncCall,
  work: Work,
  baseline: Baseline | null,
): Promise<Range[]> {
  const { sizeBytes } = requireStore(paths);
  const fetched = (): Promise<Publication> => fetchPublication(target, sizeBytes, stallMs);
  if (ranges.kind !== 'ours' && ranges.kind !== 'both') {
    const theirs = partOf(await fetched(), 'hashes');
    const published = ranges.kind === 'published' ? partOf(ownPublication(paths), 'hashes') : baseline?.hashes;
    const differing = differingBlocks([published ?? (await hashCopy(paths, work)), theirs]);
    const blocks = [...differing, ...(baseline?.written ?? [])];
    return merged(
      blocks.map((block) => blockRange(block, hashBlockBytes, sizeBytes)),
      0,
    );
  }
  const both = await Promise.all([
    changedRanges(paths, ranges.since, work),
    ranges.kind === 'both' ? fetched().then((publication) => partOf(publication, 'ranges')) : [],
  ]);
  return merged(both.flat(), gapBytes);
}

export function probe(
  paths: VolumePaths,
  { target, key, timeoutMs }: Extract<TransferCall, { call: 'probe' }>,
): Promise<void> {
  return withKey(paths, key, (keys) => request({ ...target, keys }, 'read 0 4096', timeoutMs));
}

/** An NBD server speaks first, before TLS, so this needs no key. */
export async function greet({ address, timeoutMs }: Extract<TransferCall, { call: 'greet' }>): Promise<void> {
  const socket = connect(address.port, address.host);
  try {
    await once(socket, 'data', { signal: AbortSignal.timeout(timeoutMs) });
  } finally {
    socket.destroy();
  }
}
