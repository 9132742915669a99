// Chooses the copy from which a mounted volume is read. Only the members of an open epoch count, and all are in sync.

import { writeSet } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { VolumeRecord } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import { hasBadSectors } from '../../../cluster/objects/records/volumes/unreadable-blocks.ts';
import type { WriterStatus } from '../../../cluster/ports/replicated-storage.ts';

/** The node's own copy, or else the primary, or else any other. One that is suspect or has bad sectors comes last. */
export function readerOf(record: VolumeRecord, node: string): string | null {
  const sound = soundNodes(record);
  const preferred = sound.find((each) => each === node) ?? sound.find((each) => each === record.primary);
  return preferred ?? sound[0] ?? record.primary;
}

/** Whether a comparison has since made the writer's copy suspect while another is not, or has cleared the node's own. */
export function hasBetterReader(record: VolumeRecord, node: string, { reader }: WriterStatus): boolean {
  const sound = soundNodes(record);
  if (reader === undefined || sound.length === 0) return false;
  return sound.includes(node) ? reader !== node : !sound.includes(reader);
}

const soundNodes = (record: VolumeRecord): string[] =>
  writeSet(record)
    .filter((copy) => !copy.suspect && !hasBadSectors(copy))
    .map(({ node }) => node);
