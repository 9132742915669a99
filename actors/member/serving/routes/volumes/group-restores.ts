// Requests that restore the claims of a namespace together. Each can be repeated after a lost answer.

import { volumeTaskLimits } from '../../../../../cluster/limits/volume-tasks.ts';
import type { Op } from '../../../../../cluster/objects/commands.ts';
import { listAt, textAt, withAt } from '../../../../../cluster/objects/fields.ts';
import { updateOp } from '../../../../../cluster/objects/objects.ts';
import type { Birth } from '../../../../../cluster/objects/objects.ts';
import { storage } from '../../../../../cluster/objects/kinds/storage.ts';
import { rfc3339 } from '../../../../../cluster/objects/values/time.ts';
import {
  claimText,
  finished,
  restoredAnnotation,
  volumeTasks,
} from '../../../../../cluster/objects/records/backups/volume-task.ts';
import { badRequest, isProblem, problem } from '../../../../../cluster/protocol/status.ts';
import type { Problem } from '../../../../../cluster/protocol/status.ts';
import type { State } from '../../../../../cluster/state/state.ts';
import { claimOfTask, groupedTasks } from '../../../../../cluster/state/backups/volume-tasks.ts';
import { planRestore } from './restore-requests.ts';
import type { TaskPlan } from './task-requests.ts';

/** If one claim can't be restored, none is. */
export function planGroup(state: State, body: unknown, birth: () => Birth): readonly TaskPlan[] | Problem {
  const backup = textAt(body, 'backup');
  const restores = listAt(body, 'restores');
  const claims = new Set(restores.map((each) => textAt(each, 'claim')));
  const [namespace, other] = new Set([...claims].map((claim) => claim.split('/')[0]));
  if (backup === '' || !namespace || other !== undefined || claims.size < restores.length)
    return badRequest('this needs a "backup", and "restores" of different claims in one namespace');
  if (claims.size > volumeTaskLimits.groupSizeMax)
    return badRequest(`at most ${volumeTaskLimits.groupSizeMax} claims can switch together; restore a copy with --as`);
  const begun = groupedTasks(state).find(({ claim }) => claim.namespace === namespace);
  if (begun?.group.backup === backup) return [{ task: begun, with: [] }];
  if (begun !== undefined)
    return problem(
      409,
      'Conflict',
      `namespace ${namespace} is being restored from ${begun.group.backup}. Name that backup to finish, ` +
        `or run \`shoal volume restore ${claimText(begun.claim)} --cancel\``,
    );
  const group = { id: birth().uid, size: claims.size, backup, maySwitch: false };
  const plans = restores.map((each) => planRestore(state, each, birth, group));
  return plans.find(isProblem) ?? (plans as TaskPlan[]);
}

/** Lets the leader stop the pods and swap the volumes, as soon as all are filled. */
export const allowSwitch = (state: State, id: string): Op[] =>
  groupedTasks(state)
    .filter(({ group }) => group.id === id && !group.maySwitch)
    .map((task) => updateOp(volumeTasks, task, { ...task, group: { ...task.group, maySwitch: true } }));

/** Lets pods use the claims that have switched. */
export const openClaims = (state: State, id: string, nowWallMs: number): Op[] =>
  groupedTasks(state)
    .filter(({ group, phase }) => group.id === id && phase === 'holding')
    .flatMap((task) => {
      const claim = claimOfTask(state, task);
      const annotations = { ...claim?.metadata.annotations, [restoredAnnotation]: rfc3339(nowWallMs) };
      const waking =
        claim === null ? [] : [updateOp(storage.claims, claim, withAt(claim, 'metadata.annotations', annotations))];
      return [updateOp(volumeTasks, task, finished(task, null, nowWallMs)), ...waking];
    });
