// Plans a joint snapshot, which takes several claims of a namespace at one instant. The leader takes it through its
// steps (actors/leader/controllers/volume-task/joint.ts).

import { freezes } from '../api/backup-hooks.ts';
import type { Birth } from '../objects/objects.ts';
import { isFinished, newTaskFields } from '../objects/records/backups/volume-task.ts';
import type { BackupTask, PauseTask, QuiesceTask } from '../objects/records/backups/volume-task.ts';
import { isProblem } from '../protocol/status.ts';
import type { Problem } from '../protocol/status.ts';
import { tasksBefore } from '../state/backups/snapshot-order.ts';
import { claimOfTask } from '../state/backups/volume-tasks.ts';
import type { State } from '../state/state.ts';
import { recordOf } from '../state/volumes/replicated-volumes.ts';
import type { VolumeRecord } from '../objects/records/volumes/replicated-volume.ts';
import { planQuiescing } from './quiescing.ts';
import type { Quiescing } from './quiescing.ts';

/** A claim that has never been used needs no snapshot, and one that is read file by file has no instant. */
export const canJoin = (task: BackupTask): boolean => !isFinished(task) && task.pauseMsMax > 0;

export const mayTakeJointly = (tasks: readonly BackupTask[]): boolean => tasks.filter(canJoin).length > 1;

/**
 * Makes the new backups that can join into the members of a joint snapshot. Their hooks are only checked: the leader
 * plans them after the precopies, for the pods that run then. They also wait for the entries of `earlier`.
 */
export function joined(
  state: State,
  tasks: readonly BackupTask[],
  pauseMsMax: number,
  birth: () => Birth,
  earlier: readonly string[] = [],
): BackupTask[] | Problem {
  const members = tasks.filter(canJoin);
  const plans = planHooks(state, members, birth);
  if (isProblem(plans)) return plans;
  const joint = { members: members.map(({ metadata }) => metadata.name), pauseMsMax, step: 'precopying' } as const;
  return members.map((task) => {
    const member: BackupTask = { ...task, phase: 'preparing', precopy: task.precopy ?? 'wanted', joint };
    const after = [...earlier, ...tasksBefore(state, member, [])];
    return after.length > 0 ? { ...member, after } : member;
  });
}

/** Each pod's hooks run once, with the first of its claims. */
export function planHooks(state: State, members: readonly BackupTask[], birth: () => Birth): Quiescing[] | Problem {
  const plans: Quiescing[] = [];
  for (const member of members) {
    const hookedPods = plans.flatMap(({ helpers }) => helpers.flatMap(({ hooks }) => hooks.map(({ pod }) => pod.uid)));
    const plan = planQuiescing(state, member, birth, { hookedPods, before: () => [] });
    if (isProblem(plan)) return plan;
    plans.push(plan);
  }
  return plans;
}

/** Why these claims can't share a pause. Null if they can. */
export function jointObstacle(state: State, plans: readonly Quiescing[]): string | null {
  const old = plans.find(({ task }) => {
    const attachment = recordOfTask(state, task)?.attachment;
    return attachment && attachment.hasLastingSnapshots !== true;
  });
  if (old !== undefined) return `the pods of ${old.task.claim.name} have not restarted since the upgrade`;
  const hooks = plans.flatMap(({ helpers }) => helpers.flatMap((helper) => helper.hooks));
  // A process that waits for a frozen file system doesn't stop.
  const freezing = hooks.find(freezes);
  if (freezing !== undefined) return `a hook of pod ${freezing.pod.name} freezes a file system`;
  return hookConflict(plans.map(({ helpers }) => helpers));
}

/** A pod with both hooks may hold a lock between them. Returns the pre hooks of such pods. */
export const lockingHooks = (hooks: QuiesceTask['hooks']): QuiesceTask['hooks'] =>
  hooks.filter(
    ({ when, pod }) => when === 'pre' && hooks.some((each) => each.when === 'post' && each.pod.uid === pod.uid),
  );

/** Any pre hook may be a long dump. Pods that share a claim have to wait for each other in any case. */
function hookConflict(helpersByClaim: readonly (readonly QuiesceTask[])[]): string | null {
  const hooksByClaim = helpersByClaim.map((helpers) => helpers.flatMap(({ hooks }) => hooks));
  for (const own of hooksByClaim) {
    const [lock] = lockingHooks(own);
    const dump = hooksByClaim.flatMap((other) => (other === own ? [] : other)).find(({ when }) => when === 'pre');
    if (lock !== undefined && dump !== undefined)
      return `the hooks of pod ${lock.pod.name} may hold a lock, which would wait for the hook of pod ${dump.pod.name}`;
  }
  return null;
}

/** One task for each node on which a claim can be written to. */
export function planPauses(state: State, members: readonly BackupTask[], birth: () => Birth): PauseTask[] {
  const nodes = new Set(members.flatMap((member) => writingNodeOf(state, member) ?? []));
  return [...nodes].flatMap((node): PauseTask[] => {
    const own = members.filter((member) => writingNodeOf(state, member) === node);
    const [first] = own;
    if (first?.joint === undefined) return [];
    const born = birth();
    const pause = {
      claims: own.map(({ claim }) => claim.name),
      volumes: own.flatMap((member) => recordOfTask(state, member)?.metadata.name ?? []),
      msMax: first.joint.pauseMsMax,
      isDue: false,
    };
    return [
      {
        ...newTaskFields(`pause-${born.uid}`, born),
        action: 'quiesce',
        node,
        backup: first.metadata.name,
        namespace: first.claim.namespace,
        hooks: [],
        volume: null,
        freezable: [],
        warnings: [],
        pause,
      },
    ];
  });
}

/** The node that writes to a task's volume. Null for a replicated volume that isn't mounted. */
export function writingNodeOf(state: State, task: BackupTask): string | null {
  const record = recordOfTask(state, task);
  return record === null ? task.node : (record.attachment?.node ?? null);
}

const recordOfTask = (state: State, task: BackupTask): VolumeRecord | null =>
  recordOf(state, claimOfTask(state, task)?.spec.volumeName ?? '');
