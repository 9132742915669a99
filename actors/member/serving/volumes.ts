// `/shoal/v1/volumes`: lists volumes and their tasks, starts and cancels tasks, and asks for comparisons,
// repairs, salvages and the deletion of leftovers.

import { volumeTaskLimits } from '../../../cluster/limits/volume-tasks.ts';
import { at, textAt } from '../../../cluster/objects/fields.ts';
import { createOp, deleteOp, keyOf, updateOp } from '../../../cluster/objects/objects.ts';
import type { Birth } from '../../../cluster/objects/objects.ts';
import { isComparing, volumeRecords, withComparison } from '../../../cluster/objects/records/replicated-volume.ts';
import { finished, isFinished, isSwap, taskKey, volumeTasks } from '../../../cluster/objects/records/volume-task.ts';
import type { Task, VolumeTask } from '../../../cluster/objects/records/volume-task.ts';
import type { ApiRequest, ApiResponse } from '../../../cluster/protocol/request.ts';
import { failure, isProblem, problem, problemResponse } from '../../../cluster/protocol/status.ts';
import type { Problem } from '../../../cluster/protocol/status.ts';
import { storageNodes } from '../../../cluster/objects/records/replicated-volume.ts';
import type { StorageNode } from '../../../cluster/objects/records/replicated-volume.ts';
import { volumesPath } from '../../../cluster/state/volume-listing.ts';
import type { TaskSummary, VolumeList } from '../../../cluster/state/volume-listing.ts';
import { allLeftovers } from '../../../cluster/state/leftovers.ts';
import { get, list } from '../../../cluster/state/query.ts';
import { recordOf } from '../../../cluster/state/replicated-volumes.ts';
import { volumeSummaries } from '../../../cluster/state/volume-summaries.ts';
import { allTasks, moveTargetClaim } from '../../../cluster/state/volume-tasks.ts';
import { uuid } from '../../core/core.ts';
import type { Core } from '../../core/core.ts';
import { json, serveDecision } from './decisions.ts';
import type { Decision, DecisionHooks } from './decisions.ts';
import { allowSwitch, openClaims, planGroup } from './group-restores.ts';
import { withQuiescing } from './quiesce-requests.ts';
import { planRestore } from './restore-requests.ts';
import { newRepositoryTask } from './task-requests.ts';
import type { TaskPlan } from './task-requests.ts';
import { planPrune, planSalvage } from './salvage-requests.ts';
import { newTask } from './volume-requests.ts';

export function serveVolumes(
  core: Core,
  hooks: DecisionHooks,
  request: ApiRequest,
  body: unknown,
  respond: (response: ApiResponse) => void,
): void {
  serveDecision(hooks, () => decide(core, request, body), respond);
}

function decide(core: Core, { method, path }: ApiRequest, body: unknown): Decision {
  const { state } = core,
    route = `${method} ${path.slice(volumesPath.length)}`;
  if (route === 'GET ') {
    return {
      response: json({
        volumes: volumeSummaries(state),
        tasks: allTasks(state).map((task) => summaryOf(task)),
        leftovers: allLeftovers(state),
        nodes: list<StorageNode>(state, storageNodes).map(({ metadata: { name }, problem }) => ({ name, problem })),
      } satisfies VolumeList),
    };
  }
  if (route === 'POST /tasks') return startTask(core, body);
  if (route === 'POST /switch') return { ops: allowSwitch(state, textAt(body, 'id')), response: json({}) };
  if (route === 'POST /open')
    return { ops: openClaims(state, textAt(body, 'id'), core.ports.clock.wallMs()), response: json({}) };
  if (route === 'POST /salvage') return carryOut(core, planSalvage, body);
  if (route === 'POST /prune') return carryOut(core, planPrune, body);
  if (route === 'POST /compare') return compare(core, textAt(body, 'volume'));
  if (route === 'POST /repair') return repair(core, textAt(body, 'volume'));
  const name = /^(?:GET|DELETE) \/tasks\/([\w-]+)$/.exec(route)?.[1];
  const task = name === undefined ? null : get<Task>(state, taskKey(name));
  if (task === null) return { response: failure(404, 'NotFound', `no such path: ${method} ${path}`) };
  return method === 'GET' ? { response: json(summaryOf(task)) } : cancel(core, task);
}

function planTask(core: Core, body: unknown): TaskPlan | readonly TaskPlan[] | Problem {
  const { state } = core;
  const action = textAt(body, 'action');
  const birth = (): Birth => ({ uid: uuid(core.random), nowWallMs: core.ports.clock.wallMs() });
  if (state.objects.count(volumeTasks) >= volumeTaskLimits.tasksMax)
    return problem(409, 'Conflict', 'too many volume tasks are under way; try again later');
  if (action === 'restore-group') return planGroup(state, body, birth);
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
  // A scrub is slow on purpose, so it gives way.
  if (comparison !== null && isComparing(record) && comparison.origin !== 'scrub')
    return { response: json({ id: comparison.id }) };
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
