// Which claims a backup saves, which it leaves out on purpose, and which it can't save.

import { controllerOf } from '../../objects/objects.ts';
import { isTerminating } from '../../objects/kinds/pod-state.ts';
import { isReplicatedVolume } from '../../objects/kinds/replicated-class.ts';
import { localVolumeOf, storage } from '../../objects/kinds/storage.ts';
import type { PersistentVolumeClaim } from '../../objects/kinds/storage.ts';
import type { Pod } from '../../objects/types.ts';
import { taskLabel } from '../../objects/records/backups/volume-task.ts';
import type { PlannedClaim } from '../../protocol/backups.ts';
import { list } from '../query.ts';
import type { State } from '../state.ts';
import { boundVolumeOf, isNodeReady, podsUsing, unfinishedTask } from './volume-tasks.ts';
import { isDisposable } from '../projects/previews.ts';

/** On a claim, "false" excludes it from backups, and "true" includes a hostPath, NFS or CSI volume. */
export const backupAnnotation = 'shoal.dev/backup';

export const plannedClaims = (state: State): PlannedClaim[] =>
  list<PersistentVolumeClaim>(state, storage.claims)
    .filter(({ metadata }) => metadata.labels?.[taskLabel] === undefined)
    .map((claim) => ({
      claim: `${claim.metadata.namespace}/${claim.metadata.name}`,
      volume: claim.spec.volumeName ?? '',
      ...fateOf(state, claim),
    }));

export function fateOf(state: State, claim: PersistentVolumeClaim): Pick<PlannedClaim, 'fate' | 'reason'> {
  const volume = boundVolumeOf(state, claim);
  const exclusion = exclusionOf(state, claim);
  if (exclusion !== null) return { fate: 'excluded', reason: exclusion };
  // The state holds what such a claim needs, and the restore of a cluster carries that on.
  if (unfinishedTask(state, 'restore', claim.metadata.uid) !== null)
    return { fate: 'skipped', reason: 'it is still being restored' };
  if (unfinishedTask(state, 'move', claim.metadata.uid)?.phase === 'holding')
    return { fate: 'skipped', reason: 'its namespace is still being restored' };
  if (claim.status?.phase === 'Lost') return { fate: 'skipped', reason: 'it has lost its volume' };
  if (volume === null) return { fate: 'excluded', reason: 'it has no volume yet' };
  if (localVolumeOf(volume) !== null || isReplicatedVolume(volume)) return { fate: 'saved', reason: '' };
  const kind = ['hostPath', 'nfs', 'csi'].find((field) => field in volume.spec);
  if (kind === undefined || claim.spec.volumeMode === 'Block')
    return { fate: 'skipped', reason: "its volume is not one of Shoal's" };
  // It may be huge, or be shared with much else, so its owner has to ask.
  if (claim.metadata.annotations?.[backupAnnotation] !== 'true')
    return { fate: 'skipped', reason: `${kind} volumes are saved only on request` };
  return readerOf(state, claim) === null
    ? { fate: 'skipped', reason: 'no running pod mounts it' }
    : { fate: 'saved', reason: '' };
}

/** Why backups leave the claim out on purpose, or null. */
export function exclusionOf(state: State, claim: PersistentVolumeClaim): string | null {
  if (claim.metadata.annotations?.[backupAnnotation] === 'false') return `it is annotated ${backupAnnotation}=false`;
  if (isDisposable(state, claim.metadata.namespace ?? '')) return 'it belongs to a preview';
  return controllerOf(claim)?.kind === 'Pod' ? 'it is ephemeral' : null;
}

/** A pod on whose node a foreign volume can be read. */
export function readerOf(state: State, { metadata: { namespace = '', name, uid } }: PersistentVolumeClaim): Pod | null {
  const isReader = (pod: Pod): boolean =>
    pod.status?.phase === 'Running' && !isTerminating(pod) && isNodeReady(state, pod.spec.nodeName ?? null);
  return podsUsing(state, { namespace, name, uid }).find(isReader) ?? null;
}
