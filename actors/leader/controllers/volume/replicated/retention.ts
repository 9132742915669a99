// A volume whose PersistentVolume is deleted under the Retain policy keeps its files, but no daemons or ports. Its
// record remembers the copies, so that it goes on as after a power cut if the PersistentVolume is created again.

import { stoppedCopy } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { VolumeRecord } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import { nodeFacts } from './observe.ts';

/** What the record should become, or null if that is up to the protocol. */
export function reviewRetention(state: State, record: VolumeRecord, hasVolume: boolean): VolumeRecord | null {
  const { retained, ...rest } = record;
  if (retained === undefined) {
    const isDue = !hasVolume && record.phase !== 'deleted' && record.attachment === null;
    if (!isDue) return null;
    return { ...rest, phase: 'deleted', copies: [], retained: record.copies.map(stoppedCopy) };
  }
  const remaining = retained.filter(({ node }) => nodeFacts(state, node).presence !== 'gone');
  if (remaining.length === 0) return rest;
  if (hasVolume) return { ...rest, phase: 'blocked', copies: remaining };
  return remaining.length < retained.length ? { ...rest, retained: remaining } : null;
}
