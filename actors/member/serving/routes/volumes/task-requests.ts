// What requests for volume tasks share, and the tasks that concern a repository and no claim.

import { objectKey } from '../../../../../cluster/ids.ts';
import type { Op } from '../../../../../cluster/objects/commands.ts';
import { isReadyNode } from '../../../../../cluster/objects/conditions.ts';
import { at, textAt } from '../../../../../cluster/objects/fields.ts';
import { isObject } from '../../../../../cluster/objects/values/json.ts';
import type { Json } from '../../../../../cluster/objects/values/json.ts';
import { createOp, resources } from '../../../../../cluster/objects/objects.ts';
import type { Birth } from '../../../../../cluster/objects/objects.ts';
import {
  count,
  flag,
  having,
  listOf,
  matching,
  oneOf,
  optional,
  orNull,
  text,
  textMap,
} from '../../../../../cluster/objects/values/shape.ts';
import type { Node } from '../../../../../cluster/objects/types.ts';
import {
  isRepositoryVariable,
  newTaskFields,
  volumeTasks,
} from '../../../../../cluster/objects/records/backups/volume-task.ts';
import type {
  BackupTask,
  Repository,
  RepositoryTask,
  Task,
} from '../../../../../cluster/objects/records/backups/volume-task.ts';
import { badRequest, isProblem, problem } from '../../../../../cluster/protocol/status.ts';
import type { Problem } from '../../../../../cluster/protocol/status.ts';
import { get } from '../../../../../cluster/state/query.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import type { RepositoryRequest, RestoreRequest } from '../../../../../cluster/state/volumes/volume-listing.ts';
import { planQuiescing } from '../../../../../cluster/backup/quiescing.ts';
import { tasksBefore } from '../../../../../cluster/state/backups/snapshot-order.ts';

export interface TaskPlan {
  readonly task: Task;
  /** Written in the same command as the task. */
  readonly with: readonly Op[];
}

/** Plans a backup with its quiesce tasks. `planned` holds the other backups created in the same command. */
export function withQuiescing(
  state: State,
  backup: BackupTask,
  birth: () => Birth,
  planned: readonly BackupTask[] = [],
): TaskPlan | Problem {
  const plan = planQuiescing(state, backup, birth, { before: (task) => tasksBefore(state, task, planned) });
  return isProblem(plan) ? plan : { task: plan.task, with: plan.helpers.map((task) => createOp(volumeTasks, task)) };
}

export function newRepositoryTask(state: State, request: unknown, birth: Birth): RepositoryTask | Problem {
  const repository = parseRepository(at(request, 'repository'));
  if (repository === null || !isRepositoryRequest(request))
    return badRequest('this task needs a "node", and a "repository" with a location and a password');
  const { action, node, blobs = [], tags = [], repairs } = request;
  const task = {
    ...newTaskFields(`${action}-${birth.uid}`, birth),
    action,
    node,
    repository,
    blobs,
    tags,
    ...(repairs === true && { repairs }),
  };
  return unreadyNode(state, node) ?? task;
}

export const areTags = optional(listOf(matching(/^[\w=.-]+$/)));

const isRepositoryRequest = (value: unknown): value is RepositoryRequest =>
  having({
    action: oneOf('check', 'images'),
    node: text,
    blobs: optional(listOf(matching(/^[0-9a-f]{64}-\d+$/))),
    tags: areTags,
  })(value);

export const isRestoreRequest = (value: unknown): value is RestoreRequest =>
  having({
    claim: text,
    inPlace: flag,
    snapshot: orNull(
      having({
        id: matching(/^[0-9a-f]{8,64}$/),
        bytes: count,
        diskBytes: optional(count),
        root: having({ uid: count, gid: count, mode: count }),
        layout: optional(having({ inodes: count, journalMiB: optional(count) })),
        copy: optional(having({ node: text, handle: matching(/^point-[0-9a-f-]+$/) })),
      }),
    ),
    template: having({ className: text, size: text, accessModes: listOf(text), labels: textMap, annotations: textMap }),
    volume: optional(having({ reclaimPolicy: oneOf('Retain', 'Delete'), labels: textMap, annotations: textMap })),
  })(value);

export function parseRepository(value: unknown): Repository | null {
  const location = textAt(value, 'location'),
    password = textAt(value, 'password'),
    given = at(value, 'environment') as Json | undefined;
  const variables = Object.entries(isObject(given) ? given : {}).filter(
    (entry): entry is [string, string] => isRepositoryVariable(entry[0]) && typeof entry[1] === 'string',
  );
  if (location === '' || password === '') return null;
  return { location, password, environment: Object.fromEntries(variables), id: textAt(value, 'id') || null };
}

export function unreadyNode(state: State, name: string): Problem | null {
  const node = get<Node>(state, objectKey(resources.nodes, '', name));
  return node !== null && isReadyNode(node)
    ? null
    : problem(409, 'Conflict', `its data is on node ${name}, which is not ready`);
}
