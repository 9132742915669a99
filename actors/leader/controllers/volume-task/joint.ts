// Takes a joint snapshot through its steps. Each begins once every node has finished the one before:
//
//     precopying → hooking → staging → pausing → fixing → resuming → kept
//
// All writers are paused from the start of `fixing` until its end, so the volumes agree. The nodes end their pauses by
// their own clocks, so only their reports in `resuming` prove that. If anything goes wrong before, the claims are taken
// in turn.

import {
  jointObstacle,
  lockingHooks,
  planHooks,
  planPauses,
  writingNodeOf,
} from '../../../../cluster/backup/joint-snapshots.ts';
import { planQuiescing } from '../../../../cluster/backup/quiescing.ts';
import { volumeTaskLimits } from '../../../../cluster/limits/volume-tasks.ts';
import type { Op } from '../../../../cluster/objects/commands.ts';
import { createOp, updateOp } from '../../../../cluster/objects/objects.ts';
import type { Birth } from '../../../../cluster/objects/objects.ts';
import { finished, isFinished, taskKey, volumeTasks } from '../../../../cluster/objects/records/backups/volume-task.ts';
import type {
  BackupTask,
  Joint,
  PauseTask,
  QuiesceTask,
  Task,
} from '../../../../cluster/objects/records/backups/volume-task.ts';
import { isProblem } from '../../../../cluster/protocol/status.ts';
import { conflictsOf } from '../../../../cluster/state/backups/snapshot-order.ts';
import { podsUsing } from '../../../../cluster/state/backups/volume-tasks.ts';
import { get } from '../../../../cluster/state/query.ts';
import type { State } from '../../../../cluster/state/state.ts';
import { nothing } from '../controller.ts';
import type { ReconcileContext, Reconciliation } from '../controller.ts';

interface Group {
  readonly state: State;
  readonly joint: Joint;
  /** Those that still exist. */
  readonly members: readonly BackupTask[];
  readonly helpers: readonly QuiesceTask[];
  readonly pauses: readonly PauseTask[];
  readonly birth: () => Birth;
  readonly nowWallMs: number;
}

/** The first unfinished member acts for all. */
export function advanceJoint(state: State, task: BackupTask, joint: Joint, context: ReconcileContext): Reconciliation {
  const { newUid, nowWallMs } = context;
  const named = <T extends Task>(names: readonly string[] = []): T[] =>
    names.flatMap((name) => get<T>(state, taskKey(name)) ?? []);
  const members = named<BackupTask>(joint.members);
  if (members.find((each) => !isFinished(each))?.metadata.uid !== task.metadata.uid) return nothing;
  const group: Group = {
    state,
    joint,
    members,
    helpers: members.flatMap(({ quiescing }) => named<QuiesceTask>(quiescing)),
    pauses: named<PauseTask>(joint.pauses),
    birth: () => ({ uid: newUid(), nowWallMs }),
    nowWallMs,
  };
  const cause = failureOf(group) ?? longLockOf(group);
  const ops = cause === null ? nextStep(group) : giveUp(group, cause);
  if (ops.length > 0) return { steps: [{ ops }] };
  if (waitingLock(group) === null) return nothing;
  if (joint.lockDeadlineMs !== undefined) return { steps: [], requeueAfterMs: joint.lockDeadlineMs - nowWallMs };
  const lockDeadlineMs = nowWallMs + Math.max(joint.pauseMsMax, volumeTaskLimits.hookLockMsMax);
  return { steps: [{ ops: enter(group, { lockDeadlineMs }) }] };
}

const lockingPods = ({ helpers }: Group): readonly { uid: string; name: string }[] =>
  lockingHooks(helpers.flatMap(({ hooks }) => hooks)).map(({ pod }) => pod);

/** Why a hook's lock would last much longer than if the claims were taken in turn. */
function longLockOf(group: Group): string | null {
  const { joint, members, nowWallMs } = group;
  const restarted = members.find(({ precopy }) => precopy === 'wanted');
  if (restarted !== undefined && lockingPods(group).length > 0)
    return `the copy of ${restarted.claim.name} had to start again`;
  return nowWallMs >= (joint.lockDeadlineMs ?? Infinity) ? waitingLock(group) : null;
}

/** Describes a hook's lock that waits only for the volumes of other pods. */
function waitingLock(group: Group): string | null {
  const { state, joint, members } = group;
  const unstaged = members.filter(({ reached }) => reached !== 'staged');
  const [late] = unstaged;
  if (joint.step !== 'staging' || late === undefined) return null;
  const theirPods = unstaged.flatMap(({ claim }) => podsUsing(state, claim)).map(({ metadata }) => metadata.uid);
  const pod = lockingPods(group).find(({ uid }) => !theirPods.includes(uid));
  if (pod === undefined) return null;
  return `the copy of ${late.claim.name} was late, while the hooks of pod ${pod.name} may have held a lock`;
}

function failureOf({ state, joint, members, helpers, pauses }: Group): string | null {
  if (members.length < joint.members.length) return 'it was cancelled';
  const failed = members.find(isFinished);
  if (failed !== undefined) return `volume ${failed.claim.name}: ${failed.message}`;
  const cramped = members.find(({ reached }) => reached === 'no-room');
  if (cramped !== undefined) return `node ${cramped.node} has no room for a copy of ${cramped.claim.name}`;
  const broken = [...pauses, ...helpers].find(({ message }) => message !== '');
  if (broken !== undefined) return broken.message;
  if (['precopying', 'hooking', 'staging'].includes(joint.step)) return null;

  const expected = joint.step === 'resuming' ? ['fixed'] : ['staged', 'fixed'];
  const late = members.find(({ reached = '' }) => !expected.includes(reached));
  if (late !== undefined) return `the snapshot of ${late.claim.name} was interrupted`;
  const moved = members.find((member) => {
    const node = writingNodeOf(state, member);
    return node !== null && !pauses.some((each) => each.node === node && each.pause.claims.includes(member.claim.name));
  });
  return moved === undefined ? null : `${moved.claim.name} was mounted on another node meanwhile`;
}

function nextStep(group: Group): readonly Op[] {
  const { joint, members, helpers, pauses } = group;
  switch (joint.step) {
    case 'precopying':
      return arePrecopied(members) ? runHooks(group) : [];
    case 'hooking':
      return helpers.some(({ phase }) => phase === 'running') ? [] : stage(group);
    case 'staging': {
      const isReady =
        members.every(({ reached }) => reached === 'staged') && pauses.every(({ attempts }) => attempts > 0);
      if (!isReady) return [];
      const due = pauses.map((task) => change(task, { ...task, pause: { ...task.pause, isDue: true } }));
      return [...enter(group, { step: 'pausing' }), ...due];
    }
    case 'pausing':
      return pauses.every(({ phase }) => phase === 'holding') ? enter(group, { step: 'fixing' }) : [];
    case 'fixing': {
      if (!members.every(({ reached }) => reached === 'fixed')) return [];
      const released = pauses.map((task) => change(task, { ...task, phase: 'releasing' }));
      return [...enter(group, { step: 'resuming' }), ...released];
    }
    case 'resuming':
      return pauses.every(isFinished) ? keep(group) : [];
    case 'kept':
      return [];
  }
}

const arePrecopied = (members: readonly BackupTask[]): boolean =>
  members.every((task) => isFinished(task) || (task.precopy === 'done' && task.after === undefined));

const change = (task: Task, next: Task): Op => updateOp(volumeTasks, task, next);

const enter = ({ joint, members }: Group, fields: Partial<Joint>): Op[] =>
  members.map((task) => change(task, { ...task, joint: { ...joint, ...fields } }));

function runHooks(group: Group): readonly Op[] {
  const { state, joint, members, birth } = group;
  const plans = planHooks(state, members, birth);
  if (isProblem(plans)) return giveUp(group, plans.problem.message ?? 'a hook is invalid');
  const obstacle = jointObstacle(state, plans);
  if (obstacle !== null) return giveUp(group, obstacle);
  return plans.flatMap(({ task, helpers }) => [
    change(task, { ...task, joint: { ...joint, step: 'hooking' } }),
    ...helpers.map((helper) => createOp(volumeTasks, helper)),
  ]);
}

function stage(group: Group): readonly Op[] {
  const pauses = planPauses(group.state, group.members, group.birth);
  return [
    ...enter(group, { step: 'staging', pauses: pauses.map(({ metadata }) => metadata.name) }),
    ...pauses.map((task) => createOp(volumeTasks, task)),
  ];
}

function keep({ joint, members, pauses }: Group): readonly Op[] {
  const pausedMs = Math.max(0, ...pauses.map((task) => task.pausedMs ?? 0));
  const kept: Joint = { ...joint, step: 'kept', pausedMs };
  return members.map((task) => change(task, { ...task, phase: 'uploading', isCopying: true, joint: kept }));
}

/**
 * A backup's tasks fail, and its client then saves one claim at a time, which needs room for only one copy. A restore
 * point needs all its copies at once anyway. Its tasks keep them, and wait for each other's, so that the gap is short.
 */
function giveUp(group: Group, cause: string): readonly Op[] {
  const { joint, members, nowWallMs } = group;
  const left = members.filter((task) => !isFinished(task));
  const isPoint = left.every(({ point }) => point !== undefined);
  if (!isPoint) return left.map((task) => change(task, finished(task, cause, nowWallMs)));
  if (joint.step === 'precopying' && !arePrecopied(members)) return [];
  return takeInTurn(group, left, cause);
}

function takeInTurn(group: Group, left: readonly BackupTask[], cause: string): readonly Op[] {
  const { state, helpers, pauses, birth, nowWallMs } = group;
  const planned: BackupTask[] = [];
  // Tasks of other points and backups are no concern here: the older ones are out of the way, and the newer ones wait.
  function before(task: BackupTask): string[] {
    const earlier = [
      ...helpers.filter(({ hooks }) => hooks.length > 0),
      ...pauses.filter(({ node }) => node === task.node),
    ];
    return [...earlier.map(({ metadata }) => metadata.name), ...conflictsOf(state, task, planned)];
  }
  return left.flatMap((member) => {
    const { joint: _joint, reached: _reached, quiescing: _quiescing, ...rest } = member;
    const { hasHooks: _hasHooks, hookedVolume: _hookedVolume, ...bare } = rest;
    const inTurn = { sinceMs: member.inTurn?.sinceMs ?? nowWallMs, cause };
    const alone: BackupTask = { ...bare, phase: 'running', inTurn };
    const hook = helpers.find(({ backup, phase }) => backup === member.metadata.name && phase === 'failed');
    if (hook !== undefined) return [change(member, finished(member, hook.message, nowWallMs))];
    const plan = planQuiescing(state, alone, birth, { before });
    if (isProblem(plan))
      return [change(member, finished(alone, plan.problem.message ?? 'a hook is invalid', nowWallMs))];
    planned.push(plan.task);
    return [change(member, plan.task), ...plan.helpers.map((helper) => createOp(volumeTasks, helper))];
  });
}
