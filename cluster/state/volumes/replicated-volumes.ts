// Questions about replicated volumes that the state answers. No answer but `recordOf` holds a volume's key.

import { objectKey } from '../../ids.ts';
import { isReadyNode } from '../../objects/conditions.ts';
import { resources } from '../../objects/objects.ts';
import { isRestarting } from '../../objects/records/applications/outages.ts';
import { isReplicatedVolume, replicatedProvisioner } from '../../objects/kinds/replicated-class.ts';
import {
  copyOn,
  hashRun,
  recordKey,
  volumeRecords,
  writeSet,
} from '../../objects/records/volumes/replicated-volume.ts';
import type {
  CopyFailure,
  Progress,
  Comparison,
  Copy,
  VolumeRecord,
} from '../../objects/records/volumes/replicated-volume.ts';
import { claimKey, claimNamesOf, classKey, classNameOf, volumeKey } from '../../objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim, StorageClass } from '../../objects/kinds/storage.ts';
import type { Node, Pod } from '../../objects/types.ts';
import { addressText, isSilentTo, silentPortsText } from '../../objects/records/volumes/volume-reach.ts';
import { blocksToGiveUp, hasBadSectors } from '../../objects/records/volumes/unreadable-blocks.ts';
import { doubtText } from '../../objects/records/volumes/volume-doubt.ts';
import type { Doubt } from '../../objects/records/volumes/volume-doubt.ts';
import { get, list } from '../query.ts';
import type { State } from '../state.ts';

export const recordOf = (state: State, volume: string): VolumeRecord | null =>
  get<VolumeRecord>(state, recordKey(volume));

/** A claim without a volume is judged by its class. */
export function isReplicatedClaim(state: State, claim: PersistentVolumeClaim): boolean {
  const volume = claim.spec.volumeName ? get<PersistentVolume>(state, volumeKey(claim.spec.volumeName)) : null;
  if (volume !== null) return isReplicatedVolume(volume);
  return get<StorageClass>(state, classKey(classNameOf(claim)))?.provisioner === replicatedProvisioner;
}

export const replicatedClaimsOf = (state: State, pod: Pod): readonly PersistentVolumeClaim[] =>
  claimNamesOf(pod)
    .flatMap((name) => get<PersistentVolumeClaim>(state, claimKey(pod.metadata.namespace, name)) ?? [])
    .filter((claim) => isReplicatedClaim(state, claim));

export const usesReplicatedClaim = (state: State, pod: Pod): boolean => replicatedClaimsOf(state, pod).length > 0;

export interface VolumeHealth {
  readonly name: string;
  /** `namespace/name`, or null if the volume has no claim. */
  readonly claim: string | null;
  /**
   * `Degraded`: it has fewer good copies than it should. `Blocked`: writes wait. `Damaged`: its file system needs a
   * repair. `Unavailable`: it has no good copy, or can't be mounted.
   */
  readonly health: 'Healthy' | 'Degraded' | 'Blocked' | 'Damaged' | 'Unavailable';
  /** What keeps it from working, where the states of its copies don't tell. */
  readonly cause?: string;
  readonly sizeBytes: number;
  readonly wantedCopies: number;
  readonly requiredCopies: number;
  /** Copies that are in sync, within reach and not suspect. */
  readonly goodCopies: number;
  readonly epoch: number;
  readonly primary: string | null;
  readonly attachedTo: string | null;
  /** The choice for the current mount, once it is made. */
  readonly writeThrough?: { readonly enabled: boolean; readonly reason: string };
  /** Likewise. Unset for a mount from before feature level 11. */
  readonly dataJournal?: { readonly enabled: boolean; readonly reason: string };
  readonly copies: readonly CopyHealth[];
  readonly comparison: Comparison | null;
  /** The blocks with sectors that no current copy can read. `shoal volume repair --accept-loss` gives those up. */
  readonly lostBlocks?: readonly number[];
  /** The owner has done so, and the zeros have yet to be written. */
  readonly isAcceptingLoss?: boolean;
  /** What happened to its data that its owner should know. */
  readonly notice?: string;
  /** Blocks that may have been the good ones were overwritten. It lasts until `shoal volume dismiss`, or its `endsAtMs`. */
  readonly doubt?: Doubt & { readonly message: string };
  /**
   * The volume is being rebuilt from one chosen copy (a salvage). That copy hasn't opened yet, so the salvage can still
   * be undone.
   */
  readonly isSalvaging?: boolean;
  /** Why the last salvage was undone. */
  readonly salvageFailure?: string;
}

export interface CopyHealth {
  readonly node: string;
  readonly state:
    | 'InSync'
    | 'Suspect'
    | 'Comparing'
    | 'Creating'
    | 'Resyncing'
    | 'Stale'
    | 'Unconfirmed'
    | 'Offline'
    | 'Missing'
    | 'Failed';
  /** It holds every synced write, even if it is out of reach now. */
  readonly current: boolean;
  /** What is wrong with it, if that is known. */
  readonly message: string;
  /** Set if its port could not be reached. */
  readonly isUnreachable?: boolean;
  /** How many unreadable blocks have been rewritten since a scrub last found none. */
  readonly rewrittenBlocks?: number;
  /** How far it is with being read for a comparison, or with being resynced. */
  readonly progress?: { readonly of: 'comparison' | 'resync' } & Omit<Progress, 'target'>;
}

export const suspicions = {
  damaged: 'it differs from the other copies or its hashes, and is repaired once enough are in sync; check its disk',
  disputed: 'the copies differ without a majority, so none is overwritten; pick one with `shoal volume salvage`',
  copied: 'it was made from a suspect copy',
} as const;

export const allVolumeHealth = (state: State): readonly VolumeHealth[] =>
  list<VolumeRecord>(state, volumeRecords)
    .filter(({ phase }) => phase !== 'deleted')
    .map((record) => volumeHealth(state, record));

export function volumeHealth(state: State, record: VolumeRecord): VolumeHealth {
  const {
    metadata: { name },
    sizeBytes,
    wantedCopies,
    requiredCopies,
    epoch,
    primary,
    comparison,
  } = record;
  const reference = get<PersistentVolume>(state, volumeKey(name))?.spec.claimRef;
  const copies = record.copies.map((copy) => ({ ...copyHealth(state, record, copy), ...progressOf(record, copy) }));
  const goodCopies = copies.filter((copy) => copy.state === 'InSync').length;
  const countOf = (wanted: CopyHealth['state']): number => copies.filter((copy) => copy.state === wanted).length;
  const working = goodCopies + countOf('Suspect');
  const ofCopies =
    working + countOf('Comparing') === 0
      ? 'Unavailable'
      : working < requiredCopies
        ? 'Blocked'
        : goodCopies < wantedCopies || record.copies.some(hasBadSectors)
          ? 'Degraded'
          : 'Healthy';
  const trouble = troubleOf(state, record);
  return {
    name,
    claim: reference === undefined ? null : `${reference.namespace}/${reference.name}`,
    health: ofCopies === 'Unavailable' ? ofCopies : (trouble?.health ?? ofCopies),
    ...(trouble !== null && { cause: trouble.cause }),
    sizeBytes,
    wantedCopies,
    requiredCopies,
    goodCopies,
    epoch,
    primary,
    attachedTo: record.attachment?.node ?? null,
    ...writeThroughField(record),
    ...dataJournalField(record),
    copies,
    comparison,
    ...lossField(record),
    ...noticeFields(record),
    ...(record.beforeSalvage && { isSalvaging: true }),
    ...(record.salvageFailure !== undefined && { salvageFailure: record.salvageFailure }),
  };
}

function noticeFields({ doubt, overruled, copies }: VolumeRecord): Pick<VolumeHealth, 'notice' | 'doubt'> {
  if (!doubt) return overruled ? { notice: overruled } : {};
  const message = doubtText(doubt, copies);
  return { notice: overruled ? `${message} ${overruled}` : message, doubt: { ...doubt, message } };
}

function lossField(record: VolumeRecord): Pick<VolumeHealth, 'lostBlocks' | 'isAcceptingLoss'> {
  const lostBlocks = blocksToGiveUp(record);
  return {
    ...(lostBlocks.length > 0 && { lostBlocks }),
    ...(Boolean(record.acceptedLoss?.length) && { isAcceptingLoss: true }),
  };
}

function writeThroughField({ attachment }: VolumeRecord): Pick<VolumeHealth, 'writeThrough'> {
  if (attachment === null || attachment.writeMode === 'undecided') return {};
  const reason = attachment.writeModeReason ?? "the volume was mounted before the cluster's upgrade had finished";
  return { writeThrough: { enabled: attachment.writeMode === 'through', reason } };
}

function dataJournalField({ attachment }: VolumeRecord): Pick<VolumeHealth, 'dataJournal'> {
  if (attachment?.dataJournalReason === undefined) return {};
  return { dataJournal: { enabled: attachment.skipsDataJournal !== true, reason: attachment.dataJournalReason } };
}

export const unconfirmedText = ({ lost }: NonNullable<VolumeRecord['unconfirmed']>): string =>
  `may lack writes that only ${lost.join(' and ')} had when the cluster was recovered`;

/** What the node that mounts the volume has seen. Equal copies don't show that a volume works. */
function troubleOf(state: State, record: VolumeRecord): Required<Pick<VolumeHealth, 'health' | 'cause'>> | null {
  const { attachment, damage, unconfirmed } = record;
  if (unconfirmed) return { health: 'Unavailable', cause: `it ${unconfirmedText(unconfirmed)}` };
  if (damage) return { health: 'Damaged', cause: damage };
  if (!attachment?.report) return null;
  const { node, report } = attachment;
  if (report.state === 'failed')
    return { health: 'Unavailable', cause: `its mount on ${node} has failed: ${report.message}` };
  if (!isUp(state, node)) return { health: 'Blocked', cause: `it is mounted on ${node}, which is not ready` };
  if (report.isStalled === true) {
    const ports = silentPortsText(record, node);
    return { health: 'Blocked', cause: `writes on ${node} are waiting${ports === null ? '' : `, and ${ports}`}` };
  }
  const isUnmountable = report.message !== '' && attachment.pods.length > 0;
  return isUnmountable ? { health: 'Unavailable', cause: `it can't be mounted on ${node}: ${report.message}` } : null;
}

function isUp(state: State, name: string): boolean {
  const node = get<Node>(state, objectKey(resources.nodes, '', name));
  return node !== null && isReadyNode(node);
}

function progressOf(record: VolumeRecord, copy: Copy): Pick<CopyHealth, 'progress'> {
  const sent = copyOn(record, record.primary)?.report?.progress?.find(({ target }) => target === copy.node);
  if (sent !== undefined && copy.session !== null) return { progress: { of: 'resync', ...howFar(sent) } };
  const run = hashRun(record, copy);
  const read = copy.report?.progress?.find(({ target }) => target === null);
  if (run !== null && copy.report?.hashed === run) return { progress: { of: 'comparison', percent: 100 } };
  if (run === null && (read === undefined || copy.session === null)) return {};
  return { progress: { of: 'comparison', percent: 0, ...(read && howFar(read)) } };
}

const howFar = ({ percent, amount }: Progress): Omit<Progress, 'target'> => ({ percent, ...(amount && { amount }) });

function copyHealth(state: State, record: VolumeRecord, copy: Copy): CopyHealth {
  const { node: name, inSync, role, report, fault, suspect } = copy;
  const is = (found: CopyHealth['state'], message = ''): CopyHealth => ({
    node: name,
    state: found,
    current: inSync,
    message,
    ...(Boolean(copy.rewrittenBlocks) && { rewrittenBlocks: copy.rewrittenBlocks }),
  });
  const failing = (found: CopyHealth['state'], failure: CopyFailure | null): CopyHealth => ({
    ...is(found, failure?.message),
    ...(failure?.isUnreachable === true && { isUnreachable: true }),
  });
  const node = get<Node>(state, objectKey(resources.nodes, '', name));
  if (node === null) return is('Offline', 'its node has left the cluster');
  if (!isReadyNode(node) && !(isRestarting(node) && role === 'member')) return is('Offline', 'its node is not ready');
  if (report === null) return is('Creating');
  if (report.problem !== null) return is(report.problem.missing ? 'Missing' : 'Failed', report.problem.message);
  if (record.unconfirmed) return is(record.unconfirmed.kept.includes(name) ? 'Unconfirmed' : 'Stale');
  if (fault?.waiting === true) return failing(fault.lacksSource ? 'Stale' : 'Failed', fault);
  const user = record.attachment?.node;
  if (user !== undefined && report.store && isSilentTo(record, user, copy) && isUp(state, user))
    return failing('Failed', {
      message: `node ${user} gets no answer from it at TCP ${addressText(report.store.address)}`,
      isUnreachable: true,
    });
  if (inSync && role === 'member') {
    if (record.vote?.blocks === null) return is('Comparing');
    if (suspect) return is('Suspect', suspicions[suspect]);
    if (!hasBadSectors(copy)) return is('InSync');
    // A backup may still read the best copy that there is.
    const hasBetter = writeSet(record).some((other) => other.inSync && !hasBadSectors(other));
    return is(hasBetter ? 'Suspect' : 'InSync', 'its disk has unreadable sectors');
  }
  return failing(role === 'idle' ? 'Stale' : 'Resyncing', fault);
}

/** The volumes that have a copy on this node, and would be left with fewer than `count` good ones without it. */
export const volumesRelyingOn = (
  state: State,
  node: string,
  count: (volume: VolumeHealth) => number,
): readonly VolumeHealth[] =>
  allVolumeHealth(state).filter(
    (volume) =>
      volume.copies.some((copy) => copy.node === node && copy.current) &&
      volume.copies.filter((copy) => copy.node !== node && copy.state === 'InSync').length < count(volume),
  );
