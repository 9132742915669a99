// Makes a salvage undoable. A salvage rebuilds a volume from one source copy, chosen from node reports that may be out
// of date. The volume's previous record is therefore kept until an epoch opens on that copy. Nothing can write to the
// volume before then, so undoing the salvage loses no data.

import { stoppedCopy } from './replicated-volume.ts';
import type { VolumeRecord } from './replicated-volume.ts';
import { mustSave, withoutDoubt } from './volume-doubt.ts';

/** Returns the record to save in `beforeSalvage`. If a salvage is already pending, its saved record is reused. */
export function setAside(record: VolumeRecord): VolumeRecord {
  if (record.beforeSalvage) return record.beforeSalvage;
  return {
    ...record,
    phase: record.phase === 'deleted' ? 'deleted' : 'blocked',
    key: '',
    copies: record.copies.map(stoppedCopy),
    attachment: null,
  };
}

/**
 * Restores the volume's record from before the salvage. The volume then recovers as it would after a power cut.
 * `epoch`, `serial` and `mark` keep their current values, so that none is ever reused.
 */
export function undoSalvage(record: VolumeRecord, before: VolumeRecord, reason: string): VolumeRecord {
  const { metadata, epoch, serial, mark, retired } = record;
  // Keep the source copy's `lastMark` (the number of its latest write-tracking checkpoint) from the salvage. The
  // missing copy's file may be found later, and the higher number in it must not be mistaken for newer data.
  const copies = before.copies.map((copy) => {
    const source = record.copies.find(({ id }) => id === copy.id);
    return { ...copy, lastMark: Math.max(copy.lastMark, source?.lastMark ?? 0) };
  });
  const undone = { ...before, metadata, epoch, serial, mark, retired, copies, salvageFailure: reason };
  // The owner may have dismissed a doubt meanwhile.
  return before.doubt && !record.doubt && !before.copies.some(mustSave) ? withoutDoubt(undone) : undone;
}
