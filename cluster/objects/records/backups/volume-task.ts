// Work on the contents of a claim or on a repository, which a node does with the host's programs. No API path leads to a task, because it
// may hold the credentials of a repository. They are dropped when it ends.

import { objectKey } from '../../../ids.ts';
import type { ObjectKey } from '../../../ids.ts';
import { newborn } from '../../objects.ts';
import type { Birth } from '../../objects.ts';
import type { FilesystemLayout } from '../volumes/replicated-volume.ts';
import type { PersistentVolumeClaim } from '../../kinds/storage.ts';
import { rfc3339 } from '../../values/time.ts';
import type { KubeObject } from '../../types.ts';
import type { VolumeSettings } from './volume-settings.ts';
import { recordResource } from '../../record-kinds.ts';
import type { TaskProgress } from './task-progress.ts';
import type { SnapshotRoom } from './backup-margins.ts';

export const volumeTasks = recordResource('volumetasks');
export const taskKey = (name: string): ObjectKey => objectKey(volumeTasks, '', name);

/** A claim has one restore and one move at most, so those are named after it. A replace counts as a move. */
export const taskNameFor = (action: 'restore' | 'move', claimUid: string): string => `${action}-${claimUid}`;

/** On the pod and the claim that exist only for a task. */
export const taskLabel = 'shoal.dev/volume-task';

/** On a claim whose restore has ended. Changing it wakes the pods that wait for the claim. */
export const restoredAnnotation = 'shoal.dev/restored-at';

/**
 *     backup:                  preparing → running → uploading → done
 *     quiesce:                 running → holding → releasing → done
 *     restore, check, images:  running → done
 *     move:                    preparing → stopping → running → copied → done
 *     replace:                 preparing → stopping → holding → done
 *
 * The node takes a task out of `running`, `uploading` and `releasing`, and the leader out of the others. A restore
 * never fails. A backup that needs no quiescing skips `preparing`, and a quiesce task without hooks doesn't hold.
 * Only a replace of a group holds, until its client opens the claims.
 */
export type TaskPhase =
  | 'preparing'
  | 'stopping'
  | 'running'
  | 'holding'
  | 'releasing'
  | 'uploading'
  | 'copied'
  | 'done'
  | 'failed';

interface TaskBase extends KubeObject {
  readonly phase: TaskPhase;
  /** Where it runs. A restore follows its claim, and has no node until it first starts. */
  readonly node: string | null;
  /** How often a node has begun it. Only the latest attempt may report. */
  readonly attempts: number;
  /** Why it failed, or last failed. */
  readonly message: string;
  /** A restore or a replace has failed, or last failed, because a disk is too full. */
  readonly lacksRoom?: boolean;
  /** It has failed because its node has no restic. */
  readonly lacksRestic?: boolean;
  readonly finishedAt?: string;
  /**
   * The names of the tasks that this task waits for. It starts once the leader sees that they no longer conflict with
   * it.
   */
  readonly after?: readonly string[];
  /**
   * Set if a local volume is copied while its pods run. Until the node reports `done`, the leader runs no hook and stops
   * no pod.
   */
  readonly precopy?: 'wanted' | 'done';
  /** Set during a long step. */
  readonly progress?: TaskProgress;
}

interface ClaimTask extends TaskBase {
  readonly claim: ClaimReference;
}

export interface BackupTask extends ClaimTask {
  readonly action: 'backup';
  /** Null once it has ended, and with `keepsCopy`. */
  readonly repository: Repository | null;
  /** Its restore point has no repository, so the snapshot stays on the node. Needs feature level 12. */
  readonly keepsCopy?: true;
  /** How long the pods of a local claim may be paused. With 0, their files are read while they run. */
  readonly pauseMsMax: number;
  /** For the snapshot, besides the claim's name. */
  readonly tags?: readonly string[];
  readonly saved?: Saved;
  /** Set if the volume is neither local nor replicated. */
  readonly foreign?: ForeignSource;
  /** The names of its quiesce tasks. */
  readonly quiescing?: readonly string[];
  readonly hasHooks?: boolean;
  /**
   * Set if the backup is part of a restore point. With `holdsUpload`, the leader delays the upload until all of the
   * point's volumes have their snapshots. With `isEarly`, the point doesn't exist yet: the task only makes its precopy,
   * and stays `preparing` until a point takes it over. That needs feature level 9.
   */
  readonly point?: { readonly holdsUpload: boolean; readonly isEarly?: boolean };
  /** The upload reads from the volume itself, and not from a full copy. */
  readonly isLive?: boolean;
  /** The snapshot's instant is fixed, but the upload still waits for its full copy. */
  readonly isCopying?: boolean;
  /** The volume that its hooks prepare. A snapshot of another would lack what they did. */
  readonly hookedVolume?: string;
  /** Tells of hooks that were not run. */
  readonly warnings?: readonly string[];
  /** Set while its snapshot is to share an instant with others. These three need feature level 10. */
  readonly joint?: Joint;
  /** How far the node's latest attempt has got with the joint snapshot. */
  readonly reached?: JointProgress;
  /** Replaces `joint` if a restore point's volumes are taken in turn after all. Beside `joint`, there are further turns. */
  readonly inTurn?: { readonly sinceMs: number; readonly cause: string };
}

/**
 * A joint snapshot takes several claims of a namespace at one instant. Each of its backups has this record, and the
 * leader changes all of them in one command. They stay `preparing` until it is `kept`, and then are `uploading`.
 */
export interface Joint {
  /** The names of the backups' tasks. */
  readonly members: readonly string[];
  /** For the whole pause. */
  readonly pauseMsMax: number;
  readonly step: 'precopying' | 'hooking' | 'staging' | 'pausing' | 'fixing' | 'resuming' | 'kept';
  /** The names of the quiesce tasks that pause the writers, from `staging` on. */
  readonly pauses?: readonly string[];
  /** When a hook's lock stops waiting for the volumes of other pods. */
  readonly lockDeadlineMs?: number;
  /** The longest pause on any node, once it is `kept`. */
  readonly pausedMs?: number;
}

/** `missed`: the volume didn't stand still for long enough. */
export const jointProgress = ['no-room', 'staged', 'fixed', 'missed'] as const;
export type JointProgress = (typeof jointProgress)[number];

/**
 * Prepares one node's pods for a backup's snapshot, from feature level 5. If it has `failed`, the snapshot must not
 * count. If it is `done` with a message, the snapshot is usable but the backup is incomplete.
 */
export interface QuiesceTask extends TaskBase {
  readonly action: 'quiesce';
  /** The name of the backup's task. */
  readonly backup: string;
  readonly namespace: string;
  readonly hooks: readonly BackupHook[];
  /** The replicated volume to sync. */
  readonly volume: string | null;
  /** The replicated volumes that the hooks could freeze. */
  readonly freezable: readonly string[];
  /** The failures of optional hooks. */
  readonly warnings: readonly string[];
  /** Set if it runs no hooks, but pauses the node's writers for a joint snapshot. */
  readonly pause?: Pause;
  /** Set once such a task is `done`, which it is only if its pause lasted until the leader released it. */
  readonly pausedMs?: number;
}

export interface Pause {
  /** The names of the claims whose pods are paused. */
  readonly claims: readonly string[];
  /** The replicated volumes that are mounted on the node. They are synced before the pause, and again in it. */
  readonly volumes: readonly string[];
  readonly msMax: number;
  /** The leader sets this once every node is ready. */
  readonly isDue: boolean;
}

export type PauseTask = QuiesceTask & { readonly pause: Pause };

/** A directory of the node, or the mount that a pod has under one of these names. */
export type ForeignSource = { readonly hostPath: string } | { readonly pod: string; readonly names: readonly string[] };

export interface BackupHook {
  readonly when: 'pre' | 'post';
  readonly pod: { readonly name: string; readonly uid: string };
  readonly container: string;
  readonly command: readonly string[];
  readonly timeoutMs: number;
  readonly isOptional: boolean;
}

export interface RestoreSource {
  readonly repository: Repository | null;
  /** Null if the claim was empty. */
  readonly snapshot: Snapshot | null;
  /** Removed once the leader has given them to the new volume. */
  readonly volume?: VolumeSettings;
}

export interface RestoreTask extends ClaimTask, RestoreSource {
  readonly action: 'restore';
}

/** A task that gives its claim another volume. */
interface Swap extends ClaimTask {
  readonly className: string;
  readonly size: string;
  /** The name of the old PersistentVolume. */
  readonly source: string;
  /** The pod that must end before the claim's pods are stopped, because nothing would replace it. */
  readonly awaitedPod?: string;
}

export interface MoveTask extends Swap {
  readonly action: 'move';
  /** The uids of the pods that may have had the old volume open when the claim was closed to new ones. */
  readonly stopping: readonly string[];
}

/** A restore in place. It is the leader's work: a restore task of its own fills the new volume. */
export interface ReplaceTask extends Swap {
  readonly action: 'replace';
  /** To fill another volume if the node of the first is lost. */
  readonly repository?: Repository | null;
  readonly snapshot?: Snapshot | null;
  /** Null until the claim has been closed. */
  readonly stopping: readonly string[] | null;
  readonly group?: RestoreGroup;
  /** In a group, a claim that doesn't exist. The swap creates it, and `source` is empty. */
  readonly absent?: { readonly claim: PersistentVolumeClaim; readonly reclaimPolicy: VolumeSettings['reclaimPolicy'] };
}

/** The claims of one namespace, which get their new volumes in one command or not at all. */
export interface RestoreGroup {
  readonly id: string;
  readonly size: number;
  /** Names the backup to users, and tells a repeated request from another restore. */
  readonly backup: string;
  /** The client sets this once the volumes are filled, so that no pod stops if it has gone away meanwhile. */
  readonly maySwitch: boolean;
}

export type GroupedTask = ReplaceTask & { readonly group: RestoreGroup };

/** `check` proves that the node can write to the repository. `images` sends it files of the node's image store. */
export interface RepositoryTask extends TaskBase {
  readonly action: 'check' | 'images';
  readonly repository: Repository | null;
  /** A check first drops from the repository's index the data that it has lost. */
  readonly repairs?: boolean;
  readonly blobs: readonly string[];
  readonly tags: readonly string[];
  readonly saved?: Saved;
}

export type SwapTask = MoveTask | ReplaceTask;
export type VolumeTask = BackupTask | RestoreTask | SwapTask;
export type Task = VolumeTask | RepositoryTask | QuiesceTask;

export const isOfClaim = (task: Task): task is VolumeTask => 'claim' in task;
export const isPause = (task: Task): task is PauseTask => task.action === 'quiesce' && task.pause !== undefined;
export const isSwap = (task: Task): task is SwapTask => task.action === 'move' || task.action === 'replace';

export const newTaskFields = (name: string, birth: Birth): TaskBase => ({
  ...newborn({ apiVersion: 'v1', kind: 'VolumeTask', metadata: { name } }, birth),
  phase: 'running',
  node: null,
  attempts: 0,
  message: '',
});

export function newRestoreTask(
  { metadata: { namespace = '', name, uid } }: KubeObject,
  source: RestoreSource,
  birth: Birth,
): RestoreTask {
  return {
    ...newTaskFields(taskNameFor('restore', uid), birth),
    action: 'restore',
    claim: { namespace, name, uid },
    ...source,
  };
}

export interface ClaimReference {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
}

export interface Repository {
  readonly location: string;
  readonly password: string;
  /** The credentials of its backend, as restic's environment variables. */
  readonly environment: Readonly<Record<string, string>>;
  /** Restic's id of it. Null if it is not known yet; a backup then creates the repository if there is none. */
  readonly id: string | null;
}

export interface Snapshot {
  readonly id: string;
  readonly bytes: number;
  /** What the files of a local claim took on its disk, which is less if they are sparse. */
  readonly diskBytes?: number;
  /** Restic doesn't record the directory that it starts in. */
  readonly root: { readonly uid: number; readonly gid: number; readonly mode: number };
  /** That of the file system that it was read from, for a replicated claim. */
  readonly layout?: FilesystemLayout;
  /** What e2fsck found wrong with that file system. */
  readonly damage?: string;
  /** Set if it is in no repository. Needs feature level 12. */
  readonly copy?: PointCopy;
}

/** Where a node keeps a restore point's snapshot. The handle also names the deleted volume that stands for it. */
export interface PointCopy {
  readonly node: string;
  readonly handle: string;
}

export const copyHandleOf = ({ metadata }: BackupTask): string => `point-${metadata.uid}`;

/** Restic can't record an empty directory. Restoring a snapshot with this id sets only the owner and the mode. */
export const emptySnapshotId = '00000000';

export interface Saved {
  /** Empty if the snapshot stays on the node. */
  readonly repositoryId: string;
  /** Null if the claim was empty. */
  readonly snapshot: Snapshot | null;
  /** What to restore then. It is kept apart, because the repository doesn't have it. */
  readonly empty?: Snapshot;
  /** `point-in-time`: as after a power cut at one instant. `file-by-file`: each file as it was when it was read. */
  readonly consistency: 'point-in-time' | 'file-by-file';
  readonly pausedMs: number;
  /** Set if the backup looked for room for a full copy. */
  readonly room?: SnapshotRoom;
}

/** The variables that restic's backends read. Others, such as PATH or a password command, would run programs as root. */
export const isRepositoryVariable = (name: string): boolean =>
  /^((AWS|AZURE|B2|GOOGLE|OS|ST|RESTIC_REST|RESTIC_AWS)_\w+|RESTIC_(CACERT|TLS_CLIENT_CERT|COMPRESSION|PACK_SIZE))$/.test(
    name,
  );

export const isPathRepository = ({ location }: Pick<Repository, 'location'>): boolean => location.startsWith('/');

/** Without the user name and password that a URL may hold. */
export const withoutCredentials = (text: string): string => text.replace(/\/\/[^/\s]*@/g, '//');

export const claimText = ({ namespace, name }: ClaimReference): string => `${namespace}/${name}`;

export const awaitedPodText = (pod: string): string =>
  `Waiting until pod ${pod} has ended, because it uses the volume and would not be replaced.`;

export const isFinished = ({ phase }: Pick<VolumeTask, 'phase'>): boolean => phase === 'done' || phase === 'failed';

export const isEarlyCopy = ({ point }: BackupTask): boolean => point?.isEarly === true;

/**
 * Each attempt makes its own precopy. These tasks then want it again, so that no pod is stopped for them meanwhile, and
 * no hook takes its lock.
 */
export function announcesEachPrecopy(task: Task): boolean {
  if (task.action === 'backup') return task.phase === 'preparing';
  return task.action === 'move';
}

/** Whether the task runs beside the node's other tasks, and not in turn with them. */
export const isConcurrent = (task: Task): boolean =>
  task.action === 'backup' ? (task.point ?? task.joint) !== undefined : isPause(task);

/** Whether the backup's joint snapshot has yet to be kept or given up. */
export const isJoining = (task: BackupTask): boolean => task.joint !== undefined && task.phase === 'preparing';

/** Whether it is too late for another snapshot: a deployment may have gone on, or the other volumes have theirs. */
export const isPastInstant = (task: BackupTask): boolean =>
  (task.point ?? task.joint) !== undefined && hasLastingSnapshot(task);

/** Whether the backup is uploading from a snapshot that was copied whole, and so no longer needs its volume. */
export const hasFullCopy = (task: BackupTask): boolean => hasLastingSnapshot(task) && task.isCopying !== true;

/** Whether the backup has a snapshot that outlasts a restart of the claim's pods, even if it is still being copied. */
export const hasLastingSnapshot = ({ phase, isLive }: Pick<BackupTask, 'phase' | 'isLive'>): boolean =>
  phase === 'uploading' && isLive !== true;

/** Whether the task's node has work in this phase. With a precopy, it also holds that copy while the leader prepares. */
export function isWithNode({ phase, precopy }: Task): boolean {
  if (phase === 'preparing' || phase === 'stopping') return precopy !== undefined;
  return phase === 'running' || phase === 'uploading';
}

export function withoutProgress<T extends Task>(task: T): T {
  const { progress: _, ...rest } = task;
  return rest as T;
}

export function finished<T extends Task>(task: T, problem: string | null, nowWallMs: number): T {
  return {
    ...withoutProgress(task),
    ...('repository' in task && { repository: null }),
    phase: problem === null ? 'done' : 'failed',
    message: problem ?? '',
    finishedAt: rfc3339(nowWallMs),
  };
}
