// Restores a restore point with a group of tasks that replace its claims' volumes, and reports their progress.

import { pointLimits } from '../../../../../cluster/limits/restore-points.ts';
import type { Op } from '../../../../../cluster/objects/commands.ts';
import { heldSize } from '../../../../../cluster/objects/kinds/replicated-class.ts';
import { claimKey, classNameOf } from '../../../../../cluster/objects/kinds/storage.ts';
import type { PersistentVolumeClaim } from '../../../../../cluster/objects/kinds/storage.ts';
import { createOp, deleteOp, keyOf, updateOp } from '../../../../../cluster/objects/objects.ts';
import type { Birth } from '../../../../../cluster/objects/objects.ts';
import { pointRecords } from '../../../../../cluster/objects/records/backups/restore-points.ts';
import { finished, volumeTasks } from '../../../../../cluster/objects/records/backups/volume-task.ts';
import type { GroupedTask, SwapTask } from '../../../../../cluster/objects/records/backups/volume-task.ts';
import type { PointRestore } from '../../../../../cluster/protocol/restore-points.ts';
import { isProblem, problem } from '../../../../../cluster/protocol/status.ts';
import type { Problem } from '../../../../../cluster/protocol/status.ts';
import { get } from '../../../../../cluster/state/query.ts';
import {
  pointRecordOf,
  pointRepository,
  pointSummaries,
  restoreTasksOf,
} from '../../../../../cluster/state/backups/restore-points.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import {
  groupedTasks,
  moveTargetClaim,
  podToAwait,
  unfinishedTask,
} from '../../../../../cluster/state/backups/volume-tasks.ts';
import { planGroup } from '../volumes/group-restores.ts';
import { dismissSetAside } from './set-aside-requests.ts';

/**
 * Plans the restore into existing claims. It never creates or resizes a claim, because that would bypass the caller's
 * quota and admission checks. With `only`, the other claims keep their data.
 */
export function restorePoint(
  state: State,
  namespace: string,
  name: string,
  birth: () => Birth,
  only?: readonly unknown[],
): readonly Op[] | Problem {
  const record = pointRecordOf(state, namespace);
  const point = pointSummaries(state, namespace).find((each) => each.name === name);
  if (record === null || point?.phase !== 'stored')
    return problem(404, 'NotFound', `namespace ${namespace} has no stored restore point ${name}`);
  const stranger = only?.find((claim) => !point.claims.some((each) => each === claim));
  if (stranger !== undefined)
    return problem(404, 'NotFound', `restore point ${name} has no volume ${JSON.stringify(stranger)}`);
  const repository = point.onNodes ? null : pointRepository(state);
  const restores = point.parts.flatMap(({ claim, snapshot = null }) => {
    const found = get<PersistentVolumeClaim>(state, claimKey(namespace, claim));
    if (found === null || only?.includes(claim) === false) return [];
    const template = {
      className: classNameOf(found),
      size: heldSize(found),
      accessModes: [],
      labels: {},
      annotations: {},
    };
    return { claim: `${namespace}/${claim}`, inPlace: true, repository, snapshot, template };
  });
  if (restores.length === 0) return problem(409, 'Conflict', `restore point ${name} has none of the present volumes`);
  const part = only === undefined ? '' : ` (only ${point.claims.filter((claim) => only.includes(claim)).join(', ')})`;
  const plans = planGroup(state, { backup: `restore point ${name}${part}`, restores }, birth);
  if (isProblem(plans)) return plans;
  const tasks = plans.map(({ task }) => task as GroupedTask);
  const group = tasks[0]?.group.id ?? '';
  if (groupedTasks(state).some((task) => task.group.id === group)) return [];

  const earlier = tasks.flatMap((task) => get<SwapTask>(state, keyOf(volumeTasks, task)) ?? []);
  if (record.kept.filter(({ unsaved }) => unsaved !== undefined).length >= pointLimits.unsavedRestoresMax)
    return problem(
      409,
      'Conflict',
      `the volumes that ${pointLimits.unsavedRestoresMax} earlier restores replaced are still set aside; ` +
        `dismiss them with \`shoal compose -p ${namespace} dismiss\``,
    );
  const expiring = record.kept.filter(
    ({ group: id, unsaved }) => id !== record.setAside?.group && unsaved === undefined,
  );
  // Refuse a new restore until the leader has pruned the entries of earlier ones. Allow one entry over the limit,
  // because `kept` may also hold the latest failed restore.
  const isUnpruned = expiring.length > pointLimits.keptRestoresMax + 1;
  if (isUnpruned || earlier.some((task) => moveTargetClaim(state, task) !== null))
    return problem(429, 'TooManyRequests', 'an earlier restore is being cleaned up; try again in a moment');
  if (earlier.length > 0) return earlier.map((task) => deleteOp(volumeTasks, task));

  const volumes = tasks.map(({ source, metadata }) => ({ name: source, taskUid: metadata.uid }));
  const kept = [{ group, point: name, atMs: birth().nowWallMs, volumes }, ...record.kept];
  return [
    updateOp(pointRecords, record, { ...record, kept }),
    ...plans.flatMap((plan) => [createOp(volumeTasks, plan.task), ...plan.with]),
  ];
}

export function cancelRestore(state: State, namespace: string, id: string, nowWallMs: number): Op[] {
  const ops = groupedTasks(state)
    .filter(({ group, phase }) => group.id === id && phase !== 'holding')
    .map((task) => updateOp(volumeTasks, task, finished(task, 'it was cancelled', nowWallMs)));
  // The claims keep the data that this restore was going to set aside.
  const isUnreplaced = pointRecordOf(state, namespace)?.setAside?.group === id && !hasSwitched(state, namespace);
  return isUnreplaced ? [...ops, ...dismissSetAside(state, namespace)] : ops;
}

const hasSwitched = (state: State, namespace: string): boolean =>
  [undefined, 'switched'].includes(latestRestore(state, namespace)?.phase);

export function latestRestore(state: State, namespace: string): PointRestore | null {
  const latest = pointRecordOf(state, namespace)?.kept[0];
  if (latest === undefined) return null;
  const tasks = restoreTasksOf(state, latest);
  if (tasks.every(({ phase }) => phase === 'done')) return null;
  const downloads = tasks.flatMap((task) => {
    const target = moveTargetClaim(state, task);
    return (target && unfinishedTask(state, 'restore', target.metadata.uid)) ?? [];
  });
  const [awaited] = downloads.length > 0 ? [] : tasks.flatMap((task) => podToAwait(state, task) ?? []);
  const phase = phaseOf(tasks, downloads.length > 0 || awaited !== undefined);
  return {
    point: latest.point,
    phase,
    ...(phase === 'filling' && awaited !== undefined && { awaitedPod: awaited.metadata.name }),
    message: [...tasks, ...downloads].find(({ message }) => message !== '')?.message ?? '',
    attempts: Math.max(0, ...downloads.map(({ attempts }) => attempts)),
    ...(tasks.some(({ lacksRoom }) => lacksRoom) && { lacksRoom: true }),
  };
}

function phaseOf(tasks: readonly GroupedTask[], isHeldUp: boolean): PointRestore['phase'] {
  if (tasks.some(({ phase }) => phase === 'holding')) return 'switched';
  if (tasks.some(({ phase }) => phase === 'failed')) return 'failed';
  if (tasks.some(({ group }) => group.maySwitch)) return 'switching';
  return isHeldUp ? 'filling' : 'filled';
}
