// Provisions the PersistentVolumes of replicated claims.

import { provisionedByAnnotation } from '../../../../../cluster/objects/kinds/local-data.ts';
import { createOp, newborn } from '../../../../../cluster/objects/objects.ts';
import {
  copiesAnnotation,
  copySize,
  minCopiesAnnotation,
  formerMinCopiesAnnotation,
  replicatedDataFinalizer,
  replicatedProvisioner,
  writeThroughAnnotation,
} from '../../../../../cluster/objects/kinds/replicated-class.ts';
import {
  newRecord,
  storageNodes,
  volumeRecords,
} from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { StorageNode } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { requestedSize, topologyOf, volumeProtection } from '../../../../../cluster/objects/kinds/storage.ts';
import type {
  PersistentVolume,
  PersistentVolumeClaim,
  StorageClass,
} from '../../../../../cluster/objects/kinds/storage.ts';
import { list } from '../../../../../cluster/state/query.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import { unfinishedTask } from '../../../../../cluster/state/backups/volume-tasks.ts';
import type { Op } from '../../../../../cluster/state/types.ts';
import type { ReconcileContext } from '../../controller.ts';
import { boundVolume } from '../binding.ts';
import { candidatesFor } from './observe.ts';
import { hasRoom, initialRequirement } from './placement.ts';
import { newRedundancy } from '../../../../../cluster/state/volumes/min-copies.ts';
import type { NewRedundancy } from '../../../../../cluster/state/volumes/min-copies.ts';
import { isWitness } from '../../../../../cluster/state/nodes/servers.ts';

/** Why the claim can't get a replicated volume, or null. It is also null while nodes have yet to report. */
export function provisioningProblem(
  state: State,
  claim: PersistentVolumeClaim,
  storageClass: StorageClass,
): string | null {
  const redundancy = newRedundancy(state, storageClass);
  if (typeof redundancy === 'string') return `StorageClass "${storageClass.metadata.name}": ${redundancy}`;
  const candidates = candidatesFor(state, topologyOf(storageClass));
  if (candidates.some(({ engine, presence }) => engine === 'unknown' && presence === 'up')) return null;
  const needed = initialRequirement(redundancy.minCopies, candidates);
  const found = candidates.filter((node) => hasRoom(node, copySize(requestedSize(claim)))).length;
  if (found >= needed) return null;
  const lacking = list<StorageNode>(state, storageNodes).find(
    ({ metadata, problem }) => problem !== null && !isWitness(state, metadata.name),
  );
  const hint = lacking === undefined ? '' : `node ${lacking.metadata.name}: ${lacking.problem}`;
  if (hint !== '' && candidates.every(({ engine }) => engine !== 'present'))
    return `no node can hold replicated volumes; ${hint}`;
  return (
    `the volume needs ${needed === 1 ? 'a node that is' : `${needed} nodes that are`} ready, not cordoned and ` +
    `with ${requestedSize(claim)} free, but found ${found}${hint && `; ${hint}`}`
  );
}

/** Why the claim can't get a replicated volume, if only the nodes' free space is in the way. */
export function roomProblem(state: State, claim: PersistentVolumeClaim, storageClass: StorageClass): string | null {
  const redundancy = newRedundancy(state, storageClass);
  if (typeof redundancy === 'string') return null;
  const candidates = candidatesFor(state, topologyOf(storageClass));
  const usable = candidates.filter((node) => hasRoom(node, -Infinity)).length;
  return usable < initialRequirement(redundancy.minCopies, candidates)
    ? null
    : provisioningProblem(state, claim, storageClass);
}

/** The volume, and the operation that creates its record. Null until enough nodes have reported. */
export function newReplicatedVolume(
  state: State,
  claim: PersistentVolumeClaim,
  storageClass: StorageClass,
  { newUid, nowWallMs }: ReconcileContext,
): { readonly volume: PersistentVolume; readonly ops: readonly Op[] } | null {
  const { copies, minCopies, formerMinCopies } = newRedundancy(state, storageClass) as NewRedundancy;
  const name = `pvc-${claim.metadata.uid}`,
    sizeBytes = copySize(requestedSize(claim));
  const topology = topologyOf(storageClass),
    candidates = candidatesFor(state, topology);
  const requiredCopies = initialRequirement(minCopies, candidates);
  if (candidates.filter((node) => hasRoom(node, sizeBytes)).length < requiredCopies) return null;
  const writeThrough = storageClass.parameters?.['writeThrough'];
  const annotations = {
    [provisionedByAnnotation]: replicatedProvisioner,
    [copiesAnnotation]: String(copies),
    [minCopiesAnnotation]: String(minCopies),
    ...(formerMinCopies !== undefined && { [formerMinCopiesAnnotation]: String(formerMinCopies) }),
    ...(writeThrough && { [writeThroughAnnotation]: writeThrough }),
  };
  const spec: PersistentVolume['spec'] = {
    accessModes: claim.spec.accessModes ?? [],
    capacity: { storage: requestedSize(claim) },
    csi: { driver: replicatedProvisioner, volumeHandle: name },
    ...(topology !== undefined && { nodeAffinity: { required: topology } }),
    persistentVolumeReclaimPolicy: storageClass.reclaimPolicy ?? 'Delete',
    storageClassName: storageClass.metadata.name,
    volumeMode: 'Filesystem',
  };
  const metadata = { name, annotations, finalizers: [volumeProtection, replicatedDataFinalizer] };
  const volume = newborn({ apiVersion: 'v1', kind: 'PersistentVolume', metadata, spec }, { uid: newUid(), nowWallMs });
  const record = newRecord(name, { sizeBytes, wantedCopies: copies, requiredCopies }, { uid: newUid(), nowWallMs });
  const restore = unfinishedTask(state, 'restore', claim.metadata.uid);
  const layout = restore?.action === 'restore' ? restore.snapshot?.layout : undefined;
  return {
    volume: boundVolume(volume, claim, nowWallMs),
    ops: [createOp(volumeRecords, { ...record, ...(layout && { layout }) })],
  };
}
