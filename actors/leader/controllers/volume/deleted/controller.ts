// Looks after the records of deleted volumes: names the nodes that hold their data, gives a volume back to the claim
// that asks for it, and has it erased when its time is up or there are too many.

import { sameContent } from '../../../../../cluster/canonical.ts';
import { objectKey, splitKey } from '../../../../../cluster/ids.ts';
import type { ObjectKey } from '../../../../../cluster/ids.ts';
import { deletedVolumeLimits } from '../../../../../cluster/limits/deleted-volumes.ts';
import type { Change, Op } from '../../../../../cluster/objects/commands.ts';
import { isDeleting } from '../../../../../cluster/objects/finalizers.ts';
import {
  claimKey,
  localVolumeOf,
  storage,
  volumeKey,
  volumeMismatch,
} from '../../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../../../cluster/objects/kinds/storage.ts';
import { createOp, deleteOp, newborn, resources, updateOp } from '../../../../../cluster/objects/objects.ts';
import {
  dataText,
  deletedVolumeKey,
  deletedVolumes,
  firstToErase,
  isHeld,
  localHolder,
} from '../../../../../cluster/objects/records/volumes/deleted-volume.ts';
import type { DeletedVolume, Holder } from '../../../../../cluster/objects/records/volumes/deleted-volume.ts';
import { volumeRecords } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { withRetiredCopies } from '../../../../../cluster/objects/records/volumes/volume-doubt.ts';
import { get, list } from '../../../../../cluster/state/query.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import {
  deletedVolumeNamed,
  formerClaimOf,
  isKeptForADay,
} from '../../../../../cluster/state/volumes/deleted-volumes.ts';
import { recordOf } from '../../../../../cluster/state/volumes/replicated-volumes.ts';
import { createStepTimers } from '../../../../../cluster/stopwatches.ts';
import { nothing } from '../../controller.ts';
import type { ControllerDefinition, ReconcileContext, Reconciliation } from '../../controller.ts';
import { noteOf } from '../../pod-creation.ts';
import { keysOfAll, warningOf, writeOne } from '../../steps.ts';
import { boundVolume, withProtection } from '../binding.ts';
import { affectedPointCopies, pointCopyChange } from './point-copies.ts';
import { asksFor } from './release.ts';
import { advanceRetained, retainedKeys } from './retained.ts';

/** The key under which the records are counted. */
const countKey = 'deleted-volumes/count';

/** Hours are counted by the monotonic clock, so a wall clock that is wrong or jumps erases nothing. */
export function createDeletedVolumeController({ nowMs }: { nowMs(): number }): ControllerDefinition {
  const timers = createStepTimers(nowMs);
  const { hourMs } = deletedVolumeLimits;

  function reconcile(state: State, key: string, context: ReconcileContext): Reconciliation {
    if (key === countKey) return dropSurplus(state);
    if (splitKey(key as ObjectKey).resource === storage.volumes) return reconcileRetained(state, key);
    const record = get<DeletedVolume>(state, key as ObjectKey);
    if (record === null) {
      timers.forget(key);
      return nothing;
    }
    const step = advance(state, record, context);
    if (step !== null) return step;
    // No change tells that the command which held a restore point was killed.
    if (record.point?.isHeld === true) return { steps: [], requeueAfterMs: hourMs };
    if (record.phase !== 'kept' || isHeld(record)) return nothing;
    if (record.hours >= deletedVolumeLimits.hours) return change(record, { phase: 'erasing' });
    const leftMs = hourMs - timers.elapsedMs(key, `${record.serial} ${record.hours}`);
    return leftMs > 0 ? { steps: [], requeueAfterMs: leftMs } : change(record, { hours: record.hours + 1 });
  }

  function reconcileRetained(state: State, key: string): Reconciliation {
    const volume = get<PersistentVolume>(state, key as ObjectKey);
    if (volume !== null && isKeptForADay(state, volume))
      return advanceRetained(state, volume, (hours) => timers.elapsedMs(key, hours));
    timers.forget(key);
    return nothing;
  }

  return {
    name: 'deleted-volumes',
    component: 'persistentvolume-controller',
    keysOf: (state, each) => [
      ...affectedRecords(state, each),
      ...affectedPointCopies(state, each),
      ...affectedRetained(state, each),
    ],
    allKeys: (state) => [...keysOfAll(state, deletedVolumes), ...retainedKeys(state), countKey],
    startsIdle: (state) => state.objects.count(deletedVolumes) === 0 && retainedKeys(state).length === 0,
    reconcile,
    forget: timers.forget,
  };
}

function affectedRecords(state: State, { type, key, object, previous }: Change): readonly string[] {
  const { resource, name } = splitKey(key);
  if (resource === deletedVolumes) {
    const hasNewPhase = (object as DeletedVolume).phase !== (previous as DeletedVolume | null)?.phase;
    return hasNewPhase ? [key, countKey] : [key];
  }
  if (state.objects.count(deletedVolumes) === 0) return [];
  const named = (volume = ''): string[] => (deletedVolumeNamed(state, volume) ? [deletedVolumeKey(volume)] : []);
  if (resource === storage.volumes || resource === volumeRecords) return named(name);
  if (resource === storage.claims) return named((object as PersistentVolumeClaim).spec.volumeName);
  return resource === resources.nodes && type === 'DELETED' ? keysOfAll(state, deletedVolumes) : [];
}

function affectedRetained(state: State, { key, object, previous }: Change): readonly string[] {
  if (splitKey(key).resource !== storage.volumes) return [];
  const wasKept = previous !== null && isKeptForADay(state, previous as PersistentVolume);
  if (wasKept) return [key];
  return isKeptForADay(state, object as PersistentVolume) ? retainedKeys(state, object as PersistentVolume) : [];
}

const change = (record: DeletedVolume, fields: Partial<DeletedVolume>): Reconciliation =>
  writeOne(updateOp(deletedVolumes, record, { ...record, ...fields }));

/** The next step, other than the passing of time. Null if there is none. */
function advance(state: State, record: DeletedVolume, context: ReconcileContext): Reconciliation | null {
  const ofPoint = pointCopyChange(state, record, context.nowWallMs);
  if (ofPoint !== null) return change(record, ofPoint);
  if (record.point !== undefined && record.phase === 'releasing') return nothing;
  const present = get<PersistentVolume>(state, volumeKey(record.metadata.name));
  // An administrator has stopped the volume's deletion, or has made a new one for its data.
  if (present !== null) return isGoing(present, record) ? nothing : writeOne(deleteOp(deletedVolumes, record));
  if (record.phase === 'releasing') {
    const holders = firstHolders(state, record);
    return holders === null ? nothing : change(record, { phase: 'kept', holders });
  }
  const retirement = retirementOp(state, record);
  if (retirement !== null) return writeOne(retirement);
  const holders = record.holders.filter((holder) => isStillHolder(state, record, holder));
  if (holders.length === 0) return writeOne(deleteOp(deletedVolumes, record));
  if (holders.length < record.holders.length) return change(record, { holders });
  if (record.phase === 'erasing' || record.point !== undefined) return null;
  if (!holders.some(({ isCurrent }) => isCurrent)) return change(record, { phase: 'erasing' });
  return reviewReturn(state, record, context);
}

function isGoing(present: PersistentVolume, { volume }: DeletedVolume): boolean {
  const isReclaimed = present.status?.phase === 'Released' && present.spec.persistentVolumeReclaimPolicy === 'Delete';
  return present.metadata.uid === volume.metadata.uid && (isReclaimed || isDeleting(present));
}

/** Null while a replicated volume is still being unmounted. */
function firstHolders(state: State, { metadata, volume }: DeletedVolume): readonly Holder[] | null {
  const local = localVolumeOf(volume);
  if (local !== null) return [localHolder(local.node)];
  const replicated = recordOf(state, metadata.name);
  if (replicated !== null && replicated.phase !== 'deleted') return null;
  const copies = replicated?.retained ?? [];
  // After a recovery none counts as in sync, and any may be the one that its owner would salvage.
  const hasCurrent = copies.some(({ inSync }) => inSync);
  return copies.map(({ node, id, inSync }) => ({ node, copy: id, isCurrent: inSync || !hasCurrent, report: null }));
}

/** Takes the copies that their nodes have erased out of the replicated volume's record. Null if there are none. */
function retirementOp(state: State, { metadata, holders }: DeletedVolume): Op | null {
  const replicated = recordOf(state, metadata.name);
  const { retained = [] } = replicated ?? {};
  const erased = retained.filter(({ id }) => !holders.some(({ copy }) => copy === id));
  if (replicated === null || erased.length === 0) return null;
  const rest = { ...replicated, retained: retained.filter((copy) => !erased.includes(copy)) };
  return updateOp(volumeRecords, replicated, withRetiredCopies(rest, erased));
}

/** A node that has left may join again with its directory, so that is given up only with the volume. */
function isStillHolder(state: State, { metadata, phase }: DeletedVolume, { node, copy }: Holder): boolean {
  if (copy !== undefined) return recordOf(state, metadata.name)?.retained?.some(({ id }) => id === copy) === true;
  return phase !== 'erasing' || get(state, objectKey(resources.nodes, '', node)) !== null;
}

function reviewReturn(state: State, record: DeletedVolume, context: ReconcileContext): Reconciliation | null {
  const { namespace, name, namespaceUid } = record.claim;
  const claim = get<PersistentVolumeClaim>(state, claimKey(namespace, name));
  const isAsked = claim !== null && asksFor(state, claim, record.volume, namespaceUid);
  if (!isAsked || volumeMismatch(boundVolume(record.volume, claim, context.nowWallMs), claim) !== null) {
    const holders = record.holders.map(({ hasConfirmed: _, ...holder }) => holder);
    const isSettled = record.phase === 'kept' && sameContent(holders, record.holders);
    return isSettled ? null : change(record, { phase: 'kept', holders });
  }
  if (record.phase === 'kept') return change(record, { phase: 'wanted' });
  if (!record.holders.some(({ isCurrent, hasConfirmed }) => isCurrent && hasConfirmed)) return nothing;
  const { uid: _uid, creationTimestamp: _created, resourceVersion: _version, ...metadata } = record.volume.metadata;
  const born = newborn({ ...record.volume, metadata }, { uid: context.newUid(), nowWallMs: context.nowWallMs });
  const volume = boundVolume(withProtection(born), claim, context.nowWallMs);
  const note = noteOf(claim, 'VolumeRecovered', `Brought back the volume that was deleted at ${record.at}`);
  return { steps: [{ ops: [createOp(storage.volumes, volume), deleteOp(deletedVolumes, record)], notes: [note] }] };
}

/** Gives up one volume if a namespace or the cluster keeps too many. */
function dropSurplus(state: State): Reconciliation {
  const all = list<DeletedVolume>(state, deletedVolumes).filter((each) => each.phase === 'kept' && !isHeld(each));
  const byNamespace = [...Map.groupBy(all, ({ claim }) => claim.namespace).values()];
  const crowded = byNamespace.find(({ length }) => length > deletedVolumeLimits.perNamespaceMax);
  const surplus = firstToErase(crowded ?? (all.length > deletedVolumeLimits.perClusterMax ? all : []), () => 1);
  if (surplus === undefined) return nothing;
  const message = `Too many deleted volumes are kept, so ${dataText(surplus)} is erased.`;
  const note = warningOf(formerClaimOf(state, surplus) ?? surplus.volume, 'DeletedDataErased', message);
  return writeOne(updateOp(deletedVolumes, surplus, { ...surplus, phase: 'erasing' }), note);
}
