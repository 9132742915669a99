// What becomes of a deleted claim's data, and which deleted volumes can come back.

import { objectKey } from '../../ids.ts';
import { deletedVolumeLimits } from '../../limits/deleted-volumes.ts';
import { keepingOf, keepVolumeAnnotation, shortOfRoomAnnotation } from '../../objects/kinds/kept-volumes.ts';
import type { Fate, KeptVolume } from '../../objects/kinds/kept-volumes.ts';
import { dataAnnotation } from '../../objects/kinds/local-data.ts';
import { isReplicatedVolume } from '../../objects/kinds/replicated-class.ts';
import { claimKey, localVolumeOf, storage } from '../../objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../objects/kinds/storage.ts';
import { controllerOf, resources } from '../../objects/objects.ts';
import { taskLabel } from '../../objects/records/backups/volume-task.ts';
import { isOfProject } from '../../objects/records/projects/project-runs.ts';
import {
  deletedVolumeKey,
  deletedVolumes,
  holderOn,
  isHeld,
  isRecoverable,
} from '../../objects/records/volumes/deleted-volume.ts';
import type { DeletedVolume, FormerClaim } from '../../objects/records/volumes/deleted-volume.ts';
import { inSyncSet } from '../../objects/records/volumes/replicated-volume.ts';
import type { KubeObject } from '../../objects/types.ts';
import { parseTime, rfc3339 } from '../../objects/values/time.ts';
import { sum } from '../../sum.ts';
import { supports } from '../level.ts';
import { isDisposable } from '../projects/previews.ts';
import { namespaceUidOf } from '../projects/project-runs.ts';
import { get, list } from '../query.ts';
import type { State } from '../state.ts';
import { recordOf } from './replicated-volumes.ts';

export interface DeletedSummary extends KeptVolume {
  /** That of its PersistentVolume. */
  readonly name: string;
  readonly namespace: string;
  /** Its namespace is gone, or is another of the same name. Only an administrator can bring it back. */
  readonly isOrphan: boolean;
  readonly state: 'Kept' | 'Retained' | 'Erasing' | 'Missing';
  readonly nodes: readonly string[];
  /** On the node where it takes most. Null if that isn't known. */
  readonly bytes: number | null;
}

const hourMs = 3_600_000;

export const deletedVolumeNamed = (state: State, name: string): DeletedVolume | null =>
  get<DeletedVolume>(state, deletedVolumeKey(name));

export const isBuiltIn = (volume: PersistentVolume): boolean =>
  localVolumeOf(volume) !== null || isReplicatedVolume(volume);

/** Whether its nodes can keep its data without its PersistentVolume. */
export const getsRecord = (state: State, volume: PersistentVolume): boolean =>
  supports(state, 'deleted-volumes') && isBuiltIn(volume);

/** Whether it has the policy Retain only until its day is over. */
export const isKeptForADay = (state: State, volume: PersistentVolume): boolean =>
  volume.status?.phase === 'Released' &&
  volume.spec.persistentVolumeReclaimPolicy === 'Retain' &&
  keepingOf(volume)?.policy === 'Delete' &&
  !getsRecord(state, volume);

/** What the deletion of the claim would do to the data of its volume. */
export function fateOf(state: State, claim: PersistentVolumeClaim, volume: PersistentVolume): Fate {
  const { namespace = '', labels, annotations } = claim.metadata;
  if ((keepingOf(volume)?.policy ?? volume.spec.persistentVolumeReclaimPolicy) !== 'Delete') return { is: 'retained' };
  if (isEphemeral(claim) || labels?.[taskLabel] !== undefined || isDisposable(state, namespace))
    return { is: 'disposable' };
  if (!getsRecord(state, volume)) {
    if (isOfProject(claim) || annotations?.[keepVolumeAnnotation] === 'true') return { is: 'kept-for-a-day' };
    return { is: isBuiltIn(volume) ? 'unsupported' : 'foreign' };
  }
  if (isUnused(state, volume)) return { is: 'empty' };
  const nodes = nodesWithData(state, volume);
  const isShort = (node: string): boolean =>
    get(state, objectKey(resources.nodes, '', node))?.metadata.annotations?.[shortOfRoomAnnotation] === 'true';
  if (nodes.length > 0 && nodes.every(isShort)) return { is: 'no-room', nodes };
  return { is: 'kept' };
}

/** A pod also owns the claim `TEMPLATE-POD` that goes when its StatefulSet is scaled down. An ephemeral one is `POD-VOLUME`. */
function isEphemeral(claim: PersistentVolumeClaim): boolean {
  const owner = controllerOf(claim);
  const { name } = claim.metadata;
  return owner?.kind === 'Pod' && name.startsWith(`${owner.name}-`) && !name.endsWith(`-${owner.name}`);
}

/** Whether no pod has ever had the volume. */
export function isUnused(state: State, volume: PersistentVolume): boolean {
  if (!isReplicatedVolume(volume)) return volume.metadata.annotations?.[dataAnnotation] === 'pending';
  return (recordOf(state, volume.metadata.name)?.formattedBytes ?? 0) === 0;
}

function nodesWithData(state: State, volume: PersistentVolume): readonly string[] {
  const local = localVolumeOf(volume);
  if (local !== null) return [local.node];
  const record = recordOf(state, volume.metadata.name);
  return record === null ? [] : inSyncSet(record).map(({ node }) => node);
}

/**
 * What an event about the data belongs to. Null if the claim's namespace is not known to be there still. The event
 * then goes into `default`, whose readers must not learn the names of others' claims.
 */
export function formerClaimOf(state: State, { claim }: DeletedVolume): KubeObject | null {
  const { namespace, name, namespaceUid } = claim;
  if (namespaceUidOf(state, namespace) !== namespaceUid) return null;
  return { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { namespace, name, uid: '' } } as KubeObject;
}

/** What the node has measured of the deleted data that it may erase. */
export function erasableBytesOn(state: State, node: string): number {
  const reports = list<DeletedVolume>(state, deletedVolumes)
    .filter((record) => !isHeld(record))
    .map((record) => holderOn(record, node)?.report);
  return sum(reports.map((report) => (report && report !== 'missing' ? report.bytes : 0)));
}

/** Oldest first. */
export function deletedSummaries(state: State, nowWallMs: number): DeletedSummary[] {
  const records = list<DeletedVolume>(state, deletedVolumes)
    .filter(({ point }) => point === undefined)
    .toSorted((a, b) => a.serial - b.serial);
  return [
    ...list<PersistentVolume>(state, storage.volumes).flatMap(
      (volume) => retainedSummary(state, volume, nowWallMs) ?? [],
    ),
    ...records.map((record) => recordSummary(state, record, nowWallMs)),
  ];
}

function recordSummary(state: State, record: DeletedVolume, nowWallMs: number): DeletedSummary {
  const { at, phase, holders } = record;
  const sizes = holders.flatMap(({ report }) => (report === null || report === 'missing' ? [] : report.bytes));
  const loss = phase === 'erasing' ? 'Erasing' : 'Missing';
  return {
    ...identityOf(state, record.volume, record.claim),
    at,
    ...expiryOf(record, deletedVolumeLimits.hours, nowWallMs),
    state: isRecoverable(record) ? 'Kept' : loss,
    nodes: holders.map(({ node }) => node),
    bytes: sizes.length === 0 ? null : Math.max(...sizes),
  };
}

/** The counted hours decide. The time of the deletion only makes them exact, as far as it agrees with them. */
function expiryOf(
  { at, hours }: Pick<DeletedVolume, 'at' | 'hours'>,
  hoursMax: number,
  nowWallMs: number,
): Required<Pick<DeletedSummary, 'hoursLeft' | 'until'>> {
  const hoursLeft = Math.max(1, hoursMax - hours);
  const latestMs = nowWallMs + hoursLeft * hourMs;
  const statedMs = (parseTime(at) ?? 0) + hoursMax * hourMs;
  return { hoursLeft, until: rfc3339(Math.min(latestMs, Math.max(latestMs - hourMs, statedMs))) };
}

/** Null unless the volume remembers a claim that has gone. It is retained then, or about to get its record. */
function retainedSummary(state: State, volume: PersistentVolume, nowWallMs: number): DeletedSummary | null {
  const keeping = keepingOf(volume);
  const { namespace = '', name = '', uid } = volume.spec.claimRef ?? {};
  const isErased = volume.status?.phase === 'Released' && volume.spec.persistentVolumeReclaimPolicy === 'Delete';
  if (keeping === null || keeping.isDisposable || isErased) return null;
  if (get(state, claimKey(namespace, name))?.metadata.uid === uid) return null;
  const at = keeping.at ?? volume.status?.lastPhaseTransitionTime ?? '';
  const { hoursLeft, until } = expiryOf({ at, hours: keeping.hours }, deletedVolumeLimits.hoursRetained, nowWallMs);
  return {
    ...identityOf(state, volume, { ...keeping.metadata, namespace, name, namespaceUid: keeping.namespaceUid }),
    at,
    hoursLeft,
    ...(isKeptForADay(state, volume) ? { state: 'Kept', until } : { state: 'Retained' }),
    nodes: nodesWithData(state, volume),
    bytes: null,
  };
}

function identityOf(
  state: State,
  { metadata: { name }, spec: { accessModes, storageClassName, volumeMode, capacity } }: PersistentVolume,
  { namespace, namespaceUid, ...metadata }: FormerClaim,
): Pick<DeletedSummary, 'name' | 'namespace' | 'isOrphan' | 'claim'> {
  const spec = { accessModes, storageClassName, volumeMode, volumeName: name, resources: { requests: capacity } };
  return { name, namespace, isOrphan: namespaceUidOf(state, namespace) !== namespaceUid, claim: { metadata, spec } };
}

export const canComeBack = ({ state }: DeletedSummary): boolean => state === 'Kept' || state === 'Retained';
