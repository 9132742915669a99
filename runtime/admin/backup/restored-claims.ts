// Prepares the claims whose contents come back from a repository. Each gets a new uid, and so a new, empty volume on
// whichever node runs its pod: a restore never writes into a directory that the old cluster has left on a host.

import { randomUUID } from 'node:crypto';
import type { ObjectKey } from '../../../cluster/ids.ts';
import { keyOf, newborn, resources } from '../../../cluster/objects/objects.ts';
import { isReplicatedVolume } from '../../../cluster/objects/replicated-class.ts';
import { classKey, classNameOf, storage, volumeKey } from '../../../cluster/objects/storage.ts';
import type { PersistentVolumeClaim } from '../../../cluster/objects/storage.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import { claimText, isFinished, taskLabel, taskNameFor, volumeTasks } from '../../../cluster/objects/volume-task.ts';
import type { Repository, RestoreTask, Snapshot } from '../../../cluster/objects/volume-task.ts';
import { get, list } from '../../../cluster/state/query.ts';
import type { State } from '../../../cluster/state/state.ts';
import { allTasks, boundVolumeOf } from '../../../cluster/state/volume-tasks.ts';
import type { Contents } from './contents.ts';
import { isHeldByPod } from './restored-state.ts';

/** Objects that take the place of the backup's. Null removes one. */
export type Replacements = ReadonlyMap<ObjectKey, KubeObject | null>;

export interface ClaimSources {
  /** Null if the backup holds no contents, or they are not wanted. */
  readonly contents: (Contents & { readonly repository: Repository }) | null;
  /** Replicated claims without saved contents start empty. Otherwise their pods wait. */
  readonly allowsEmpty: boolean;
}

interface Source {
  readonly repository: Repository | null;
  readonly snapshot: Snapshot | null;
}

export function restoredClaims(saved: State, { contents, allowsEmpty }: ClaimSources): Replacements {
  const sources = new Map<string, Source>(),
    replacements = new Map<ObjectKey, KubeObject | null>();
  for (const task of allTasks(saved))
    if (task.action === 'restore' && !isFinished(task)) sources.set(task.claim.uid, task);
  for (const { uid, snapshot } of contents?.claims ?? [])
    sources.set(uid, { snapshot, repository: contents?.repository ?? null });
  for (const pod of list(saved, resources.pods).filter(isForTask)) replacements.set(keyOf(resources.pods, pod), null);

  for (const claim of list<PersistentVolumeClaim>(saved, storage.claims)) {
    const volume = boundVolumeOf(saved, claim),
      isLost = volume !== null && isReplicatedVolume(volume);
    const source =
      sources.get(claim.metadata.uid) ?? (isLost && allowsEmpty ? { repository: null, snapshot: null } : null);
    if (source === null && !isForTask(claim)) continue;
    const isWanted =
      source !== null &&
      !isForTask(claim) &&
      (claim.metadata.deletionTimestamp === undefined || isHeldByPod(saved, claim));
    const renewed = isWanted ? renewedClaim(saved, claim) : null;
    if (volume !== null) replacements.set(volumeKey(volume.metadata.name), null);
    replacements.set(keyOf(storage.claims, claim), renewed);
    if (renewed === null || !source?.snapshot) continue;
    const task = restoreTask(renewed, source.repository, source.snapshot);
    replacements.set(keyOf(volumeTasks, task), task);
  }
  return replacements;
}

const isForTask = ({ metadata }: KubeObject): boolean => metadata.labels?.[taskLabel] !== undefined;

function renewedClaim(saved: State, claim: PersistentVolumeClaim): PersistentVolumeClaim {
  const { deletionTimestamp: _, deletionGracePeriodSeconds: _grace, annotations = {}, ...metadata } = claim.metadata;
  const { volumeName: _volume, ...spec } = claim.spec,
    { namespace = '', name, uid } = metadata;
  if (get(saved, classKey(classNameOf(claim))) === null && !['local', 'replicated'].includes(classNameOf(claim))) {
    throw new Error(
      `claim ${claimText({ namespace, name, uid })} can't get a new volume, because the backup has no StorageClass ` +
        `"${classNameOf(claim)}"; restore with --no-volumes`,
    );
  }
  const kept = Object.entries(annotations).filter(
    ([key]) => !/^pv\.kubernetes\.io\/|^volume\.kubernetes\.io\/selected-node$/.test(key),
  );
  return {
    ...claim,
    metadata: { ...metadata, uid: randomUUID(), annotations: Object.fromEntries(kept) },
    spec,
    status: { phase: 'Pending' },
  };
}

function restoreTask(
  { metadata: { namespace = '', name, uid } }: KubeObject,
  repository: Repository | null,
  snapshot: Snapshot,
): RestoreTask {
  return {
    ...newborn(
      { apiVersion: 'v1', kind: 'VolumeTask', metadata: { name: taskNameFor('restore', uid) } },
      { uid: randomUUID(), nowWallMs: Date.now() },
    ),
    action: 'restore',
    claim: { namespace, name, uid },
    phase: 'running',
    node: null,
    attempts: 0,
    message: '',
    repository,
    snapshot,
  };
}
