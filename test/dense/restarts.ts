// Follows when stores have restarted, when copies have joined and when a writer could run, to judge whether a resync
// could mistake writes for rot.

import { copyOn, isOpen, writeSet } from '../../cluster/objects/records/volumes/replicated-volume.ts';
import type { VolumeRecord } from '../../cluster/objects/records/volumes/replicated-volume.ts';

interface Checkpoint {
  readonly beganMs: number;
  /** The ids of the copies that took part. */
  readonly members: readonly string[];
}

export function createRestarts(nowMs: () => number) {
  /** By copy, the checkpoint that it has last completed. */
  const checkpoints = new Map<string, Checkpoint>();
  /** By run of a store, the last time before its start at which a writer could run. */
  const runs = new Map<string, number>();
  /** By copy, the last time at which a writer could run before the copy came into sync. */
  const joins = new Map<string, number>();
  let writerMs = -1;
  let markMs = 0;

  return {
    committed(record: VolumeRecord, before: VolumeRecord): void {
      for (const { id, inSync, node } of record.copies)
        if (inSync && copyOn(before, node)?.inSync === false) joins.set(id, writerMs);
      if ([record, before].some((each) => isOpen(each) && each.attachment !== null)) writerMs = nowMs();
      if (record.mark > before.mark) markMs = nowMs();
      if (record.checkpoint > before.checkpoint) {
        const members = writeSet(record).map(({ id }) => id);
        for (const id of members) checkpoints.set(id, { beganMs: markMs, members });
      }
      for (const { run } of record.copies) if (run !== null && !runs.has(run)) runs.set(run, writerMs);
    },
    /**
     * Whether the volume was in use after the last checkpoint of this node's copy, and the primary has no record of those
     * writes. Either it has restarted since, or it missed that checkpoint and got them by a resync.
     */
    hideWritesFrom(record: VolumeRecord, node: string): boolean {
      const { id = '', run = null } = copyOn(record, record.primary) ?? {};
      const checkpoint = checkpoints.get(copyOn(record, node)?.id ?? '');
      if ((runs.get(run ?? '') ?? -1) >= (checkpoint?.beganMs ?? 0)) return true;
      return checkpoint?.members.includes(id) === false && (joins.get(id) ?? -1) >= checkpoint.beganMs;
    },
  };
}
