// `/shoal/v1/volumes`: lists volumes and their tasks, starts and cancels tasks, and asks for comparisons.

import { at, textAt } from '../../../cluster/objects/fields.ts';
import type { Op } from '../../../cluster/objects/commands.ts';
import { createOp, deleteOp, keyOf, updateOp } from '../../../cluster/objects/objects.ts';
import { volumeRecords, withComparison } from '../../../cluster/objects/replicated-volume.ts';
import { finished, isFinished, taskKey, volumeTasks } from '../../../cluster/objects/volume-task.ts';
import type { VolumeTask } from '../../../cluster/objects/volume-task.ts';
import type { ApiRequest, ApiResponse } from '../../../cluster/protocol/request.ts';
import { failure, isProblem, problemResponse } from '../../../cluster/protocol/status.ts';
import { volumesPath } from '../../../cluster/state/volume-listing.ts';
import type { TaskSummary, VolumeList } from '../../../cluster/state/volume-listing.ts';
import { get } from '../../../cluster/state/query.ts';
import { recordOf } from '../../../cluster/state/replicated-volumes.ts';
import { volumeSummaries } from '../../../cluster/state/volume-summaries.ts';
import { allTasks, moveTargetClaim } from '../../../cluster/state/volume-tasks.ts';
import { uuid } from '../../core/core.ts';
import type { Core } from '../../core/core.ts';
import type { SubmitOutcome } from '../../core/services.ts';
import { newTask } from './volume-requests.ts';

interface Hooks {
  submit(ops: readonly Op[], done: (outcome: SubmitOutcome) => void): void;
  fresh(done: (fresh: boolean) => void): void;
}

interface Decision {
  readonly ops?: readonly Op[];
  /** The answer once the operations have committed. */
  readonly response: ApiResponse;
  /** The operations only make way, and the request is decided again. */
  readonly isPreliminary?: boolean;
}

/** Nodes write to a volume's record all the time, so a request is decided again after this many conflicts at most. */
const conflictsMax = 10;

export function serveVolumes(
  core: Core,
  hooks: Hooks,
  request: ApiRequest,
  body: unknown,
  respond: (response: ApiResponse) => void,
): void {
  function attempt(conflicts: number): void {
    const { ops = [], response, isPreliminary = false } = decide(core, request, body);
    if (ops.length === 0) return respond(response);
    hooks.submit(ops, (outcome) => {
      if (outcome.ok) return isPreliminary ? attempt(conflicts + 1) : respond(response);
      const isRace = ['Conflict', 'AlreadyExists', 'NotFound'].includes(outcome.refusal.reason);
      if (isRace && conflicts < conflictsMax) attempt(conflicts + 1);
      else respond(failure(503, 'ServiceUnavailable', outcome.refusal.message));
    });
  }
  hooks.fresh((fresh) => {
    if (fresh) attempt(0);
    else respond(failure(503, 'ServiceUnavailable', 'this peer has no quorum; see `shoal status`'));
  });
}

function decide(core: Core, { method, path }: ApiRequest, body: unknown): Decision {
  const { state } = core,
    route = `${method} ${path.slice(volumesPath.length)}`;
  if (route === 'GET ') {
    return {
      response: json({ volumes: volumeSummaries(state), tasks: allTasks(state).map(summaryOf) } satisfies VolumeList),
    };
  }
  if (route === 'POST /tasks') return startTask(core, body);
  if (route === 'POST /compare') return compare(core, textAt(body, 'volume'));
  const name = /^(?:GET|DELETE) \/tasks\/([\w-]+)$/.exec(route)?.[1];
  const task = name === undefined ? null : get<VolumeTask>(state, taskKey(name));
  if (task === null) return { response: failure(404, 'NotFound', `no such path: ${method} ${path}`) };
  return method === 'GET' ? { response: json(summaryOf(task)) } : cancel(core, task);
}

function startTask(core: Core, body: unknown): Decision {
  const task = newTask(core.state, body, { uid: uuid(core.random), nowWallMs: core.ports.clock.wallMs() });
  if (isProblem(task)) return { response: problemResponse(task) };
  const earlier = get<VolumeTask>(core.state, keyOf(volumeTasks, task));
  if (earlier !== null && !isFinished(earlier)) return { response: json(summaryOf(earlier)) };
  if (at(body, 'dryRun') === true) return { response: json(summaryOf(task)) };
  if (earlier === null) return { ops: [createOp(volumeTasks, task)], response: json(summaryOf(task)) };
  if (earlier.action === 'move' && moveTargetClaim(core.state, earlier) !== null) {
    return {
      response: failure(409, 'Conflict', 'an earlier move of this claim is being cleaned up; try again in a moment'),
    };
  }
  return { ops: [deleteOp(volumeTasks, earlier)], response: json(summaryOf(task)), isPreliminary: true };
}

/** The leader removes what a move has made. A restore can't be cancelled: its pods would start on half of their data. */
function cancel(core: Core, task: VolumeTask): Decision {
  const response = json(summaryOf(task));
  if (task.action === 'backup') return { ops: [deleteOp(volumeTasks, task)], response };
  if (task.action === 'restore')
    return { response: failure(409, 'Conflict', 'to give up a restore, delete its claim') };
  if (isFinished(task)) return { response };
  return {
    ops: [updateOp(volumeTasks, task, finished(task, 'it was cancelled', core.ports.clock.wallMs()))],
    response,
  };
}

function compare(core: Core, name: string): Decision {
  const record = recordOf(core.state, name);
  if (record === null) return { response: failure(404, 'NotFound', `there is no replicated volume "${name}"`) };
  const { comparison } = record;
  if (comparison?.state === 'requested' || comparison?.state === 'running')
    return { response: json({ id: comparison.id }) };
  const id = uuid(core.random);
  return { ops: [updateOp(volumeRecords, record, withComparison(record, id))], response: json({ id }) };
}

function summaryOf(task: VolumeTask): TaskSummary {
  if (task.action === 'move') return task;
  const { repository: _, ...summary } = task;
  return summary;
}

const json = (value: unknown): ApiResponse => ({
  status: 200,
  headers: { 'content-type': 'application/json' },
  body: `${JSON.stringify(value)}\n`,
});
