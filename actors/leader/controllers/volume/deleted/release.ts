// The steps between a claim's deletion and the record that keeps its data. The PersistentVolume notes what the claim
// was, and loses the finalizer that has its nodes erase it in the very write that releases it.

import type { Op } from '../../../../../cluster/objects/commands.ts';
import { withAt, withoutAt } from '../../../../../cluster/objects/fields.ts';
import { isDeleting } from '../../../../../cluster/objects/finalizers.ts';
import {
  keepingOf,
  keptAtAnnotation,
  lastingMetadataOf,
  withKeeping,
} from '../../../../../cluster/objects/kinds/kept-volumes.ts';
import type { Keeping } from '../../../../../cluster/objects/kinds/kept-volumes.ts';
import { replicatedDataFinalizer } from '../../../../../cluster/objects/kinds/replicated-class.ts';
import { claimKey, localDataFinalizer, storage, volumeKey } from '../../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../../../cluster/objects/kinds/storage.ts';
import { createOp, updateOp } from '../../../../../cluster/objects/objects.ts';
import { isOfProject } from '../../../../../cluster/objects/records/projects/project-runs.ts';
import { deletedVolumes, newDeletedVolume } from '../../../../../cluster/objects/records/volumes/deleted-volume.ts';
import { parseTime, rfc3339 } from '../../../../../cluster/objects/values/time.ts';
import { backupAnnotation } from '../../../../../cluster/state/backups/backup-claims.ts';
import { supports } from '../../../../../cluster/state/level.ts';
import { isDisposable, namespaceNamed } from '../../../../../cluster/state/projects/previews.ts';
import { namespaceUidOf } from '../../../../../cluster/state/projects/project-runs.ts';
import { get } from '../../../../../cluster/state/query.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import {
  deletedVolumeNamed,
  fateOf,
  getsRecord,
  isBuiltIn,
  isUnused,
} from '../../../../../cluster/state/volumes/deleted-volumes.ts';
import type { ReconcileContext } from '../../controller.ts';
import { withPhase } from '../binding.ts';

const policyPath = 'spec.persistentVolumeReclaimPolicy';

/** The write by which a volume remembers its claim, which is being deleted. Null if it needs none. */
export function rememberClaimOp(state: State, claim: PersistentVolumeClaim): Op | null {
  const { annotations, namespace = '', uid, deletionTimestamp } = claim.metadata;
  const volume = get<PersistentVolume>(state, volumeKey(claim.spec.volumeName ?? ''));
  if (volume === null || volume.spec.claimRef?.uid !== uid || keepingOf(volume) !== null) return null;
  const fate = fateOf(state, claim, volume).is;
  const hasRecords = supports(state, 'deleted-volumes');
  const isWorthKeeping =
    ['kept', 'kept-for-a-day', 'no-room'].includes(fate) || (fate === 'retained' && isOfProject(claim));
  if (!isWorthKeeping && !(fate === 'disposable' && getsRecord(state, volume))) return null;
  const statedMs = parseTime(annotations?.[keptAtAnnotation]);
  const remembering = withKeeping(volume, {
    namespaceUid: namespaceUidOf(state, namespace) ?? '',
    ...(!hasRecords && { policy: volume.spec.persistentVolumeReclaimPolicy ?? 'Retain' }),
    hours: 0,
    // Anybody may write the annotation, and administrators read the time.
    at: statedMs === null ? deletionTimestamp : rfc3339(statedMs),
    ...(isWorthKeeping ? { metadata: lastingMetadataOf(claim) } : { isDisposable: true }),
  });
  // A node of release 0.11.0 spares only a retained volume, and that release's leader understands the note.
  return updateOp(storage.volumes, volume, hasRecords ? remembering : withAt(remembering, policyPath, 'Retain'));
}

/** The writes that keep the data of a volume whose claim is gone, or give it back. None if it is reclaimed as usual. */
export function keepingOps(state: State, volume: PersistentVolume, context: ReconcileContext): readonly Op[] {
  const { namespace = '', name = '', uid = '' } = volume.spec.claimRef ?? {};
  const claim = get<PersistentVolumeClaim>(state, claimKey(namespace, name));
  const keeping = keepingOf(volume);
  const write = (next: PersistentVolume): Op[] => [updateOp(storage.volumes, volume, next)];
  if (uid === '' || claim?.metadata.uid === uid) {
    // An administrator has put it to another use, or a restore has undone the deletion.
    const isInUse = claim === null || uid === '' || !isDeleting(claim);
    return keeping !== null && isInUse ? write(withKeeping(volume, null)) : [];
  }
  if (isDueForRecord(state, volume, keeping)) return recordOps(state, volume, keeping, context);
  if (keeping === null || isDeleting(volume)) return [];
  if (isDueForDriver(volume))
    return write(withAt(withKeeping(volume, { ...keeping, policy: 'Delete' }), policyPath, 'Retain'));
  if (volume.spec.persistentVolumeReclaimPolicy !== 'Retain') return [];
  if (claim === null || !asksFor(state, claim, volume, keeping.namespaceUid)) return [];
  const asBefore = withAt(withKeeping(volume, null), policyPath, keeping.policy ?? 'Retain');
  return write(withAt(asBefore, 'spec.claimRef.uid', claim.metadata.uid));
}

/** A driver deletes such a volume as soon as it is released. Until now, its policy was left to its owner. */
const isDueForDriver = (volume: PersistentVolume): boolean =>
  volume.spec.persistentVolumeReclaimPolicy === 'Delete' && !isBuiltIn(volume) && volume.status?.phase === 'Bound';

/** Whether a claim that has the name of the volume's former one wants it back, and may have it. */
export const asksFor = (
  state: State,
  claim: PersistentVolumeClaim,
  volume: PersistentVolume,
  namespaceUid: string,
): boolean =>
  claim.spec.volumeName === volume.metadata.name &&
  !isDeleting(claim) &&
  namespaceUidOf(state, claim.metadata.namespace ?? '') === namespaceUid;

function isDueForRecord(state: State, volume: PersistentVolume, keeping: Keeping | null): boolean {
  if (!getsRecord(state, volume)) return false;
  // It was retained only because the feature level was below 12.
  if (volume.spec.persistentVolumeReclaimPolicy !== 'Delete')
    return keeping?.policy === 'Delete' && !isDeleting(volume);
  // Whoever gives a released volume this policy means to erase it.
  if (volume.status?.phase === 'Released' || isUnused(state, volume)) return false;
  return keeping === null ? !isDisposable(state, volume.spec.claimRef?.namespace ?? '') : keeping.isDisposable !== true;
}

function recordOps(
  state: State,
  volume: PersistentVolume,
  keeping: Keeping | null,
  { newUid, nowWallMs }: ReconcileContext,
): Op[] {
  const { namespace = '', name = '' } = volume.spec.claimRef ?? {};
  const plain = withAt(withKeeping(volume, null), policyPath, 'Delete');
  const { labels, annotations, uid, creationTimestamp, resourceVersion, finalizers = [] } = plain.metadata;
  const metadata = { name: volume.metadata.name, uid, creationTimestamp, resourceVersion };
  const record = newDeletedVolume(
    {
      volume: {
        ...withoutAt(withoutAt(plain, 'spec.claimRef'), 'status'),
        metadata: { ...metadata, ...(labels && { labels }), ...(annotations && { annotations }) },
      },
      claim: {
        ...keeping?.metadata,
        namespace,
        name,
        namespaceUid: keeping?.namespaceUid ?? presumedNamespaceUid(state, volume),
      },
      at: keeping?.at ?? rfc3339(nowWallMs),
      serial: state.revision,
      hours: keeping?.hours ?? 0,
      isExpendable: keeping?.metadata?.annotations?.[backupAnnotation] === 'false',
    },
    { uid: newUid(), nowWallMs },
  );
  const others = finalizers.filter((each) => each !== localDataFinalizer && each !== replicatedDataFinalizer);
  const released = withPhase(withAt(plain, 'metadata.finalizers', others), 'Released', nowWallMs);
  const earlier = deletedVolumeNamed(state, volume.metadata.name);
  return [
    earlier === null
      ? createOp(deletedVolumes, record)
      : updateOp(deletedVolumes, earlier, { ...record, metadata: earlier.metadata }),
    updateOp(storage.volumes, volume, released),
  ];
}

/** For a claim that went without its finalizer. A namespace that is younger than the volume is another one. */
function presumedNamespaceUid(state: State, { metadata, spec }: PersistentVolume): string {
  const namespace = namespaceNamed(state, spec.claimRef?.namespace ?? '')?.metadata;
  return namespace !== undefined && namespace.creationTimestamp <= metadata.creationTimestamp ? namespace.uid : '';
}
