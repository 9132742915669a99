// The events that tell a claim's owner what happens to its replicated volume.

import { redundancyOf, minCopiesAnnotation } from '../../../../../cluster/objects/kinds/replicated-class.ts';
import {
  copyOn,
  inSyncSet,
  isOpen,
  writeSet,
} from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { VolumeRecord } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { PersistentVolume } from '../../../../../cluster/objects/kinds/storage.ts';
import type { KubeObject } from '../../../../../cluster/objects/types.ts';
import { silentPortsText } from '../../../../../cluster/objects/records/volumes/volume-reach.ts';
import { unreadableOn } from '../../../../../cluster/objects/records/volumes/unreadable-blocks.ts';
import { doubtText } from '../../../../../cluster/objects/records/volumes/volume-doubt.ts';
import { suspicions, unconfirmedText } from '../../../../../cluster/state/volumes/replicated-volumes.ts';
import type { Note } from '../../controller.ts';
import { noteOf } from '../../pod-creation.ts';
import { warningOf } from '../../steps.ts';
import { isUsable } from './facts.ts';
import type { VolumeFacts } from './facts.ts';
import { automaticSize, nodesTooFull, tightestBound } from './growth.ts';
import { outcomeOfVote } from './votes.ts';

export function changeNotes(subject: KubeObject, before: VolumeRecord, after: VolumeRecord): readonly Note[] {
  if (before.checkpoint === 0 || before.phase === 'deleted') return [];
  if (before.beforeSalvage && after.salvageFailure !== undefined)
    return [warningOf(subject, 'SalvageUndone', `The salvage was undone, because ${after.salvageFailure}`)];
  if (after.unconfirmed)
    return before.unconfirmed
      ? []
      : [warningOf(subject, 'VolumeUnconfirmed', `The volume ${unconfirmedText(after.unconfirmed)}`)];
  const { overruled } = after;
  return [
    ...mountNotes(subject, before, after),
    ...reservationNotes(subject, before, after),
    ...copyNotes(subject, before, after),
    ...suspicionNotes(subject, before, after),
    ...sectorNotes(subject, before, after),
    ...doubtNotes(subject, before, after),
    ...(overruled && overruled !== before.overruled ? [warningOf(subject, 'CopyOverruled', overruled)] : []),
  ];
}

function reservationNotes(subject: KubeObject, before: VolumeRecord, after: VolumeRecord): readonly Note[] {
  if (!before.reservingBytes || after.reservingBytes || after.sizeBytes > before.sizeBytes) return [];
  const nodes = writeSet(before)
    .filter(({ report }) => report?.reservedBytes !== before.reservingBytes)
    .map(({ node }) => node);
  if (nodes.length === 0) return [];
  return [warningOf(subject, 'VolumeResizeFailed', `The space to grow was not reserved on ${nodes.join(', ')}`)];
}

function doubtNotes(subject: KubeObject, before: VolumeRecord, { doubt, copies }: VolumeRecord): readonly Note[] {
  if (!doubt || doubt.hasEnded) return [];
  const message = doubtText(doubt, copies);
  const isKnown = before.doubt && doubtText(before.doubt, before.copies) === message;
  return isKnown ? [] : [warningOf(subject, 'CopyOverruled', message)];
}

function mountNotes(subject: KubeObject, before: VolumeRecord, after: VolumeRecord): readonly Note[] {
  const { damage, attachment } = after;
  if (damage && damage !== before.damage)
    return [warningOf(subject, 'FileSystemDamaged', `The volume can't be used: ${damage}`)];
  if (attachment?.isRemounting && !before.attachment?.isRemounting)
    return [
      noteOf(subject, 'RestartingPods', `Restarting the pods to grow the volume: ${attachment.report?.growthRefusal}`),
    ];
  if (before.damage && !damage)
    return [noteOf(subject, 'FileSystemRepaired', 'The file system was checked and repaired')];
  if (attachment?.isAbandoned !== true || before.attachment?.isAbandoned === true) return [];
  const cause = silentPortsText(after, attachment.node) ?? 'too few copies answer';
  return [warningOf(subject, 'MovingPods', `Moving the pods to a node that reaches the copies: ${cause}`)];
}

function suspicionNotes(subject: KubeObject, before: VolumeRecord, after: VolumeRecord): readonly Note[] {
  const verdict = after.vote ? null : outcomeOfVote(before)?.verdict;
  const saved = verdict?.savedIn ? `. What it held is saved on node ${before.primary} in ${verdict.savedIn}` : '';
  return after.copies.flatMap(({ node, suspect }): Note | readonly Note[] => {
    if (suspect && suspect !== copyOn(before, node)?.suspect)
      return warningOf(subject, 'CopySuspect', `The copy on node ${node} is suspect: ${suspicions[suspect]}`);
    if (verdict?.outvoted.includes(node) !== true) return [];
    return noteOf(subject, 'CopyRepaired', `The copy on node ${node} was made equal to the others${saved}`);
  });
}

function sectorNotes(subject: KubeObject, before: VolumeRecord, after: VolumeRecord): readonly Note[] {
  return after.copies.flatMap((copy): Note | readonly Note[] => {
    const old = copyOn(before, copy.node);
    if (unreadableOn(copy).length > unreadableOn(old).length)
      return warningOf(subject, 'CopyUnreadable', `The copy on node ${copy.node} has unreadable sectors`);
    if ((copy.rewrittenBlocks ?? 0) <= (old?.rewrittenBlocks ?? 0)) return [];
    return noteOf(subject, 'CopyRepaired', `Unreadable sectors of the copy on node ${copy.node} were rewritten`);
  });
}

function copyNotes(subject: KubeObject, before: VolumeRecord, after: VolumeRecord): readonly Note[] {
  return after.copies.flatMap(({ node, inSync, fault, suspect }): Note | readonly Note[] => {
    const old = copyOn(before, node);
    if (old === undefined) return noteOf(subject, 'RebuildingCopy', `Building a copy on node ${node}`);
    if (fault?.waiting === true && fault.count !== old.fault?.count) {
      return warningOf(subject, 'CopyFailed', `The copy on node ${node} failed: ${fault.message}`);
    }
    if (inSync === old.inSync) return [];
    if (!inSync && !isOpen(after) && !suspect) {
      const message = `The copy on node ${node} is behind the others, as after a rollback of its disk`;
      return warningOf(subject, 'CopyRolledBack', message);
    }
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
  const tooFull = facts.requestedBytes > record.sizeBytes && !record.reservingBytes ? nodesTooFull(record, facts) : [];
  if (tooFull.length > 0)
    notes.push(warningOf(subject, 'VolumeResizeFailed', `There is not enough free space on ${tooFull.join(', ')}`));
  if (facts.requestedBytes > record.sizeBytes && facts.isCopyingPoint?.() === true)
    notes.push(warningOf(subject, 'VolumeResizeDelayed', 'It grows once its restore point is copied'));
  notes.push(...fillingNotes(subject, record, facts));
  const usable = record.copies.filter((copy) => isUsable(copy, facts));
  if (record.phase !== 'blocked' || record.checkpoint === 0 || record.unconfirmed) return notes;
  if (!usable.some(({ inSync }) => inSync)) {
    notes.push(warningOf(subject, 'VolumeUnavailable', unavailableText(record)));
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

function fillingNotes(subject: KubeObject, record: VolumeRecord, facts: VolumeFacts): readonly Note[] {
  const bound = tightestBound(record, facts);
  if (bound === null || record.reservingBytes || automaticSize(record, facts) > record.sizeBytes) return [];
  const cause =
    bound.node === null
      ? "its namespace's quota or LimitRange allows no more"
      : `the disk of node ${bound.node} must keep room for others`;
  return [warningOf(subject, 'VolumeResizeFailed', `The volume is filling, but can't grow, because ${cause}`)];
}

function unavailableText(record: VolumeRecord): string {
  const current = inSyncSet(record);
  const nodes = current.map(({ node }) => node).join(', ');
  if (!current.every(({ report }) => report?.problem?.missing === true))
    return `The volume waits for one of the copies that have its latest writes, on ${nodes}`;
  return (
    `The copies with the volume's latest writes are missing on ${nodes}. ` +
    `To list the files that it can start from, run: shoal volume salvage ${record.metadata.name}`
  );
}
