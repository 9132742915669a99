// Checks a request for a restore point, and turns it into one backup task for each claim.

import { canJoin, joined, mayTakeJointly } from '../../../../../cluster/backup/joint-snapshots.ts';
import { planQuiescing } from '../../../../../cluster/backup/quiescing.ts';
import { replicaTurns } from '../../../../../cluster/backup/replica-turns.ts';
import { pointLimits } from '../../../../../cluster/limits/restore-points.ts';
import { volumeTaskLimits } from '../../../../../cluster/limits/volume-tasks.ts';
import type { Op } from '../../../../../cluster/objects/commands.ts';
import { isReplicatedVolume } from '../../../../../cluster/objects/kinds/replicated-class.ts';
import { claimKey, localVolumeOf, storage } from '../../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../../../cluster/objects/kinds/storage.ts';
import { createOp, keyOf, newborn, updateOp } from '../../../../../cluster/objects/objects.ts';
import type { Birth } from '../../../../../cluster/objects/objects.ts';
import { backupRecordKey } from '../../../../../cluster/objects/records/backups/backup-record.ts';
import type { BackupRecord } from '../../../../../cluster/objects/records/backups/backup-record.ts';
import {
  isPending,
  pointOwnerTag,
  pointRecords,
  pointTag,
} from '../../../../../cluster/objects/records/backups/restore-points.ts';
import type { PointRecord, RestorePoint } from '../../../../../cluster/objects/records/backups/restore-points.ts';
import { volumeTasks } from '../../../../../cluster/objects/records/backups/volume-task.ts';
import type { BackupTask } from '../../../../../cluster/objects/records/backups/volume-task.ts';
import { flag, having, listOf, matching, oneOf, optional } from '../../../../../cluster/objects/values/shape.ts';
import type { UserInfo } from '../../../../../cluster/protocol/request.ts';
import type { PointRequest } from '../../../../../cluster/protocol/restore-points.ts';
import { badRequest, isProblem, problem } from '../../../../../cluster/protocol/status.ts';
import type { Problem } from '../../../../../cluster/protocol/status.ts';
import { neededLevel } from '../../../../../cluster/features.ts';
import { supports } from '../../../../../cluster/state/level.ts';
import { lockHolderOf } from '../../../../../cluster/state/backups/point-copies.ts';
import { fateOf } from '../../../../../cluster/state/backups/backup-claims.ts';
import { instantOf, tasksBefore } from '../../../../../cluster/state/backups/snapshot-order.ts';
import { namespaceUidOf } from '../../../../../cluster/state/projects/project-runs.ts';
import { get, list } from '../../../../../cluster/state/query.ts';
import { endPoint, pointRecordOf, pointRepository } from '../../../../../cluster/state/backups/restore-points.ts';
import { identityOf } from '../../../../../cluster/state/backups/restore.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import { boundVolumeOf } from '../../../../../cluster/state/backups/volume-tasks.ts';
import { earlyCopyFor, planEarlyCopies, takingOver } from './early-copies.ts';
import { withQuiescing } from '../volumes/task-requests.ts';
import type { TaskPlan } from '../volumes/task-requests.ts';
import { newTask } from '../volumes/volume-requests.ts';
import { isDisposable } from '../../../../../cluster/state/projects/previews.ts';
import { isAdministrator } from '../callers.ts';

export function takePoint(
  state: State,
  namespace: string,
  request: unknown,
  user: UserInfo,
  birth: () => Birth,
): readonly Op[] | Problem {
  if (!isPointRequest(request)) return badRequest('a restore point needs a "name", a "reason" and "claims"');
  const namespaceUid = namespaceUidOf(state, namespace);
  if (!namespaceUid) return problem(404, 'NotFound', `there is no namespace ${namespace}`);
  const stored = pointRecordOf(state, namespace);
  const record = stored ?? newRecord(namespace, namespaceUid, birth());
  if (record.points.some(({ name }) => name === request.name)) return [];

  const atMs = backupsOf(state)?.completeAtMs ?? null;
  const earlier = record.sinceBackup.atMs === atMs ? record.sinceBackup.count : 0;
  const count = pointRepository(state) === null ? earlier : earlier + 1;
  const counted = { ...record, sinceBackup: { atMs, count } };
  const obstacle = pointObstacle(state, namespace) ?? exceededLimit(state, counted, request, user);
  if (obstacle !== null) return problem(409, 'Conflict', obstacle);

  const planned = planPoint(state, namespace, request, birth);
  if (isProblem(planned)) return planned;
  const next = { ...counted, points: [planned.point, ...withRoomForOne(record, request.keep)] };
  return [stored === null ? createOp(pointRecords, next) : updateOp(pointRecords, stored, next), ...planned.ops];
}

/** Begins to copy the local volumes for the point that will be taken just before a restore switches. */
export function preparePoint(
  state: State,
  namespace: string,
  claims: unknown,
  birth: () => Birth,
): readonly Op[] | Problem {
  if (!areClaimNames(claims)) return badRequest('"claims" must list the names of claims');
  const saved = claims.filter((claim) => whyUnsaved(state, namespace, claim) === '');
  return pointObstacle(state, namespace) === null
    ? planEarlyCopies(state, namespace, saved, pauseLimit(state), birth)
    : [];
}

/**
 * Marks a restore point as failed if its snapshots aren't complete. The deployment continues without the point, so a
 * snapshot taken later could hold migrated data.
 */
export function abandonPoint(state: State, namespace: string, name: string, nowWallMs: number): readonly Op[] {
  const record = pointRecordOf(state, namespace);
  const point = record?.points.find((each) => each.name === name);
  if (record === null || point?.phase !== 'taking') return [];
  return endPoint(state, record, { ...point, phase: 'failed', message: 'its snapshots took too long' }, nowWallMs);
}

export function pointObstacle(state: State, namespace: string): string | null {
  // Their copies, and the volumes that a restore replaces, would take disk space beyond the preview's quota.
  if (isDisposable(state, namespace)) return 'a preview has no restore points';
  if (pointRepository(state) !== null || supports(state, 'deleted-volumes')) return null;
  return `no backup schedule has a repository, and a point without one needs ${neededLevel('deleted-volumes')}`;
}

const areClaimNames = (value: unknown): value is readonly string[] => listOf(matching(/^[a-z\d.-]{1,253}$/))(value);

const isPointRequest = (value: unknown): value is PointRequest =>
  having({
    name: matching(/^[\w-]{1,40}$/),
    reason: oneOf('deployment', 'rollback'),
    claims: areClaimNames,
    isRequired: optional(flag),
    keep: optional(matching(/^[\w-]{1,40}$/)),
  })(value);

const backupsOf = (state: State): BackupRecord | null => get<BackupRecord>(state, backupRecordKey(null));

const newRecord = (namespace: string, namespaceUid: string, birth: Birth): PointRecord => ({
  ...newborn({ apiVersion: 'shoal.dev/v1', kind: 'RestorePoints', metadata: { name: namespaceUid } }, birth),
  namespace,
  points: [],
  kept: [],
  sinceBackup: { atMs: null, count: 0 },
});

function exceededLimit(state: State, record: PointRecord, { claims }: PointRequest, user: UserInfo): string | null {
  const { claimsMax, uploadsMax, betweenBackupsMax } = pointLimits;
  if (claims.length > claimsMax) return `a restore point holds at most ${claimsMax} volumes`;
  if (record.points.filter(isPending).length >= uploadsMax)
    return `${uploadsMax} earlier points are still being stored`;
  if (state.objects.count(volumeTasks) >= volumeTaskLimits.tasksMax / 2) return 'too many volume tasks are under way';
  if (pointRepository(state) !== null && record.sinceBackup.count > betweenBackupsMax && !isAdministrator(user))
    return `the project has taken ${betweenBackupsMax} points since the last complete backup; wait for the next`;
  return null;
}

/**
 * Makes room for a new restore point by dropping failed points and, at the limit, the oldest point. The point named
 * `keep`, the most recently restored point and one that is set aside are never dropped as the oldest.
 */
function withRoomForOne({ points, kept, setAside }: PointRecord, keep: string | undefined): readonly RestorePoint[] {
  const useful = points.filter(({ name, phase }) => phase !== 'failed' || name === keep);
  if (useful.length < pointLimits.pointsMax) return useful;
  const needed = [keep, kept[0]?.point, setAside?.point];
  const oldest = useful.findLast(({ name, phase }) => phase === 'stored' && !needed.includes(name));
  return useful.filter((point) => point !== oldest);
}

function planPoint(
  state: State,
  namespace: string,
  request: PointRequest,
  birth: () => Birth,
): { point: RestorePoint; ops: readonly Op[] } | Problem {
  const { uid, nowWallMs } = birth();
  const { keep } = request;
  const repository = pointRepository(state);
  const tags = [pointTag(uid), pointOwnerTag(identityOf(state).id)];
  const fates = [...new Set(request.claims)].map((claim) => ({ claim, reason: whyUnsaved(state, namespace, claim) }));
  const tasks: BackupTask[] = [];
  const pauseMsMax = pauseLimit(state);
  for (const { claim } of fates.filter(({ reason }) => reason === '')) {
    if (repository === null && pauseMsMax === 0 && isLocal(state, namespace, claim))
      return problem(409, 'Conflict', `volume ${claim}: ${unpausedRefusal}`);
    const task = newTask(
      state,
      { action: 'backup', claim: `${namespace}/${claim}`, repository, pauseMsMax, tags },
      birth(),
      { keepsCopy: repository === null },
    );
    if (isProblem(task)) return problem(409, 'Conflict', `volume ${claim}: ${task.problem.message}`);
    // Don't delay the upload of a local claim whose pods can't be paused, because that upload is what captures its
    // data.
    const holdsUpload = pauseMsMax > 0 || !isLocal(state, namespace, claim);
    const backup = { ...(task as BackupTask), point: { holdsUpload } };
    const early = earlyCopyFor(state, backup);
    tasks.push(early ? takingOver(backup, early) : backup);
  }
  const isJoint = mayTakeJointly(tasks);
  const plans = isJoint ? planJointly(state, tasks, birth) : planInTurn(state, tasks, birth);
  if (isProblem(plans)) return plans;
  const ops = plans.flatMap((plan) => {
    const early = get<BackupTask>(state, keyOf(volumeTasks, plan.task));
    return [early ? updateOp(volumeTasks, early, plan.task) : createOp(volumeTasks, plan.task), ...plan.with];
  });
  const point: RestorePoint = {
    name: request.name,
    uid,
    reason: request.reason,
    phase: 'taking',
    takenAtMs: nowWallMs,
    repositoryId: repository?.id ?? null,
    ...(repository === null && {
      onNodes: { takenBy: lockHolderOf(state, namespace), ...(keep !== undefined && { keep }) },
    }),
    parts: tasks.map(({ claim, metadata }) => ({ claim: claim.name, task: metadata.name })),
    lacking: fates.filter(({ reason }) => reason !== ''),
    message: '',
    ...(isJoint && request.reason === 'deployment' && request.isRequired !== true && { mayOmit: true }),
  };
  return { point, ops };
}

function planJointly(state: State, tasks: readonly BackupTask[], birth: () => Birth): readonly TaskPlan[] | Problem {
  const joining = tasks.filter(canJoin);
  const { turns, cause } = replicaTurns(state, joining);
  const inTurn = cause !== null && { inTurn: { sinceMs: birth().nowWallMs, cause } };
  const plans: TaskPlan[] = [];
  for (const turn of turns) {
    // A turn that fails must not let the next begin while an earlier one is paused, so each waits for all before it.
    const earlier = plans.map(({ task }) => instantOf(task as BackupTask));
    const marked = turn.map((task) => ({ ...task, ...inTurn }));
    const planned = planTurn(state, marked, pauseLimit(state), earlier, birth);
    if (isProblem(planned)) return planned;
    plans.push(...planned);
  }
  const unused = tasks.filter((task) => !canJoin(task));
  return [...plans, ...unused.map((task) => ({ task, with: [] }))];
}

function planTurn(
  state: State,
  tasks: readonly BackupTask[],
  pauseMsMax: number,
  earlier: readonly string[],
  birth: () => Birth,
): readonly TaskPlan[] | Problem {
  const [only, second] = tasks;
  if (only === undefined || second !== undefined) {
    const members = joined(state, tasks, pauseMsMax, birth, earlier);
    return isProblem(members) ? members : members.map((task) => ({ task, with: [] }));
  }
  const plan = planQuiescing(state, only, birth, { before: (task) => [...earlier, ...tasksBefore(state, task, [])] });
  return isProblem(plan) ? plan : [{ task: plan.task, with: plan.helpers.map((task) => createOp(volumeTasks, task)) }];
}

function planInTurn(state: State, tasks: readonly BackupTask[], birth: () => Birth): readonly TaskPlan[] | Problem {
  const plans: TaskPlan[] = [];
  for (const task of tasks) {
    const planned = plans.map((each) => each.task as BackupTask);
    const plan = withQuiescing(state, task, birth, planned);
    if (isProblem(plan)) return plan;
    plans.push(plan);
  }
  return plans;
}

const volumeOf = (state: State, namespace: string, claim: string): PersistentVolume | null =>
  boundVolumeOf(state, get<PersistentVolumeClaim>(state, claimKey(namespace, claim)));

function isLocal(state: State, namespace: string, claim: string): boolean {
  const volume = volumeOf(state, namespace, claim);
  return volume !== null && localVolumeOf(volume) !== null;
}

export const unsavedClaimsIn = (state: State, namespace: string): RestorePoint['lacking'] =>
  list(state, storage.claims, namespace)
    .map(({ metadata: { name } }) => ({ claim: name, reason: whyUnsaved(state, namespace, name) }))
    .filter(({ reason }) => reason !== '');

/** Why a restore point can't include the claim, or '' if it can. */
function whyUnsaved(state: State, namespace: string, name: string): string {
  const claim = get<PersistentVolumeClaim>(state, claimKey(namespace, name));
  if (claim === null) return "it didn't exist";
  const volume = boundVolumeOf(state, claim);
  const isForeign = volume !== null && localVolumeOf(volume) === null && !isReplicatedVolume(volume);
  return isForeign ? 'it is neither local nor replicated' : fateOf(state, claim).reason;
}

/** A point may pause a pod as long as a backup may. */
const pauseLimit = (state: State): number => backupsOf(state)?.schedule?.pauseMsMax ?? volumeTaskLimits.pauseMsDefault;

const unpausedRefusal =
  "a point without a repository must pause the pods of a local volume, and the backup schedule's --max-pause is 0s";
