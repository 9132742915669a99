// Bounds the events that watchers haven't read yet, all together. Beyond the bound, those furthest behind are cut
// off, and resume from their last revision. Watchers that are told the same share it, so it counts once.

import type { RequestId } from '../../../cluster/ids.ts';

export interface UnreadHooks {
  /** Bytes that wait for this client; 0 once it is gone. */
  waiting(id: RequestId): number;
  cutOff(id: RequestId): void;
}

/** Returns a function to call after `bytes` were queued for each of `ids`. */
export function boundUnread(bytesMax: number, hooks: UnreadHooks): (ids: readonly RequestId[], bytes: number) => void {
  /** Groups that were told something, by their first watcher. */
  const groups = new Map<RequestId, readonly RequestId[]>();
  let toldBytes = 0;

  function review(): void {
    const behind = [...groups].map(([first, ids]) => ({ first, ids, bytes: Math.max(...ids.map(hooks.waiting)) }));
    let total = 0;
    for (const { first, ids, bytes } of behind.sort((a, b) => a.bytes - b.bytes)) {
      if (bytes === 0) groups.delete(first);
      // The last quarter is for what comes before the next review.
      const room = 0.75 * bytesMax - total;
      if (bytes <= room) total += bytes;
      else for (const id of ids) if (hooks.waiting(id) > room) hooks.cutOff(id);
    }
  }

  return (ids, bytes) => {
    if (ids[0] === undefined) return;
    groups.set(ids[0], ids);
    toldBytes += bytes;
    if (toldBytes < bytesMax / 4) return;
    toldBytes = 0;
    review();
  };
}
