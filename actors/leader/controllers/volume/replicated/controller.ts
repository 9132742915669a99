// The leader's controller of replicated volumes. It reviews a record whenever the record, its volume, its pods or
// its nodes change, and writes the result if the record is still the same.

import { bytesToHex } from '@noble/hashes/utils.js';
import { newSecret } from '../../../../../cluster/api/access/keys.ts';
import { deletion, withoutFinalizer } from '../../../../../cluster/api/verbs/deletion.ts';
import { sameContent } from '../../../../../cluster/canonical.ts';
import { objectKey, splitKey } from '../../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../../cluster/ids.ts';
import { replicatedLimits } from '../../../../../cluster/limits/replicated-volumes.ts';
import { epochOf } from '../../../../../cluster/log/recover.ts';
import type { Change, Op } from '../../../../../cluster/objects/commands.ts';
import { disrupted } from '../../../../../cluster/objects/conditions.ts';
import { leasedVolumesOf } from '../../../../../cluster/objects/records/nodes/fencing.ts';
import { deleteOp, resources, updateOp } from '../../../../../cluster/objects/objects.ts';
import {
  awaitsCopyDeletion,
  copySize,
  growsByItself,
  heldSize,
  isReplicatedVolume,
  replicatedDataFinalizer,
  writeThroughOf,
} from '../../../../../cluster/objects/kinds/replicated-class.ts';
import {
  recordKey,
  storageNodeKey,
  storageNodes,
  targetBytes,
  volumeRecords,
} from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { VolumeRecord } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import {
  claimKey,
  claimNamesOf,
  selectedNodeAnnotation,
  storage,
  volumeKey,
} from '../../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../../../cluster/objects/kinds/storage.ts';
import type { Pod } from '../../../../../cluster/objects/types.ts';
import { silentPortsText } from '../../../../../cluster/objects/records/volumes/volume-reach.ts';
import { volumeTasks } from '../../../../../cluster/objects/records/backups/volume-task.ts';
import type { BackupTask } from '../../../../../cluster/objects/records/backups/volume-task.ts';
import { claimOfTask } from '../../../../../cluster/state/backups/volume-tasks.ts';
import { isLeased } from '../../../../../cluster/state/nodes/fencing.ts';
import { supports } from '../../../../../cluster/state/level.ts';
import { get, list } from '../../../../../cluster/state/query.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import type { PeerServices } from '../../../../core/services.ts';
import { nothing } from '../../controller.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation } from '../../controller.ts';
import { keysOfAll, writeOne } from '../../steps.ts';
import { changeNotes, standingNotes } from './events.ts';
import { allowedBytes, chargingOps, limitRanges } from './expansion.ts';
import type { VolumeFacts } from './facts.ts';
import { reviewVolume } from './machine.ts';
import {
  candidatesFor,
  canMovePodsTo,
  claimOf,
  domainsAmong,
  isCopyingPoint,
  isCrashing,
  isScrubbing,
  mayRestartPods,
  membershipOf,
  nodeFactsFor,
  rebuildsOn,
  scheduledPodsOf,
  usersOf,
} from './observe.ts';
import { reviewRetention } from './retention.ts';
import { reviewSalvage } from './salvage.ts';
import { storageServersIn } from '../../../../../cluster/state/nodes/servers.ts';
import { withoutDoubt } from '../../../../../cluster/objects/records/volumes/volume-doubt.ts';
import { chooseJournal } from '../../../../../cluster/state/volumes/data-journal.ts';
import { currentRedundancy } from '../../../../../cluster/state/volumes/min-copies.ts';
import { reviewMinimum } from './min-copies.ts';

export function createReplicatedVolumeController(
  services: Pick<PeerServices, 'nowMs' | 'liveness'>,
): ControllerDefinition {
  /** By record, then by label: since when every review has asked for it. A new leader starts all waits again. */
  const waits = new Map<string, ReadonlyMap<string, number>>();
  /** By record: the standing warnings that were last given. */
  const warned = new Map<string, readonly string[]>();

  function reconcile(state: State, key: string, context: ReconcileContext): Reconciliation {
    const { resource, name } = splitKey(key as ObjectKey);
    if (resource === storageNodes) return forgetNode(state, name);
    const record = get<VolumeRecord>(state, recordKey(name)),
      volume = volumeOf(state, name);
    if (record === null) {
      waits.delete(name);
      warned.delete(name);
      return releaseVolume(volume);
    }
    const nowMs = services.nowMs(),
      asked = new Map<string, number>();
    let requeueAfterMs = Infinity;
    const reviewAfter = (ms: number): void => {
      requeueAfterMs = Math.min(requeueAfterMs, ms);
    };
    const facts = factsOf(state, record, context, {
      reviewAfter,
      membership: (node) => membershipOf(state, node, services.liveness),
      hasWaited(label, ms) {
        const sinceMs = waits.get(name)?.get(label) ?? nowMs;
        asked.set(label, sinceMs);
        if (nowMs < sinceMs + ms) reviewAfter(sinceMs + ms - nowMs);
        return nowMs >= sinceMs + ms;
      },
    });
    const next =
        reviewRetention(state, record, volume !== null) ?? reviewSalvage(record, facts) ?? reviewVolume(record, facts),
      subject = claimOf(state, volume) ?? volume;
    waits.set(name, asked);
    if (!sameContent(next, record)) {
      // The reclaim policy may change until the very write that deletes the copies.
      const guard = next.phase === 'deleted' && volume !== null ? [updateOp(storage.volumes, volume, volume)] : [];
      const notes = subject === null ? [] : changeNotes(subject, record, next);
      const isAbandoning = next.attachment?.isAbandoned === true && record.attachment?.isAbandoned !== true;
      const others = isAbandoning ? evictionsOf(state, record, context) : growthOps(state, record, next, context);
      return { steps: [{ ops: [updateOp(volumeRecords, record, next), ...guard, ...others], notes }] };
    }
    if (record.phase === 'deleted') return finishDeletion(record, volume, facts);
    const later = requeueAfterMs < Infinity && { requeueAfterMs };
    if (subject === null || volume === null) return { steps: [], ...later };
    const minimum = reviewMinimum(state, record, volume);
    if (minimum !== null) return { steps: [{ ops: [minimum] }], ...later };
    const notes = standingNotes(subject, volume, record, facts);
    const known = warned.get(name) ?? [];
    warned.set(
      name,
      notes.map(({ message }) => message),
    );
    return { steps: [], notes: notes.filter(({ message }) => !known.includes(message)), ...later };
  }

  return {
    name: 'replicated-volumes',
    component: 'replicated-volume-controller',
    keysOf,
    reconcile,
    // A review that threw may have missed the end of what it was waiting out.
    forget: (key) => void waits.delete(splitKey(key as ObjectKey).name),
    allKeys: (state) => [
      ...keysOfAll(state, volumeRecords),
      ...keysOfAll(state, storageNodes),
      ...list<PersistentVolume>(state, storage.volumes)
        .filter(isReplicatedVolume)
        .map(({ metadata }) => recordKey(metadata.name)),
    ],
  };
}

function keysOf(state: State, { type, key, object }: Change): readonly string[] {
  const { resource, namespace, name } = splitKey(key);
  if (resource === volumeRecords) return [key];
  if (resource === storage.volumes) return isReplicatedVolume(object as PersistentVolume) ? [recordKey(name)] : [];
  if (resource === storageNodes) return [key, ...keysOfAll(state, volumeRecords)];
  if (resource === resources.nodes && type === 'DELETED')
    return [storageNodeKey(name), ...keysOfAll(state, volumeRecords)];
  if (state.objects.count(volumeRecords) === 0) return [];
  const recordsOf = (claim: PersistentVolumeClaim | null): readonly string[] =>
    [recordKey(claim?.spec.volumeName ?? '')].filter((each) => get(state, each) !== null);
  switch (resource) {
    case resources.nodes:
      return keysOfAll(state, volumeRecords);
    case resources.leases:
      return type === 'DELETED' ? leasedVolumesOf(object).map(recordKey) : [];
    case resources.resourceQuotas:
    case limitRanges:
      return list<PersistentVolumeClaim>(state, storage.claims, namespace).filter(growsByItself).flatMap(recordsOf);
    case storage.claims:
      return recordsOf(object as PersistentVolumeClaim);
    case volumeTasks:
      return 'point' in object ? recordsOf(claimOfTask(state, object as BackupTask)) : [];
    case resources.pods:
      return claimNamesOf(object as Pod).flatMap((claim) => recordsOf(get(state, claimKey(namespace, claim))));
    default:
      return [];
  }
}

function volumeOf(state: State, name: string): PersistentVolume | null {
  const volume = get<PersistentVolume>(state, volumeKey(name));
  return volume !== null && isReplicatedVolume(volume) ? volume : null;
}

function factsOf(
  state: State,
  record: VolumeRecord,
  { newUid, suffix, nowWallMs }: ReconcileContext,
  fromLeader: Pick<VolumeFacts, 'hasWaited' | 'reviewAfter' | 'membership'>,
): VolumeFacts {
  const { name } = record.metadata,
    volume = volumeOf(state, name),
    claim = claimOf(state, volume);
  const redundancy = volume === null ? '' : currentRedundancy(state, volume);
  return {
    ...fromLeader,
    recoveries: epochOf(state.term),
    canMovePodsTo: (node) => canMovePodsTo(state, scheduledPodsOf(state, claim), node),
    suffix,
    writeThrough: writeThroughOf(claim, volume),
    ...(claim !== null && { chooseJournal: () => chooseJournal(state, claim) }),
    isCopyingPoint: () => isCopyingPoint(state, claim),
    wallMs: nowWallMs,
    redundancy:
      typeof redundancy === 'string' ? { copies: record.wantedCopies, minCopies: record.requiredCopies } : redundancy,
    // A salvaged copy may be from before the volume grew.
    requestedBytes: claim === null ? 0 : copySize(heldSize(claim)),
    growsMounted: supports(state, 'mounted-growth'),
    ...(claim !== null && growsByItself(claim) && { autoGrowBytesMax: () => allowedBytes(state, claim) }),
    mayRestartPods: () => mayRestartPods(state, claim),
    hasCrashingPod: () => scheduledPodsOf(state, claim).some(isCrashing),
    isDeleted: volume !== null && claim === null && awaitsCopyDeletion(volume),
    users: usersOf(state, claim),
    selectedNode: claim?.metadata.annotations?.[selectedNodeAnnotation] ?? null,
    node: (node) => nodeFactsFor(state, record, node, nowWallMs),
    candidates: () => candidatesFor(state, volume?.spec.nodeAffinity?.required),
    domains: () => domainsAmong(storageServersIn(state)),
    isLeased: (node) => isLeased(state, name, node),
    rebuildsOn: (node) => rebuildsOn(state, node, name),
    isScrubbing: (node) => isScrubbing(state, node),
    newKey: () => bytesToHex(newSecret(newUid)),
  };
}

/** What must be written together with a step of the volume's growth. */
function growthOps(
  state: State,
  record: VolumeRecord,
  next: VolumeRecord,
  { nowWallMs }: ReconcileContext,
): readonly Op[] {
  const claim = claimOf(state, volumeOf(state, record.metadata.name));
  if (claim === null) return [];
  if (targetBytes(next) > targetBytes(record)) return chargingOps(state, claim, next);
  if (!next.attachment?.isRemounting || record.attachment?.isRemounting) return [];
  return scheduledPodsOf(state, claim)
    .filter(({ metadata }) => next.attachment?.pods.includes(metadata.uid))
    .flatMap((pod) => deletion(resources.pods, pod, { nowWallMs }) ?? []);
}

function evictionsOf(state: State, record: VolumeRecord, { nowWallMs }: ReconcileContext): readonly Op[] {
  const node = record.attachment?.node ?? '';
  const message = `Its replicated volume can't be written: ${silentPortsText(record, node) ?? 'too few copies answer'}`;
  const how = { nowWallMs, graceSeconds: replicatedLimits.cutOffGraceSeconds };
  return scheduledPodsOf(state, claimOf(state, volumeOf(state, record.metadata.name)))
    .filter((pod) => pod.spec.nodeName === node)
    .flatMap((pod) => deletion(resources.pods, disrupted(pod, 'VolumeUnreachable', message, nowWallMs), how) ?? []);
}

/** The PersistentVolume doesn't wait for absent nodes. The record does, and tells them what to delete. */
function finishDeletion(record: VolumeRecord, volume: PersistentVolume | null, facts: VolumeFacts): Reconciliation {
  if (record.retained !== undefined) return nothing;
  if (record.doubt) return writeOne(updateOp(volumeRecords, record, withoutDoubt(record)));
  if (record.retired.length === 0) return writeOne(deleteOp(volumeRecords, record));
  return record.retired.some(({ node }) => facts.node(node).presence === 'up') ? nothing : releaseVolume(volume);
}

const releaseVolume = (volume: PersistentVolume | null): Reconciliation =>
  volume !== null && awaitsCopyDeletion(volume)
    ? writeOne(withoutFinalizer(storage.volumes, volume, replicatedDataFinalizer))
    : nothing;

function forgetNode(state: State, name: string): Reconciliation {
  const report = get(state, storageNodeKey(name));
  return report === null || get(state, objectKey(resources.nodes, '', name)) !== null
    ? nothing
    : writeOne(deleteOp(storageNodes, report));
}
