// Follows when stores have restarted and when a writer could run, to judge whether a resync could mistake writes for rot.

import { copyOn, isOpen, writeSet } from '../../cluster/objects/records/volumes/replicated-volume.ts';
import type { VolumeRecord } from '../../cluster/objects/records/volumes/replicated-volume.ts';

export function createRestarts(nowMs: () => number) {
  /** By copy, when the checkpoint began that it has last completed. */
  const checkpointsMs = new Map<string, number>();
  /** By run of a store, the last time before its start at which a writer could run. */
  const runs = new Map<string, number>();
  let writerMs = -1;
  let markMs = 0;

  return {
    committed(record: VolumeRecord, before: VolumeRecord): void {
      if ([record, before].some((each) => isOpen(each) && each.attachment !== null)) writerMs = nowMs();
      if (record.mark > before.mark) markMs = nowMs();
      if (record.checkpoint > before.checkpoint) for (const { id } of writeSet(record)) checkpointsMs.set(id, markMs);
      for (const { run } of record.copies) if (run !== null && !runs.has(run)) runs.set(run, writerMs);
    },
    /** Whether the volume was in use after the last checkpoint of this node's copy, and the primary has restarted since. */
    hideWritesFrom(record: VolumeRecord, node: string): boolean {
      const usedMs = runs.get(copyOn(record, record.primary)?.run ?? '') ?? -1;
      return usedMs >= (checkpointsMs.get(copyOn(record, node)?.id ?? '') ?? 0);
    },
  };
}
