// The events that tell a claim's owner what happens to its replicated volume.

import { redundancyOf, minCopiesAnnotation } from '../../../../../cluster/objects/replicated-class.ts';
import { copyOn, inSyncSet } from '../../../../../cluster/objects/replicated-volume.ts';
import type { VolumeRecord } from '../../../../../cluster/objects/replicated-volume.ts';
import type { PersistentVolume } from '../../../../../cluster/objects/storage.ts';
import type { KubeObject } from '../../../../../cluster/objects/types.ts';
import type { Note } from '../../controller.ts';
import { noteOf } from '../../pod-creation.ts';
import { warningOf } from '../../steps.ts';
import { nodesTooFull } from './attachment.ts';
import { isUsable } from './facts.ts';
import type { VolumeFacts } from './facts.ts';

export function changeNotes(subject: KubeObject, before: VolumeRecord, after: VolumeRecord): readonly Note[] {
  if (before.checkpoint === 0 || before.phase === 'deleted') return [];
  return after.copies.flatMap(({ node, inSync, fault }): Note | readonly Note[] => {
    const old = copyOn(before, node);
    if (old === undefined) return noteOf(subject, 'RebuildingCopy', `Building a copy on node ${node}`);
    if (fault?.waiting === true && fault.count !== old.fault?.count) {
      return warningOf(subject, 'CopyFailed', `The copy on node ${node} failed: ${fault.message}`);
    }
    if (inSync === old.inSync) return [];
    return inSync
      ? noteOf(subject, 'CopyInSync', `The copy on node ${node} is in sync`)
      : warningOf(subject, 'CopyOutOfSync', `Writes go on without the copy on node ${node}`);
  });
}

/** What is wrong for as long as nobody acts. */
export function standingNotes(
  subject: KubeObject,
  volume: PersistentVolume,
  record: VolumeRecord,
  facts: VolumeFacts,
): readonly Note[] {
  const notes: Note[] = [];
  const redundancy = redundancyOf(volume),
    { name } = volume.metadata;
  if (typeof redundancy === 'string')
    notes.push(warningOf(volume, 'InvalidAnnotation', `Its annotations are ignored: ${redundancy}`));
  const tooFull = facts.requestedBytes > record.sizeBytes ? nodesTooFull(record, facts) : [];
  if (tooFull.length > 0)
    notes.push(warningOf(subject, 'VolumeResizeFailed', `There is not enough free space on ${tooFull.join(', ')}`));
  const usable = record.copies.filter((copy) => isUsable(copy, facts));
  if (record.phase !== 'blocked' || record.checkpoint === 0) return notes;
  if (!usable.some(({ inSync }) => inSync)) {
    const nodes = inSyncSet(record)
      .map(({ node }) => node)
      .join(', ');
    notes.push(
      warningOf(
        subject,
        'VolumeUnavailable',
        `The volume waits for one of the copies that have its latest writes, on ${nodes}`,
      ),
    );
  } else if (usable.length < record.requiredCopies) {
    notes.push(
      warningOf(
        subject,
        'WritesBlocked',
        `Writes wait for ${record.requiredCopies} working copies. Bring a node back, add one, ` +
          `or accept the risk with: kubectl annotate --overwrite pv ${name} ${minCopiesAnnotation}=${usable.length}`,
      ),
    );
  }
  return notes;
}
