// `/shoal/v1/volumes`: lists volumes and their tasks, starts and cancels tasks, and asks for comparisons,
// repairs, salvages and the deletion of leftovers.

import { volumeTaskLimits } from '../../../../../cluster/limits/volume-tasks.ts';
import { at, textAt } from '../../../../../cluster/objects/fields.ts';
import { createOp, deleteOp, keyOf, updateOp } from '../../../../../cluster/objects/objects.ts';
import type { Birth } from '../../../../../cluster/objects/objects.ts';
import {
  isComparing,
  volumeRecords,
  withComparison,
} from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import {
  finished,
  isFinished,
  isSwap,
  taskKey,
  volumeTasks,
} from '../../../../../cluster/objects/records/backups/volume-task.ts';
import type { Task, VolumeTask } from '../../../../../cluster/objects/records/backups/volume-task.ts';
import { failure, isProblem, problem, problemResponse } from '../../../../../cluster/protocol/status.ts';
import type { Problem } from '../../../../../cluster/protocol/status.ts';
import { storageNodes } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { StorageNode } from '../../../../../cluster/objects/records/volumes/replicated-volume.ts';
import { volumesPath } from '../../../../../cluster/state/volumes/volume-listing.ts';
import type { TaskSummary, VolumeList } from '../../../../../cluster/state/volumes/volume-listing.ts';
import { allLeftovers } from '../../../../../cluster/state/volumes/leftovers.ts';
import { storageServersIn } from '../../../../../cluster/state/nodes/servers.ts';
import type { LogMember } from '../../../../../cluster/protocol/log.ts';
import { get, list } from '../../../../../cluster/state/query.ts';
import { recordOf } from '../../../../../cluster/state/volumes/replicated-volumes.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import { volumeSummaries } from '../../../../../cluster/state/volumes/volume-summaries.ts';
import { allTasks, moveTargetClaim } from '../../../../../cluster/state/backups/volume-tasks.ts';
import { workersIn } from '../../../../../cluster/state/nodes/workers.ts';
import { uuid } from '../../../../core/core.ts';
import type { Core } from '../../../../core/core.ts';
import { administrators, isAdministrator, whoMayList } from '../callers.ts';
import { volumesFor } from '../cluster/observers.ts';
import { json } from '../decisions.ts';
import type { Decision } from '../decisions.ts';
import { allowSwitch, openClaims, planGroup } from './group-restores.ts';
import { planRestore } from './restore-requests.ts';
import { deciding, noSuchRoute } from '../route.ts';
import type { Route } from '../route.ts';
import { newRepositoryTask, withQuiescing } from './task-requests.ts';
import type { TaskPlan } from './task-requests.ts';
import { planAcceptance, planDismissal, planLossAcceptance, planPrune, planSalvage } from './salvage-requests.ts';
import { newTask, planJointBackup } from './volume-requests.ts';
import { keptVolumesPath } from '../../../../../cluster/objects/kinds/kept-volumes.ts';
import { deletedSummaries } from '../../../../../cluster/state/volumes/deleted-volumes.ts';
import { keptVolumesIn, planReservation } from './deleted-requests.ts';

export const volumeRoutes: readonly Route[] = [
  {
    method: 'GET',
    path: volumesPath,
    callers: whoMayList('persistentvolumes', 'persistentvolumeclaims'),
    summary: 'Lists the volumes, their tasks, their leftover files and the deleted volumes. A grant gets only its own.',
    handle: deciding((state, { core, hooks, request }) => ({
      response: json(volumesFor(state, request.user, listVolumes(state, hooks.members(), core.ports.clock.wallMs()))),
    })),
  },
  {
    method: 'GET',
    path: `${keptVolumesPath}/{namespace}`,
    callers: whoMayList('persistentvolumeclaims'),
    summary: "Lists the volumes that are kept of a namespace's deleted claims, and says which others would be.",
    handle: deciding((state, { core, params, request }) => ({
      response: json(keptVolumesIn(state, params.namespace, core.ports.clock.wallMs(), isAdministrator(request.user))),
    })),
  },
  {
    method: 'POST',
    path: `${volumesPath}/reserve`,
    callers: administrators,
    summary: 'Lets the claim `name` in `namespace` have the deleted `volume`, by naming it in `volumeName`.',
    handle: deciding((_, { core, body }) => carryOut(core, planReservation, body)),
  },
  {
    method: 'POST',
    path: `${volumesPath}/tasks`,
    callers: administrators,
    summary: 'Starts a task, such as a backup, a move or a restore. `action` says which.',
    handle: deciding((_, { core, body }) => startTask(core, body)),
  },
  {
    method: 'GET',
    path: `${volumesPath}/tasks/{name}`,
    callers: administrators,
    summary: "Returns a task's progress.",
    handle: withTask((_, task) => ({ response: json(summaryOf(task)) })),
  },
  {
    method: 'DELETE',
    path: `${volumesPath}/tasks/{name}`,
    callers: administrators,
    summary: 'Cancels a task, or deletes a finished one.',
    handle: withTask(cancel),
  },
  {
    method: 'POST',
    path: `${volumesPath}/switch`,
    callers: administrators,
    summary: 'Gives the claims of the restore `id` their restored volumes.',
    handle: deciding((state, { body }) => ({ ops: allowSwitch(state, textAt(body, 'id')), response: json({}) })),
  },
  {
    method: 'POST',
    path: `${volumesPath}/open`,
    callers: administrators,
    summary: 'Lets pods use the claims of the restore `id`.',
    handle: deciding((state, { core, body }) => ({
      ops: openClaims(state, textAt(body, 'id'), core.ports.clock.wallMs()),
      response: json({}),
    })),
  },
  {
    method: 'POST',
    path: `${volumesPath}/salvage`,
    callers: administrators,
    summary: 'Continues a volume from the chosen copy, or turns that copy into a new claim.',
    handle: deciding((_, { core, body }) => carryOut(core, planSalvage, body)),
  },
  {
    method: 'POST',
    path: `${volumesPath}/accept`,
    callers: administrators,
    summary:
      'After the recovery `epoch`, continues `volume` from its copy on `node`, if that was last known to be in sync.',
    handle: deciding((_, { core, body }) => carryOut(core, planAcceptance, body)),
  },
  {
    method: 'POST',
    path: `${volumesPath}/prune`,
    callers: administrators,
    summary: 'Erases the deleted volumes and the leftover files in `names`.',
    handle: deciding((_, { core, body }) => carryOut(core, planPrune, body)),
  },
  {
    method: 'POST',
    path: `${volumesPath}/compare`,
    callers: administrators,
    summary: 'Compares the copies of the replicated `volume`.',
    handle: deciding((_, { core, body }) => compare(core, textAt(body, 'volume'))),
  },
  {
    method: 'POST',
    path: `${volumesPath}/repair`,
    callers: administrators,
    summary: 'Repairs the damaged file system of `volume`.',
    handle: deciding((_, { core, body }) => repair(core, textAt(body, 'volume'))),
  },
  {
    method: 'POST',
    path: `${volumesPath}/accept-loss`,
    callers: administrators,
    summary:
      'Replaces with zeros the sectors that no copy of `volume` can read, in those of its `lostBlocks` that `blocks` lists.',
    handle: deciding((_, { core, body }) => carryOut(core, planLossAcceptance, body)),
  },
  {
    method: 'POST',
    path: `${volumesPath}/dismiss`,
    callers: administrators,
    summary: 'Dismisses the `doubt` of `volume`, if it still has this `id`.',
    handle: deciding((_, { core, body }) => carryOut(core, planDismissal, body)),
  },
];

function listVolumes(state: State, members: readonly LogMember[], nowWallMs: number): VolumeList {
  const [voter, otherVoter] = members.filter((member) => member.voter);
  const soleVoter = voter !== undefined && otherVoter === undefined ? voter.name : null;
  // A worker can't recover the cluster, so its copy would not outlast a sole voter.
  const isRecoverable = soleVoter === null || workersIn(state).length === 0;
  const isPair = storageServersIn(state).length === 2 && isRecoverable;
  return {
    volumes: volumeSummaries(state),
    tasks: allTasks(state).map((task) => summaryOf(task)),
    leftovers: allLeftovers(state),
    deleted: deletedSummaries(state, nowWallMs),
    nodes: list<StorageNode>(state, storageNodes).map(({ metadata: { name }, problem, freeBytes }) => ({
      name,
      problem,
      freeBytes,
    })),
    ...(isPair && { pair: { soleVoter } }),
    canSplit: true,
  };
}

function withTask(decide: (core: Core, task: Task) => Decision): Route['handle'] {
  return deciding((state, { core, request, params }) => {
    const task = get<Task>(state, taskKey(params.name));
    return task === null ? { response: noSuchRoute(request) } : decide(core, task);
  });
}

function planTask(core: Core, body: unknown): TaskPlan | readonly TaskPlan[] | Problem {
  const { state } = core;
  const action = textAt(body, 'action');
  const birth = (): Birth => ({ uid: uuid(core.random), nowWallMs: core.ports.clock.wallMs() });
  if (state.objects.count(volumeTasks) >= volumeTaskLimits.tasksMax)
    return problem(409, 'Conflict', 'too many volume tasks are under way; try again later');
  if (action === 'restore-group') return planGroup(state, body, birth);
  if (action === 'backup-group') return planJointBackup(state, body, birth);
  if (action === 'restore') return planRestore(state, body, birth);
  const task = (action === 'check' || action === 'images' ? newRepositoryTask : newTask)(state, body, birth());
  if (isProblem(task)) return task;
  return task.action === 'backup' ? withQuiescing(state, task, birth) : { task, with: [] };
}

function startTask(core: Core, body: unknown): Decision {
  const plan = planTask(core, body);
  if (isProblem(plan)) return { response: problemResponse(plan) };
  const plans = [plan].flat();
  const { task } = plans[0] as TaskPlan;
  const response = json(summaryOf(task));
  const earlier = plans.flatMap((each) => get<VolumeTask>(core.state, keyOf(volumeTasks, each.task)) ?? []);
  const begun = earlier.find((each) => !isFinished(each));
  if (begun !== undefined) {
    if (begun.action === task.action) return { response: json(summaryOf(begun)) };
    return { response: failure(409, 'Conflict', 'this claim is being restored; see `shoal volume`') };
  }
  if (at(body, 'dryRun') === true) return { response };
  if (earlier.length === 0)
    return { ops: plans.flatMap((each) => [createOp(volumeTasks, each.task), ...each.with]), response };
  if (earlier.some((each) => isSwap(each) && moveTargetClaim(core.state, each) !== null)) {
    return {
      response: failure(
        409,
        'Conflict',
        'an earlier move or restore of this claim is being cleaned up; try again in a moment',
      ),
    };
  }
  return { ops: earlier.map((each) => deleteOp(volumeTasks, each)), response, isPreliminary: true };
}

/** The leader removes what a move has made. A restore can't be cancelled: its pods would start on half of their data. */
function cancel(core: Core, task: Task): Decision {
  const response = json(summaryOf(task));
  if (task.action === 'restore')
    return {
      response: failure(
        409,
        'Conflict',
        "a restore can't be cancelled, since its pods would start on part of their data",
      ),
    };
  if (task.action === 'quiesce' && !isFinished(task))
    return { response: failure(409, 'Conflict', 'this task ends with its backup, once the post hooks have run') };
  if (!isSwap(task)) return { ops: [deleteOp(volumeTasks, task)], response };
  if (isFinished(task)) return { response };
  if (task.action === 'replace' && task.group !== undefined && task.phase === 'holding')
    return { ops: openClaims(core.state, task.group.id, core.ports.clock.wallMs()), response };
  return {
    ops: [updateOp(volumeTasks, task, finished(task, 'it was cancelled', core.ports.clock.wallMs()))],
    response,
  };
}

function carryOut(core: Core, planOf: typeof planSalvage, body: unknown): Decision {
  const plan = planOf(core.state, body, () => ({ uid: uuid(core.random), nowWallMs: core.ports.clock.wallMs() }));
  if (isProblem(plan)) return { response: problemResponse(plan) };
  return { ops: at(body, 'dryRun') === true ? [] : plan.ops, response: json(plan.answer) };
}

function compare(core: Core, name: string): Decision {
  const record = recordOf(core.state, name);
  if (record === null) return { response: failure(404, 'NotFound', `there is no replicated volume "${name}"`) };
  const { comparison } = record;
  // A scrub is slow on purpose, so it gives way. So does a comparison that takes its hashes from the tables.
  const givesWay = comparison?.origin === 'scrub' || (comparison?.origin === 'resync' && record.tables !== undefined);
  if (comparison !== null && isComparing(record) && !givesWay) return { response: json({ id: comparison.id }) };
  const id = uuid(core.random);
  return { ops: [updateOp(volumeRecords, record, withComparison(record, id))], response: json({ id }) };
}

function repair(core: Core, name: string): Decision {
  const record = recordOf(core.state, name);
  if (!record?.damage)
    return { response: failure(409, 'Conflict', 'no damage to its file system is known; see `shoal volume`') };
  const id = `before-repair-${uuid(core.random).slice(0, 8)}`;
  return { ops: [updateOp(volumeRecords, record, { ...record, repair: id })], response: json({ id }) };
}

function summaryOf(task: VolumeTask): TaskSummary;
function summaryOf(task: Task): object;
function summaryOf(task: Task): object {
  if (!('repository' in task)) return task;
  const { repository: _, ...summary } = task;
  return summary;
}
