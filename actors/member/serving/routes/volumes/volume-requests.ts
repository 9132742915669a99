// Checks a request to back up or move a claim, and turns it into a task.

import { at, listAt, textAt } from '../../../../../cluster/objects/fields.ts';
import { isDeleting } from '../../../../../cluster/objects/finalizers.ts';
import { dataAnnotation, usedBytesAnnotation } from '../../../../../cluster/objects/kinds/local-data.ts';
import { controllerOf } from '../../../../../cluster/objects/objects.ts';
import type { Birth } from '../../../../../cluster/objects/objects.ts';
import { quantityValue } from '../../../../../cluster/objects/quantity.ts';
import {
  isReplicatedVolume,
  replicatedClassName,
  replicatedProvisioner,
} from '../../../../../cluster/objects/kinds/replicated-class.ts';
import { claimKey, classKey, localVolumeOf, volumeSize } from '../../../../../cluster/objects/kinds/storage.ts';
import type {
  PersistentVolume,
  PersistentVolumeClaim,
  StorageClass,
} from '../../../../../cluster/objects/kinds/storage.ts';
import {
  claimText,
  finished,
  newTaskFields,
  taskNameFor,
} from '../../../../../cluster/objects/records/backups/volume-task.ts';
import type {
  BackupTask,
  ClaimReference,
  MoveTask,
  VolumeTask,
} from '../../../../../cluster/objects/records/backups/volume-task.ts';
import { mebibytes } from '../../../../../cluster/objects/values/amounts.ts';
import { badRequest, isProblem, problem } from '../../../../../cluster/protocol/status.ts';
import type { Problem } from '../../../../../cluster/protocol/status.ts';
import { fateOf, readerOf } from '../../../../../cluster/state/backups/backup-claims.ts';
import { get } from '../../../../../cluster/state/query.ts';
import { recordOf } from '../../../../../cluster/state/volumes/replicated-volumes.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import { boundVolumeOf, irreplaceablePod, unfinishedTask } from '../../../../../cluster/state/backups/volume-tasks.ts';
import { areTags, parseRepository, unreadyNode } from './task-requests.ts';
import type { TaskPlan } from './task-requests.ts';
import {
  canJoin,
  joined,
  jointObstacle,
  mayTakeJointly,
  planHooks,
} from '../../../../../cluster/backup/joint-snapshots.ts';
import { replicaTurns } from '../../../../../cluster/backup/replica-turns.ts';
import { pointLimits } from '../../../../../cluster/limits/restore-points.ts';
import { snapshotNodeFor } from '../../../../../cluster/state/backups/snapshot-node.ts';

interface Subject {
  readonly claim: PersistentVolumeClaim;
  readonly reference: ClaimReference;
  readonly volume: PersistentVolume;
}

const conflict = (message: string): Problem => problem(409, 'Conflict', message);

/** `request` should be a `TaskRequest`. With `keepsCopy`, a backup needs no repository. */
export function newTask(
  state: State,
  request: unknown,
  birth: Birth,
  { keepsCopy = false } = {},
): VolumeTask | Problem {
  const action = textAt(request, 'action'),
    text = textAt(request, 'claim'),
    [namespace = '', name = ''] = text.split('/');
  if (action !== 'backup' && action !== 'move')
    return badRequest('"action" must be backup, move, restore, check or images');
  const claim = get<PersistentVolumeClaim>(state, claimKey(namespace, name)),
    volume = boundVolumeOf(state, claim);
  if (claim === null) return problem(404, 'NotFound', `there is no claim ${text}`);
  if (volume === null) return conflict(`claim ${text} has no volume yet`);
  if (unfinishedTask(state, 'restore', claim.metadata.uid) !== null)
    return conflict(`claim ${text} is still being restored`);
  const subject = { claim, volume, reference: { namespace, name, uid: claim.metadata.uid } };
  return action === 'backup'
    ? newBackup(state, subject, request, birth, keepsCopy)
    : newMove(state, subject, request, birth);
}

/**
 * `request` should be a `JointRequest`. It leaves out the claims that can't join, whose own requests then say why. Of
 * replicas that take turns, it plans one turn, and marks its tasks `inTurn`.
 */
export function planJointBackup(state: State, request: unknown, birth: () => Birth): readonly TaskPlan[] | Problem {
  const backups = listAt(request, 'backups');
  const claims = backups.map((backup) => textAt(backup, 'claim'));
  const namespaces = new Set(claims.map((claim) => claim.split('/')[0]));
  const isBackup = (backup: unknown): boolean => textAt(backup, 'action') === 'backup';
  if (namespaces.size !== 1 || new Set(claims).size < claims.length || !backups.every(isBackup))
    return badRequest('"backups" must list backups of different claims in one namespace');
  if (claims.length > pointLimits.claimsMax)
    return conflict(`at most ${pointLimits.claimsMax} claims share an instant`);
  const plans = backups.map((backup) => newTask(state, backup, birth()));
  const all = plans.filter((plan): plan is BackupTask => !isProblem(plan));
  if (!mayTakeJointly(all)) return plans.find(isProblem) ?? conflict('a claim is read file by file');
  const { turns, cause } = replicaTurns(state, all.filter(canJoin));
  const turn = turns.find((each) => each.length > 1) ?? [];
  if (cause !== null && turn.length === 0) return conflict(cause);
  const tasks = cause === null ? all : turn.map((task) => ({ ...task, inTurn: { sinceMs: birth().nowWallMs, cause } }));
  // The leader would find this only after the precopies, which a backup then has to make again.
  const hooks = planHooks(state, tasks.filter(canJoin), birth);
  const obstacle = isProblem(hooks) ? null : jointObstacle(state, hooks);
  if (obstacle !== null) return conflict(obstacle);
  const pauseMsMax = Math.min(...tasks.map((task) => task.pauseMsMax).filter((ms) => ms > 0));
  const members = joined(state, tasks, pauseMsMax, birth);
  return isProblem(members) ? members : members.map((task) => ({ task, with: [] }));
}

function newBackup(
  state: State,
  { claim, volume, reference }: Subject,
  request: unknown,
  birth: Birth,
  keepsCopy: boolean,
): BackupTask | Problem {
  const repository = parseRepository(at(request, 'repository')),
    pauseMsMax = at(request, 'pauseMsMax'),
    tags = at(request, 'tags');
  if ((repository === null && !keepsCopy) || typeof pauseMsMax !== 'number' || !(pauseMsMax >= 0) || !areTags(tags)) {
    return badRequest('a backup needs a "repository" with a location and a password, and "pauseMsMax"');
  }
  const task: BackupTask = {
    ...newTaskFields(`backup-${birth.uid}`, birth),
    action: 'backup',
    claim: reference,
    repository,
    ...(keepsCopy && { keepsCopy }),
    pauseMsMax,
    ...(Array.isArray(tags) && { tags: tags as string[] }),
  };
  const local = localVolumeOf(volume),
    record = recordOf(state, volume.metadata.name);
  if (local === null && !isReplicatedVolume(volume)) return foreignBackup(state, task, claim, volume);
  const isUnused =
    local === null ? record?.formattedBytes === 0 : volume.metadata.annotations?.[dataAnnotation] === 'pending';
  if (isUnused) return finished(task, null, birth.nowWallMs);
  if (local !== null) return localBackup(state, task, local.node);
  const node = record === null ? undefined : snapshotNodeFor(state, task, record);
  return node === undefined
    ? conflict('it has no good copy on a node that is ready; see `shoal volume`')
    : { ...task, node };
}

function localBackup(state: State, task: BackupTask, node: string): BackupTask | Problem {
  const hasPrecopy = task.pauseMsMax > 0;
  return unreadyNode(state, node) ?? { ...task, node, ...(hasPrecopy && { precopy: 'wanted' }) };
}

function foreignBackup(
  state: State,
  task: BackupTask,
  claim: PersistentVolumeClaim,
  volume: PersistentVolume,
): BackupTask | Problem {
  const { fate, reason } = fateOf(state, claim);
  const pod = readerOf(state, claim);
  if (fate !== 'saved' || pod === null) return conflict(reason);
  const hostPath = textAt(volume, 'spec.hostPath.path');
  const names = listAt(pod.spec, 'volumes')
    .filter((each) => textAt(each, 'persistentVolumeClaim.claimName') === claim.metadata.name)
    .map((each) => textAt(each, 'name'));
  const foreign = hostPath === '' ? { pod: pod.metadata.uid, names: [volume.metadata.name, ...names] } : { hostPath };
  // Others may write to it too, so pausing these pods would not give one instant.
  return { ...task, node: pod.spec.nodeName ?? null, pauseMsMax: 0, foreign };
}

function newMove(
  state: State,
  { claim, volume, reference }: Subject,
  request: unknown,
  birth: Birth,
): MoveTask | Problem {
  const local = localVolumeOf(volume),
    subject = `claim ${claimText(reference)}`;
  const className = textAt(request, 'className') || replicatedClassName,
    size = textAt(request, 'size') || volumeSize(volume);
  const sizeBytes = quantityValue(size) ?? 0,
    usedBytes = Number(volume.metadata.annotations?.[usedBytesAnnotation] ?? 0);
  if (local === null) return conflict(`${subject} is not of the local class`);
  if (isDeleting(claim)) return conflict(`${subject} is being deleted`);
  if (controllerOf(claim)?.kind === 'Pod')
    return conflict(`${subject} is ephemeral; change the class in its pod's template`);
  if (get<StorageClass>(state, classKey(className))?.provisioner !== replicatedProvisioner) {
    return conflict(`there is no StorageClass "${className}" with the provisioner ${replicatedProvisioner}`);
  }
  if (sizeBytes < (quantityValue(volumeSize(volume)) ?? 0)) {
    return badRequest(`the size must be a quantity of at least ${volumeSize(volume)}, not "${size}"`);
  }
  if (usedBytes > sizeBytes)
    return conflict(`${subject} holds ${mebibytes(usedBytes)}, more than ${size}; pass a larger --size`);
  const once = irreplaceablePod(state, reference);
  if (once !== undefined) {
    return conflict(`pod ${once.metadata.name} uses ${subject} and would not be replaced; let it finish, or delete it`);
  }
  return (
    unreadyNode(state, local.node) ?? {
      ...newTaskFields(taskNameFor('move', reference.uid), birth),
      action: 'move',
      claim: reference,
      phase: 'preparing',
      node: local.node,
      className,
      size,
      source: volume.metadata.name,
      stopping: [],
    }
  );
}
