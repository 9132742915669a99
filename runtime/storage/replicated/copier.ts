// Copies ranges of this node's copy to another store. A daemon of its own does that, so that a target that stops
// answering can't stall the source. It has at most one piece under way, and does nothing more if the peer dies.

import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { volumeEngineLimits } from '../../../cluster/limits/volume-engine.ts';
import type { ResyncCall } from '../../../cluster/ports/replicated-storage.ts';
import { awaitMonitor, killDaemon, removeDaemon, startDaemon, storageDaemon, withMonitor } from './daemon.ts';
import { EngineError } from './failure.ts';
import { nbdOptions, tlsArguments } from './nbd.ts';
import type { Remote } from './nbd.ts';
import { namesIn } from './paths.ts';
import type { VolumePaths } from './paths.ts';
import type { Monitor } from './qmp.ts';
import { bytesIn } from './ranges.ts';
import type { Range } from './ranges.ts';
import { requireStore } from './store.ts';
import { readOnlyFile } from './survey.ts';
import type { Work } from './transfer-list.ts';
import { tool } from './tools.ts';

/** The pieces before this one have been copied. */
export class UnreadablePiece extends EngineError {
  readonly piece: Range;

  constructor(piece: Range, cause: string) {
    super('source', `can't read this node's copy: ${cause}`);
    this.piece = piece;
  }
}

/** A node's name may be too long for the path of a socket. */
const daemonOf = ({ run }: VolumePaths, node: string): string =>
  join(run, `copier-${createHash('sha256').update(node).digest('hex').slice(0, 8)}`);

export async function copyRanges(
  paths: VolumePaths,
  target: Remote,
  ranges: readonly Range[],
  { target: { node }, bytesPerSecond, stallMs }: ResyncCall,
  { signal, advance }: Work,
): Promise<void> {
  const daemon = daemonOf(paths, node),
    source = readOnlyFile(requireStore(paths));
  await removeDaemon(daemon);
  if (ranges.length === 0) return;
  signal.throwIfAborted();
  let hasStalled = false;
  const kill = (): void => void killDaemon(daemon).catch(() => undefined);
  const watch = (): NodeJS.Timeout =>
    setTimeout(() => {
      hasStalled = true;
      kill();
    }, stallMs);
  let timer = watch();
  signal.addEventListener('abort', kill);
  try {
    startDaemon(
      daemon,
      storageDaemon(daemon, [
        ...tlsArguments(target.keys, 'client'),
        '--blockdev',
        JSON.stringify({ ...source, 'node-name': 'from', 'read-only': true }),
        '--blockdev',
        JSON.stringify({ ...nbdOptions(target), 'node-name': 'to' }),
      ]),
    );
    await awaitMonitor(daemon);
    await withMonitor(daemon, async (monitor) => {
      const totalBytes = bytesIn(ranges);
      let doneBytes = 0;
      for (const piece of piecesOf(ranges)) {
        advance(doneBytes, totalBytes);
        doneBytes += piece.length;
        const dueMs = performance.now() + (bytesPerSecond === null ? 0 : (1_000 * piece.length) / bytesPerSecond);
        timer.refresh();
        await copyPiece(monitor, piece, source);
        clearTimeout(timer);
        if (dueMs > performance.now()) await sleep(dueMs - performance.now(), undefined, { signal });
        timer = watch();
      }
    });
  } catch (error) {
    signal.throwIfAborted();
    throw hasStalled ? new Error(`the copy to ${node} made no progress for ${stallMs / 1_000} s`) : error;
  } finally {
    clearTimeout(timer);
    signal.removeEventListener('abort', kill);
    await removeDaemon(daemon);
  }
}

function* piecesOf(ranges: readonly Range[]): Generator<Range> {
  const { pieceBytes } = volumeEngineLimits;
  for (const { start, length } of ranges) {
    for (let done = 0; done < length; done += pieceBytes)
      yield { start: start + done, length: Math.min(pieceBytes, length - done) };
  }
}

async function copyPiece(monitor: Monitor, { start, length }: Range, source: object): Promise<void> {
  const ends = ['from', 'to'];
  await Promise.all(
    ends.map((end) =>
      monitor.execute('blockdev-add', {
        driver: 'raw',
        'node-name': `${end}-piece`,
        file: end,
        offset: start,
        size: length,
        'read-only': end === 'from',
      }),
    ),
  );
  const { error } = await monitor.executeUntil<{ error?: string }>('BLOCK_JOB_COMPLETED', 'blockdev-backup', {
    'job-id': 'copy',
    device: 'from-piece',
    target: 'to-piece',
    sync: 'full',
  });
  if (error !== undefined) {
    // The job doesn't say which end has failed.
    await tool('qemu-io', '-r', '-c', `read ${start} ${length}`, `json:${JSON.stringify(source)}`).catch(() => {
      throw new UnreadablePiece({ start, length }, error);
    });
    throw new Error(`can't write to the other copy: ${error}`);
  }
  await Promise.all(ends.map((end) => monitor.execute('blockdev-del', { 'node-name': `${end}-piece` })));
}

/** Removes a volume's copiers, including those that an earlier peer has left. */
export async function removeCopiers({ run }: VolumePaths): Promise<void> {
  const names = namesIn(run).flatMap((name) => /^(copier-\w+)\.json$/.exec(name)?.[1] ?? []);
  await Promise.all(names.map((name) => removeDaemon(join(run, name))));
}
