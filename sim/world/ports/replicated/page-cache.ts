// The page cache of a simulated file system, and its periodic write-back. Cached writes are lost if the mount fails. As
// on a real node, the write-back doesn't involve the peer.

import { volumeEngineLimits } from '../../../../cluster/limits/volume-engine.ts';
import type { StorageFabric } from './network.ts';

export interface PageCache {
  put(block: number, value: number): void;
  /** Writes back what the cache holds now. Calls `done` at once if there is nothing to wait for. */
  writeBack(done: () => void): void;
  /** Starts the periodic write-back, which runs for as long as the mount works. */
  startTimer(): void;
}

export interface CachedDevice {
  isWorking(): boolean;
  /** Writes the values to their blocks, and then flushes. Calls `done` after an I/O error too. */
  store(values: ReadonlyMap<number, number>, done: () => void): void;
}

export function createPageCache(clock: Pick<StorageFabric, 'nowMs' | 'later'>, device: CachedDevice): PageCache {
  let dirty = new Map<number, number>();
  let isWriting = false;
  /**
   * The callers that wait for the next write-back. Write-backs never overlap, so that a block's writes stay in order.
   */
  const waiting: (() => void)[] = [];

  function startRound(): void {
    if (isWriting) return;
    const callers = waiting.splice(0);
    const values = dirty;
    dirty = new Map();
    isWriting = true;
    const finish = (): void => {
      isWriting = false;
      for (const done of callers) done();
      if (waiting.length > 0) startRound();
    };
    if (values.size === 0) finish();
    else device.store(values, finish);
  }

  function writeBack(done: () => void): void {
    waiting.push(done);
    startRound();
  }

  function tick(): void {
    if (!device.isWorking()) return;
    const nextMs = clock.nowMs() + volumeEngineLimits.writeBackMs;
    writeBack(() => clock.later(Math.max(0, nextMs - clock.nowMs()), tick));
  }

  return { put: (block, value) => void dirty.set(block, value), writeBack, startTimer: tick };
}
