// Finds where this node's copy differs from another one, and makes that one equal.

import { once } from 'node:events';
import { connect } from 'node:net';
import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import {
  damageMessage,
  differingBlocks,
  stillUnreadableMessage,
} from '../../../cluster/objects/records/volumes/volume-votes.ts';
import type { ResyncCall, StorageResult, TransferCall } from '../../../cluster/ports/replicated-storage.ts';
import { baselineFor, damagedAmong } from './baseline.ts';
import type { Baseline } from './baseline.ts';
import { EngineError } from './failure.ts';
import { request, withKey } from './nbd.ts';
import type { Remote } from './nbd.ts';
import type { VolumePaths } from './paths.ts';
import { fetchPublication, ownPublication, partOf } from './publication.ts';
import type { Publication } from './publication.ts';
import { blockRange, blocksOf, bytesIn, merged } from './ranges.ts';
import type { Range } from './ranges.ts';
import { requireStore, servedExport } from './store.ts';
import { changedRanges, hashCopy } from './survey.ts';
import type { Hashed } from './survey.ts';
import { planByTables } from './table-resync.ts';
import type { Work } from './transfer-list.ts';
import { copyReadable, unreadableIn } from './unreadable-source.ts';
import type { ResyncPlan } from './unreadable-source.ts';

const { gapBytes, hashBlockBytes, commandTimeoutMs } = volumeEngineLimits;

export function resync(paths: VolumePaths, call: ResyncCall, work: Work): Promise<StorageResult> {
  return withKey(paths, call.key, async (keys) => {
    const target = { ...call.target, keys },
      own = servedExport(paths);
    const baseline = await baselineFor(paths, call, work);
    const plan = await planResync(paths, target, call, work, baseline);
    const { ranges, unreadableOnTarget } = plan;
    const findDamage = async (): Promise<Range[]> => (baseline ? damagedAmong(paths, ranges, baseline, work) : []);
    if ((await findDamage()).length > 0) throw new EngineError('source', damageMessage);
    const unreadable = await copyReadable(paths, target, plan, call, work);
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
    await readBack(target, unreadableOnTarget, call);
    const mismatch = await plan.recheck?.();
    return {
      bytes: bytesIn(ranges),
      ...(mismatch && { mismatch }),
      ...(unreadable.length > 0 && { unreadable: [...blocksOf(unreadable, hashBlockBytes)] }),
      ...(unreadableOnTarget.length > 0 && { rewrittenBlocks: blocksOf(unreadableOnTarget, hashBlockBytes).size }),
    };
  });
}

async function erase(target: Remote, ranges: readonly Range[], { stallMs }: ResyncCall, work: Work): Promise<void> {
  for (const { start, length } of ranges) {
    work.signal.throwIfAborted();
    await request(target, `write -z ${start} ${length}`, stallMs);
  }
  await request(target, 'flush', stallMs);
}

async function readBack(target: Remote, ranges: readonly Range[], { stallMs }: ResyncCall): Promise<void> {
  for (const { start, length } of ranges) {
    await request(target, `read ${start} ${length}`, stallMs).catch(({ message }: Error) => {
      throw new Error(`${stillUnreadableMessage}: ${message}`);
    });
  }
}

async function planResync(
  paths: VolumePaths,
  target: Remote,
  call: ResyncCall,
  work: Work,
  baseline: Baseline | null,
): Promise<ResyncPlan> {
  const { ranges, stallMs, ifUnreadable } = call;
  const { sizeBytes } = requireStore(paths);
  const fetched = (): Promise<Publication> => fetchPublication(target, sizeBytes, stallMs);
  if (ranges.kind === 'ours' || ranges.kind === 'both') {
    const [changed, changedOnTarget] = await Promise.all([
      changedRanges(paths, ranges.since, work),
      ranges.kind === 'both' ? fetched().then((publication) => partOf(publication, 'ranges')) : [],
    ]);
    const both = merged([...changed, ...changedOnTarget], gapBytes);
    return { ranges: both, unreadable: [], changedOnTarget, unreadableOnTarget: [] };
  }
  const theirs = await fetched();
  const ofTarget = { changedOnTarget: [], unreadableOnTarget: theirs.unreadable ?? [] };
  if (ranges.kind === 'tables')
    return { ...(await planByTables(paths, target, { ...call, ranges }, work)), ...ofTarget };
  async function ownHashes(): Promise<Hashed> {
    // A repair may have followed the comparison, so what that could not read is tried again.
    if (baseline !== null) return { hashes: baseline.hashes, unreadable: [] };
    if (ranges.kind !== 'published') return hashCopy(paths, work, { listsUnreadable: ifUnreadable !== undefined });
    const own = ownPublication(paths);
    // The publication is as old as the blocked epoch, and a disk may fail reads only for a while.
    return { hashes: partOf(own, 'hashes'), unreadable: await unreadableIn(paths, own.unreadable ?? [], work) };
  }
  const theirHashes = partOf(theirs, 'hashes');
  const { hashes, unreadable } = await ownHashes();
  const blocks = [...differingBlocks([hashes, theirHashes]), ...(baseline?.written ?? [])];
  const differing = blocks.map((block) => blockRange(block, hashBlockBytes, sizeBytes));
  return { ranges: merged(differing, 0), unreadable, ...ofTarget };
}

/** qemu-io flushes what it has opened for writing, so a probe that only reads must say so. */
export function probe(
  paths: VolumePaths,
  { target, key, timeoutMs, request: kind }: Extract<TransferCall, { call: 'probe' }>,
): Promise<void> {
  const command = kind === 'flush' ? 'flush' : 'read 0 4096';
  return withKey(paths, key, (keys) => request({ ...target, keys }, command, timeoutMs, kind === 'read' ? ['-r'] : []));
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
