// A salvage picks its source by the nodes' last reports, which may be out of date. So the record keeps what it was
// before, until an epoch has opened on the source. No writer can run until then, so going back loses nothing.

import { stoppedCopy } from './replicated-volume.ts';
import type { VolumeRecord } from './replicated-volume.ts';

/** What a salvage of this record keeps in `beforeSalvage`. One that replaces a pending salvage keeps the same. */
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

/** The volume goes on as after a power cut. Its counters stay, so that no name or mark is used twice. */
export function undoSalvage(record: VolumeRecord, before: VolumeRecord, reason: string): VolumeRecord {
  const { metadata, epoch, serial, mark, retired } = record;
  // The source may have taken a mark. If its file turns up again, that must not pass for newer data.
  const copies = before.copies.map((copy) => {
    const source = record.copies.find(({ id }) => id === copy.id);
    return { ...copy, lastMark: Math.max(copy.lastMark, source?.lastMark ?? 0) };
  });
  return { ...before, metadata, epoch, serial, mark, retired, copies, salvageFailure: reason };
}
