// Decides requests to start a volume from a copy that an administrator picks, to give up unreadable sectors, to dismiss
// a doubt, and to delete leftover files.

import { objectKey } from '../../../../../cluster/ids.ts';
import { epochOf } from '../../../../../cluster/log/recover.ts';
import type { Op } from '../../../../../cluster/objects/commands.ts';
import { isReadyNode } from '../../../../../cluster/objects/conditions.ts';
import { at, listAt, textAt } from '../../../../../cluster/objects/fields.ts';
import { createOp, resources, updateOp } from '../../../../../cluster/objects/objects.ts';
import type { Birth } from '../../../../../cluster/objects/objects.ts';
import {
  copyOn,
  inSyncSet,
  newCopy,
  newRecord,
  volumeRecords,
} from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { Copy, VolumeRecord } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { setAside } from '../../../../../cluster/objects/records/volumes/volume-salvage.ts';
import { blocksToGiveUp } from '../../../../../cluster/objects/records/volumes/unreadable-blocks.ts';
import {
  mayGetUnlisted,
  mustSave,
  staleHolders,
  withDoubt,
  withoutDoubt,
  withRetiredCopies,
} from '../../../../../cluster/objects/records/volumes/volume-doubt.ts';
import { rfc3339 } from '../../../../../cluster/objects/values/time.ts';
import type { Node } from '../../../../../cluster/objects/types.ts';
import { badRequest, isProblem, problem } from '../../../../../cluster/protocol/status.ts';
import type { Problem } from '../../../../../cluster/protocol/status.ts';
import {
  allLeftovers,
  leftoverName,
  leftoversOf,
  splitVolumeName,
} from '../../../../../cluster/state/volumes/leftovers.ts';
import type { Leftover } from '../../../../../cluster/state/volumes/leftovers.ts';
import { get } from '../../../../../cluster/state/query.ts';
import { acceptableNodes } from '../../../../../cluster/state/recovery.ts';
import { recordOf, unconfirmedText, volumeHealth } from '../../../../../cluster/state/volumes/replicated-volumes.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import type { SalvageAnswer } from '../../../../../cluster/state/volumes/volume-listing.ts';
import { displaceChores } from '../../../../leader/controllers/chores/machine.ts';
import { canComeBack, deletedSummaries } from '../../../../../cluster/state/volumes/deleted-volumes.ts';
import { erasuresOf, isNamedBy, pointCopiesOf } from './deleted-requests.ts';

/** A request with `dryRun` gets the answer alone. */
export interface Plan {
  readonly ops: readonly Op[];
  readonly answer: object;
}

/** The copy that a salvage starts from. */
interface Source {
  readonly node: string;
  readonly id: string;
  readonly sizeBytes: number;
  /** What may be missing from it. */
  readonly loss: string;
  /** Its volume goes on as it was, with all of its copies, once it has a PersistentVolume again. */
  readonly isRetained?: boolean;
}

const conflict = (message: string): Problem => problem(409, 'Conflict', message);

/** `request` should be a `SalvageRequest`. */
export function planSalvage(state: State, request: unknown, birth: () => Birth): Plan | Problem {
  const volume = textAt(request, 'volume');
  const record = recordOf(state, volume);
  const source = findSource(state, volume, textAt(request, 'node'), textAt(request, 'id'));
  if (isProblem(source)) return source;
  if (!isNodeReady(state, source.node)) return conflict(`node ${source.node} is not ready`);
  if (at(request, 'split') === true) return planSplit(state, volume, source, birth);
  const objection = record && objectionToSalvage(state, record, source);
  if (objection !== null) return conflict(objection);
  const { id, sizeBytes, loss } = source;
  const answer: SalvageAnswer = { id, sizeBytes, loss, rebuilds: source.isRetained !== true };
  if (source.isRetained === true) return { ops: [], answer };
  const born = birth();
  const salvaged: VolumeRecord = {
    ...recordFrom(volume, source, record, born),
    ...(losesWrites(record, source) && { hasLostWrites: true }),
    ...(record !== null && { beforeSalvage: setAside(record) }),
  };
  return { ops: [writeRecord(record, salvaged), ...displaceChores(state, born.nowWallMs)], answer };
}

function objectionToSalvage(state: State, record: VolumeRecord, source: Source): string | null {
  const { health, goodCopies, requiredCopies, copies, lostBlocks } = volumeHealth(state, record);
  const { attachment } = record;
  const good = copies.find((copy) => copy.state === 'InSync');
  const isResyncing = record.copies.some(({ id, inSync, role }) => id === source.id && !inSync && role !== 'idle');
  if (isResyncing && good !== undefined)
    return `the copy on ${source.node} is being resynced, and is incomplete; the one on ${good.node} is in sync`;
  // Between two attempts at its resync, a copy may be half written, or still empty.
  const isStale = record.copies.some(({ id, inSync }) => id === source.id && !inSync);
  if (isStale && good !== undefined && lostBlocks === undefined)
    return `the copy on ${source.node} is out of date, and may be incomplete; the one on ${good.node} is in sync`;
  const isBlank = record.copies.some(({ id, inSync, lastMark }) => id === source.id && !inSync && lastMark === 0);
  const working = copies.find((copy) => ['InSync', 'Suspect', 'Comparing'].includes(copy.state));
  if (isBlank && working !== undefined)
    return `the copy on ${source.node} has never been complete; the one on ${working.node} is in sync`;
  if (attachment === null) return null;
  if (['Healthy', 'Degraded'].includes(health))
    return 'the volume works and is mounted; stop its pods before you salvage it';
  if (!isNodeReady(state, attachment.node) && health === 'Blocked' && goodCopies >= requiredCopies)
    return `the volume has enough good copies, and works again once its pods leave ${attachment.node}`;
  return null;
}

function losesWrites(record: VolumeRecord | null, source: Source): boolean {
  if (record === null) return false;
  return record.hasLostWrites === true || !record.copies.some(({ id, inSync }) => id === source.id && inSync);
}

/** Makes a new volume of a leftover, so that its owner can read it while the volume that it came from goes on. */
function planSplit(state: State, volume: string, source: Source, birth: () => Birth): Plan | Problem {
  const { node, id, sizeBytes, loss } = source;
  const record = recordOf(state, volume);
  if (!leftoversOf(state, volume).some((file) => file.node === node && file.id === id) || source.isRetained === true)
    return conflict(`volume ${volume} still uses that copy; only a leftover can become a new claim`);
  if (record?.beforeSalvage)
    return conflict(`the salvaged copy of volume ${volume} has not opened yet, so its other files may still be needed`);
  const name = splitVolumeName({ volume, id });
  const earlier = recordOf(state, name);
  if (earlier !== null) return conflict(`the volume ${name} exists; see \`shoal volume\``);
  const created = recordFrom(name, source, null, birth());
  const split = { ...created, copies: created.copies.map((copy) => ({ ...copy, takenFrom: volume })) };
  // The old volume must not take the file into use meanwhile.
  const guard = record === null ? [] : [updateOp(volumeRecords, record, record)];
  const answer: SalvageAnswer = { id, sizeBytes, loss, rebuilds: true };
  return { ops: [createOp(volumeRecords, split), ...guard], answer };
}

/** `request` should be an `AcceptRequest`. Unlike a salvage, it is safe to repeat, because it changes no working volume. */
export function planAcceptance(state: State, request: unknown, birth: () => Birth): Plan | Problem {
  const volume = textAt(request, 'volume');
  const node = textAt(request, 'node');
  const record = recordOf(state, volume);
  if (record === null || record.phase === 'deleted')
    return problem(404, 'NotFound', `there is no replicated volume "${volume}"`);
  const epoch = epochOf(state.term);
  if (at(request, 'epoch') !== epoch) return conflict(`"epoch" must be ${epoch}, the number of the last recovery`);
  if (record.recoveries !== epoch) return problem(429, 'TooManyRequests', 'the leader has yet to review the volume');
  if (!record.unconfirmed) return { ops: [], answer: {} };
  if (!acceptableNodes(state, record).includes(node))
    return conflict(`the copy on ${node} is not known to be the best one; pick one with \`shoal volume salvage\``);
  if (!isNodeReady(state, node)) return problem(429, 'TooManyRequests', `node ${node} is not ready`);
  return planSalvage(state, { volume, node, id: copyOn(record, node)?.id }, birth);
}

/** The request names the blocks, so that the owner gives up only those that they were shown. */
export function planLossAcceptance(state: State, request: unknown): Plan | Problem {
  const volume = textAt(request, 'volume');
  const record = recordOf(state, volume);
  if (record === null || record.phase === 'deleted')
    return problem(404, 'NotFound', `there is no replicated volume "${volume}"`);
  const blocks = listAt(request, 'blocks');
  if (blocks.length === 0) return badRequest('"blocks" must list some of the volume\'s "lostBlocks"');
  const acceptedLoss = blocksToGiveUp(record).filter((block) => blocks.includes(block));
  if (!blocks.every((block) => acceptedLoss.includes(block as number)))
    return conflict(
      'not all of these blocks are lost, or a copy that may have them is catching up; see `shoal status`',
    );
  const holders = record.keepsDoubts === true ? staleHolders(record) : [];
  const suspects = inSyncSet(record).map(({ node }) => node);
  const next =
    holders.length === 0
      ? record
      : withDoubt(record, { cause: 'accepted-loss', suspects, blocks: acceptedLoss, holders });
  return { ops: [updateOp(volumeRecords, record, { ...next, acceptedLoss })], answer: {} };
}

/** The request names the doubt, so that the owner dismisses none that has arisen since they looked. */
export function planDismissal(state: State, request: unknown): Plan | Problem {
  const volume = textAt(request, 'volume');
  const record = recordOf(state, volume);
  if (record === null || record.phase === 'deleted')
    return problem(404, 'NotFound', `there is no replicated volume "${volume}"`);
  if (!record.doubt) return { ops: [], answer: {} };
  if (textAt(request, 'id') !== record.doubt.id)
    return conflict('"id" is not that of the volume\'s latest doubt; see `shoal status`, and try again');
  const unsaved = record.copies.find(mustSave);
  if (unsaved !== undefined)
    return conflict(
      `the copy on ${unsaved.node} may hold the only good version, and has yet to save it; ` +
        'bring that node back, or remove it from the cluster if it is lost',
    );
  const learner = record.copies.find(mayGetUnlisted);
  if (learner !== undefined)
    return conflict(
      `the copy on ${learner.node} is still catching up from ${record.primary}, and may get further doubtful blocks; ` +
        'try again when it has caught up',
    );
  return { ops: [updateOp(volumeRecords, record, withoutDoubt(record))], answer: {} };
}

/** The record of a volume whose only copy is `source`. */
function recordFrom(volume: string, source: Source, record: VolumeRecord | null, birth: Birth): VolumeRecord {
  const { node, id, sizeBytes } = source;
  // With a run, the file is never created. Counters go on, so that no name or mark is used twice.
  const copy: Copy = { ...newCopy(node, id, true), run: 'salvaged' };
  const mark = Math.max(1, record?.mark ?? 0);
  return {
    ...newRecord(volume, { sizeBytes, wantedCopies: record?.wantedCopies ?? 1, requiredCopies: 1 }, birth),
    ...(record !== null && {
      metadata: record.metadata,
      epoch: record.epoch,
      serial: record.serial,
      retired: record.retired,
      ...(record.doubt && { doubt: record.doubt }),
      ...(record.hadNoWriteThrough !== undefined && { hadNoWriteThrough: record.hadNoWriteThrough }),
    }),
    // The file system is never formatted, and is grown in case it is from before an expansion.
    formattedBytes: 1,
    mark,
    checkpoint: mark,
    copies: [copy],
  };
}

/** Without an id, the node's copy that is in use comes before its leftovers. */
function findSource(state: State, volume: string, node: string, id: string): Source | Problem {
  const record = recordOf(state, volume);
  const known = knownSource(record, node, id) ?? knownSource(record?.beforeSalvage ?? null, node, id);
  if (known !== null) return known;
  const files = leftoversOf(state, volume).filter((file) => file.node === node && [file.id, ''].includes(id));
  const [file] = files;
  if (file === undefined)
    return problem(404, 'NotFound', `node "${node}" has no such copy of volume "${volume}"; see \`shoal volume\``);
  if (files.length > 1) return badRequest(`name one of ${files.map(leftoverName).join(', ')}`);
  if (file.current) return { ...file, isRetained: true, loss: 'It was in sync when its volume was deleted.' };
  return {
    ...file,
    loss:
      `It was last written at ${rfc3339(file.writtenAtMs)}, and lacks every later write. ` +
      'The cluster no longer knows whether it was complete then.',
  };
}

function knownSource(record: VolumeRecord | null, node: string, id: string): Source | null {
  if (record === null) return null;
  const copy = copyOn(record, node);
  if (copy === undefined || copy.run === null || copy.report?.problem?.missing === true) return null;
  if (id !== '' && id !== copy.id) return null;
  return { node, id: copy.id, sizeBytes: record.sizeBytes, loss: lossOf(record, copy) };
}

function lossOf({ unconfirmed }: VolumeRecord, { node, inSync, role }: Copy): string {
  if (unconfirmed?.kept.includes(node)) return `It ${unconfirmedText(unconfirmed)}.`;
  if (inSync) return 'It has every synced write that the cluster knows of.';
  return role === 'idle'
    ? 'It lacks every write since it fell out of sync, and may be damaged if a resync to it was interrupted.'
    : 'It was being resynced, so it may be a mix of old and new blocks.';
}

/** `request` should be a `PruneRequest`. The nodes delete the files as they do retired copies. */
export function planPrune(state: State, request: unknown, birth: () => Birth): Plan | Problem {
  const names = listAt(request, 'names');
  const deleted = deletedSummaries(state, birth().nowWallMs).filter((each) =>
    names.some((name) => isNamedBy(each, name)),
  );
  const isDeleted = (name: unknown): boolean => deleted.some((each) => isNamedBy(each, name));
  const all = allLeftovers(state);
  // The other files of a deleted volume may hold what it doesn't, so they must be named one by one.
  const isFileOf = (file: Leftover, name: unknown): boolean =>
    name === leftoverName(file) || (name === file.volume && !isDeleted(name));
  if (names.length === 0) return badRequest('"names" must list deleted claims, leftover files, or their volumes');
  const unknown = names.find((name) => !isDeleted(name) && !all.some((file) => isFileOf(file, name)));
  if (unknown !== undefined)
    return problem(
      404,
      'NotFound',
      `there is no deleted claim or leftover file ${JSON.stringify(unknown)}; \`shoal volume\` lists them`,
    );
  for (const name of names) {
    const meant = deleted.filter((each) => isNamedBy(each, name) && canComeBack(each));
    if (meant.length > 1)
      return badRequest(
        `nothing was erased, because ${String(name)} was deleted several times; name the volumes to erase: ` +
          meant.map((each) => `${each.name} (deleted at ${each.at})`).join(', '),
      );
  }
  const files = all.filter((file) => names.some((name) => isFileOf(file, name)));
  const absent = files.find(({ node }) => !isNodeReady(state, node));
  if (absent !== undefined) return conflict(`node ${absent.node} is not ready`);
  const ops: Op[] = [];
  for (const each of deleted) {
    const erasures = erasuresOf(state, each);
    if (isProblem(erasures)) return erasures;
    ops.push(...erasures);
  }
  for (const volume of new Set(files.map((file) => file.volume))) {
    const record = recordOf(state, volume);
    const doomed = files.filter((file) => file.volume === volume && !file.isBeingDeleted);
    if (doomed.length === 0) continue;
    const objection = objectionToPrune(state, volume, doomed);
    if (at(request, 'force') !== true && objection !== null) return conflict(objection);
    ops.push(writeRecord(record, withRetired(record ?? deletedRecord(volume, birth()), doomed)));
  }
  const copies = deleted.flatMap((each) => pointCopiesOf(state, each));
  const points = [...new Set(copies.flatMap(({ point }) => point?.name ?? []))];
  return { ops, answer: { files, deleted, ...(points.length > 0 && { points }) } };
}

function objectionToPrune(state: State, volume: string, doomed: readonly Leftover[]): string | null {
  const record = recordOf(state, volume);
  if (record?.beforeSalvage && record.phase !== 'deleted')
    return `the salvaged copy of volume ${volume} has not opened yet, so its other files may still be needed; pass --force to give them up`;
  if (takesLastCopy(state, volume, doomed))
    return `this would delete the last good copy of volume ${volume}; pass --force to give up its data`;
  return null;
}

/** A copy that is out of reach may never return, so it doesn't count. */
function takesLastCopy(state: State, volume: string, doomed: readonly Leftover[]): boolean {
  const record = recordOf(state, volume);
  if (record !== null && record.formattedBytes > 0 && volumeHealth(state, record).goodCopies > 0) return false;
  const names = doomed.map(leftoverName);
  const kept = leftoversOf(state, volume).filter(
    (file) => !names.includes(leftoverName(file)) && isNodeReady(state, file.node),
  );
  const hasCurrent = (files: readonly Leftover[]): boolean => files.some(({ current }) => current);
  return kept.length === 0 || (hasCurrent(doomed) && !hasCurrent(kept));
}

function withRetired(record: VolumeRecord, files: readonly Leftover[]): VolumeRecord {
  return withRetiredCopies(withoutFiles(record, files), files);
}

/** Removes these files from the record's copies, retained copies and `beforeSalvage`, so that nothing can reuse them. */
function withoutFiles(record: VolumeRecord, files: readonly Leftover[]): VolumeRecord {
  const isKept = (copy: Copy): boolean => !files.some(({ node, id }) => node === copy.node && id === copy.id);
  const { retained, beforeSalvage } = record;
  return {
    ...record,
    copies: record.copies.filter(isKept),
    ...(retained !== undefined && { retained: retained.filter(isKept) }),
    ...(beforeSalvage && { beforeSalvage: withoutFiles(beforeSalvage, files) }),
  };
}

/** It lasts until the nodes have deleted what it lists. */
const deletedRecord = (volume: string, birth: Birth): VolumeRecord => ({
  ...newRecord(volume, { sizeBytes: 0, wantedCopies: 1, requiredCopies: 1 }, birth),
  phase: 'deleted',
});

const writeRecord = (old: VolumeRecord | null, record: VolumeRecord): Op =>
  old === null ? createOp(volumeRecords, record) : updateOp(volumeRecords, old, record);

function isNodeReady(state: State, name: string): boolean {
  const node = get<Node>(state, objectKey(resources.nodes, '', name));
  return node !== null && isReadyNode(node);
}
