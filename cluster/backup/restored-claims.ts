// Prepares the claims whose contents come back from a repository. Each gets a new uid, and so a new, empty volume on
// whichever node runs its pod: a restore never writes into a directory that the old cluster has left on a host.

import type { ObjectKey } from '../ids.ts';
import { withAt } from '../objects/fields.ts';
import { keyOf, resources } from '../objects/objects.ts';
import { keepingOf } from '../objects/kinds/kept-volumes.ts';
import type { Birth } from '../objects/objects.ts';
import { heldSize, isReplicatedVolume } from '../objects/kinds/replicated-class.ts';
import {
  claimKey,
  classKey,
  classNameOf,
  localVolumeOf,
  selectedNodeAnnotation,
  storage,
  volumeKey,
} from '../objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../objects/kinds/storage.ts';
import type { KubeObject } from '../objects/types.ts';
import { settingsOf } from '../objects/records/backups/volume-settings.ts';
import {
  claimText,
  isFinished,
  newRestoreTask,
  restoredAnnotation,
  taskLabel,
  volumeTasks,
} from '../objects/records/backups/volume-task.ts';
import type { Repository, RestoreSource, RestoreTask, Snapshot } from '../objects/records/backups/volume-task.ts';
import { get, list } from '../state/query.ts';
import type { State } from '../state/state.ts';
import { allTasks, boundVolumeOf } from '../state/backups/volume-tasks.ts';
import { isHeldByPod } from './restored-state.ts';
import { isDisposable } from '../state/projects/previews.ts';

/** Objects that take the place of the backup's. Null removes one. */
export type Replacements = ReadonlyMap<ObjectKey, KubeObject | null>;

export interface ClaimSources {
  /** Null if the backup holds no contents, or they are not wanted. */
  readonly contents: {
    readonly repository: Repository;
    readonly claims: readonly { readonly uid: string; readonly snapshot: Snapshot | null }[];
  } | null;
  /** Replicated claims without saved contents start empty. Otherwise their pods wait. */
  readonly allowsEmpty: boolean;
}

export function restoredClaims(
  saved: State,
  { contents, allowsEmpty }: ClaimSources,
  birth: () => Birth,
): Replacements {
  const sources = new Map<string, RestoreSource>(),
    replacements = new Map<ObjectKey, KubeObject | null>();
  for (const task of allTasks(saved))
    if (task.action === 'restore' && !isFinished(task)) sources.set(task.claim.uid, sourceOf(task));
  for (const { uid, snapshot } of contents?.claims ?? [])
    sources.set(uid, { snapshot, repository: contents?.repository ?? null });
  for (const pod of list(saved, resources.pods).filter(isForTask)) replacements.set(keyOf(resources.pods, pod), null);
  // No backup holds the contents of a deleted claim's volume. Only a local one can still be on its old host.
  for (const volume of list<PersistentVolume>(saved, storage.volumes)) {
    const isGone = isReplicatedVolume(volume) || (contents !== null && localVolumeOf(volume) !== null);
    const { namespace, name = '', uid } = volume.spec.claimRef ?? {};
    const hasClaim = get(saved, claimKey(namespace, name))?.metadata.uid === uid;
    if (isGone && !hasClaim && keepingOf(volume) !== null) replacements.set(volumeKey(volume.metadata.name), null);
  }

  for (const claim of list<PersistentVolumeClaim>(saved, storage.claims)) {
    const volume = boundVolumeOf(saved, claim),
      isLost = volume !== null && isReplicatedVolume(volume);
    // Its data is elsewhere, and may be newer than the backup.
    if (isForeign(volume)) continue;
    // No backup has a preview's data, and that must not hold up the restore of production.
    const startsEmpty =
      (isLost && allowsEmpty) || (volume !== null && isDisposable(saved, claim.metadata.namespace ?? ''));
    const source = sources.get(claim.metadata.uid) ?? (startsEmpty ? { repository: null, snapshot: null } : null);
    if (source === null && !isForTask(claim)) continue;
    const isWanted =
      source !== null &&
      !isForTask(claim) &&
      (claim.metadata.deletionTimestamp === undefined || isHeldByPod(saved, claim));
    const renewed = isWanted ? renewedClaim(saved, claim, birth()) : null;
    if (volume !== null) replacements.set(volumeKey(volume.metadata.name), null);
    replacements.set(keyOf(storage.claims, claim), renewed);
    if (renewed === null || source === null) continue;
    // An empty claim needs a task too, for its volume's settings.
    const whole = { ...(volume && { volume: settingsOf(volume) }), ...source };
    const task = newRestoreTask(renewed, whole, birth());
    replacements.set(keyOf(volumeTasks, task), task);
  }
  return replacements;
}

const sourceOf = ({ repository, snapshot, volume }: RestoreTask): RestoreSource => ({
  repository,
  snapshot,
  ...(volume && { volume }),
});

export const isForeign = (volume: PersistentVolume | null): boolean =>
  volume !== null && localVolumeOf(volume) === null && !isReplicatedVolume(volume);

const isForTask = ({ metadata }: KubeObject): boolean => metadata.labels?.[taskLabel] !== undefined;

function renewedClaim(saved: State, claim: PersistentVolumeClaim, birth: Birth): PersistentVolumeClaim {
  const { deletionTimestamp: _, deletionGracePeriodSeconds: _grace, ...metadata } = claim.metadata;
  const { volumeName: _volume, ...spec } = claim.spec,
    { namespace = '', name, uid } = metadata;
  if (get(saved, classKey(classNameOf(claim))) === null && !['local', 'replicated'].includes(classNameOf(claim))) {
    throw new Error(
      `claim ${claimText({ namespace, name, uid })} can't get a new volume, because the backup has no StorageClass ` +
        `"${classNameOf(claim)}"; restore with --no-volumes`,
    );
  }
  return {
    ...claim,
    metadata: { ...metadata, uid: birth.uid, annotations: ownAnnotations(claim) },
    spec: withAt(spec, 'resources.requests.storage', heldSize(claim)),
    status: { phase: 'Pending' },
  };
}

/** Without those that tie the claim to its volume. */
export function ownAnnotations({ metadata: { annotations = {} } }: PersistentVolumeClaim): Record<string, string> {
  const isOfVolume = (key: string): boolean =>
    key.startsWith('pv.kubernetes.io/') || key === selectedNodeAnnotation || key === restoredAnnotation;
  return Object.fromEntries(Object.entries(annotations).filter(([key]) => !isOfVolume(key)));
}
