// The steps of a volume task. Each makes one call and answers with one event; machine.ts puts them in order.

import { volumeTaskLimits } from '../../../cluster/limits/volume-tasks.ts';
import type { Op } from '../../../cluster/objects/commands.ts';
import { updateOp } from '../../../cluster/objects/objects.ts';
import { localVolumeOf, storage } from '../../../cluster/objects/kinds/storage.ts';
import { rfc3339 } from '../../../cluster/objects/values/time.ts';
import {
  announcesEachPrecopy,
  claimText,
  copyHandleOf,
  finished,
  isOfClaim,
  isPastInstant,
  restoredAnnotation,
  volumeTasks,
  withoutProgress,
} from '../../../cluster/objects/records/backups/volume-task.ts';
import type {
  BackupTask,
  JointProgress,
  Saved,
  Task,
  TaskPhase,
  MoveTask,
  RestoreTask,
} from '../../../cluster/objects/records/backups/volume-task.ts';
import type { ContainerFact } from '../../../cluster/ports.ts';
import type { TaskCall } from '../../../cluster/ports/volume-tasks.ts';
import { boundVolumeOf, claimOfTask } from '../../../cluster/state/backups/volume-tasks.ts';
import { recordOf } from '../../../cluster/state/volumes/replicated-volumes.ts';
import type { PeerServices } from '../../core/services.ts';
import type { Job } from './jobs.ts';
import { podsOf, runningIds } from './writers.ts';
import type { Claims, Writers } from './writers.ts';

export interface Attempt {
  readonly services: PeerServices;
  readonly task: Task;
  readonly job: Job;
  readonly session: number;
  readonly writers: Writers;
  /** Where the replicated volume that is being filled is mounted. */
  readonly mountPath: string | null;
}

interface Shortages {
  readonly lacksRoom?: boolean | undefined;
  readonly lacksRestic?: boolean | undefined;
}

export type StepEvent =
  | { readonly type: 'written' }
  | { readonly type: 'refused' }
  | { readonly type: 'listed'; readonly containers: readonly ContainerFact[] }
  | { readonly type: 'mounted'; readonly path: string }
  | {
      readonly type: 'succeeded';
      readonly saved?: Saved | undefined;
      readonly isLive?: boolean | undefined;
      readonly isCopying?: boolean | undefined;
      readonly lacksRoom?: boolean | undefined;
      readonly pausedMs?: number | undefined;
    }
  | ({ readonly type: 'failed'; readonly problem: string } & Shortages)
  /** Nothing is wrong, but the attempt has to start again. */
  | { readonly type: 'interrupted' };

type Answer = (event: StepEvent) => void;
export type Step = (attempt: Attempt, answer: Answer) => void;
/** A write to the task as it is now. */
export type Change = (task: Task, services: PeerServices) => readonly Op[];

export function write(services: PeerServices, task: Task | null, change: Change | null, answer: Answer): void {
  if (task === null || change === null) return answer({ type: 'interrupted' });
  services.submit(change(task, services), null, ({ ok }) => answer({ type: ok ? 'written' : 'refused' }));
}

export const claim: Step = ({ services, task }, answer) => write(services, task, claimed, answer);

/** Lists the containers of the claim's pods that have been started, whether or not they still run. */
export const listContainers = ({ services, task }: Pick<Attempt, 'services' | 'task'>, answer: Answer): void =>
  services.runtime({ call: 'list' }, (result) => {
    if (!result.ok) return answer({ type: 'failed', problem: result.failure.message });
    const pods = podsOf(services, claimsOf(task));
    const uids = new Set([
      ...pods.map(({ metadata }) => metadata.uid),
      ...(task.action === 'move' ? task.stopping : []),
    ]);
    const containers = result.list?.containers.filter(({ pod, state }) => uids.has(pod.uid) && state !== 'created');
    answer({ type: 'listed', containers: containers ?? [] });
  });

export function claimsOf(task: Task): Claims {
  if (isOfClaim(task)) return { namespace: task.claim.namespace, names: [task.claim.name] };
  if (task.action !== 'quiesce') return { namespace: '', names: [] };
  return { namespace: task.namespace, names: task.pause?.claims ?? [] };
}

export const requireUnused: Step = (attempt, answer) =>
  listContainers(attempt, (event) => {
    if (event.type !== 'listed') return answer(event);
    const user = event.containers.find(({ state }) => state === 'running');
    if (user === undefined) answer({ type: 'succeeded' });
    else answer({ type: 'failed', problem: `pod ${user.pod.name} still runs with the claim; try again` });
  });

export const findMount: Step = ({ services: { host }, job }, answer) =>
  host?.ports.replicatedStorage?.call(
    host.expect('replicatedStorage', volumeTaskLimits.restoreRetryMs, (reply) => {
      const front = reply !== null && 'status' in reply ? reply.status?.front : null;
      if (front?.attachment !== job.mountEpoch || front.path === null || front.failure !== null)
        return answer({ type: 'interrupted' });
      answer({ type: 'mounted', path: front.path });
    }),
    { call: 'status', volume: job.handle },
  );

export const precopy: Step = (attempt, answer) => {
  const { task, job } = attempt;
  if (task.action === 'move') fillTarget(attempt, task, 'precopy', answer);
  else if (task.action !== 'backup') answer({ type: 'interrupted' });
  else if (job.kind === 'replicated') stage(attempt, answer);
  else call(attempt, { call: 'precopy', handle: job.handle, repository: task.repository }, answer);
};

/** A worker learns the repository only once the task is its own. */
function lacksRepository(task: BackupTask | RestoreTask): boolean {
  const needsNone = task.action === 'backup' ? task.keepsCopy === true : task.snapshot?.copy !== undefined;
  return task.repository === null && !needsNone;
}

export const stage: Step = (attempt, answer) => {
  const { task } = attempt;
  const { kind, handle } = attempt.job;
  if (task.action !== 'backup' || lacksRepository(task) || kind === 'none') return answer({ type: 'interrupted' });
  call(attempt, { call: 'stage', repository: task.repository, source: { kind, handle } }, answer);
};

function fillTarget(attempt: Attempt, task: MoveTask, name: 'precopy' | 'copy', answer: Answer): void {
  const { services, mountPath } = attempt;
  const source = boundVolumeOf(services.state(), claimOfTask(services.state(), task));
  const handle = source && localVolumeOf(source)?.handle;
  if (!handle || mountPath === null) return answer({ type: 'failed', problem: 'the claim has lost its local volume' });
  call(attempt, { call: name, handle, path: mountPath }, answer);
}

export const capture: Step = (attempt, answer) => {
  const { task, writers } = attempt;
  const { kind, handle } = attempt.job;
  if (task.action !== 'backup' || lacksRepository(task)) return answer({ type: 'interrupted' });
  const { repository, pauseMsMax, foreign } = task;
  const source =
    kind === 'local'
      ? { kind, handle, containers: runningIds(writers), pauseMsMax, ...(foreign && { foreign }) }
      : ({ kind: 'replicated', handle, ...(mayLast(attempt) && { isLasting: true }) } as const);
  const tags = [claimText(task.claim), ...(task.tags ?? [])];
  call(attempt, { call: 'capture', repository, source, tags, ...(task.joint && { isStaged: true }) }, answer);
};

function mayLast({ services, job }: Attempt): boolean {
  const attachment = recordOf(services.state(), job.handle)?.attachment;
  return !attachment || attachment.hasLastingSnapshots === true;
}

export const finishSnapshot: Step = (attempt, answer) => call(attempt, { call: 'finish-snapshot' }, answer);

/** The step that takes long: it moves the task's data. */
export const transfer: Step = (attempt, answer) => {
  const { task } = attempt;
  if (task.action === 'move') return fillTarget(attempt, task, 'copy', answer);
  if (task.action === 'restore') return download(attempt, task, answer);
  if (task.action === 'backup') return upload(attempt, task, answer);
  if (task.action === 'replace' || task.action === 'quiesce' || task.repository === null)
    return answer({ type: 'interrupted' });
  const { action, repository, blobs, tags, repairs } = task;
  call(attempt, { call: action, repository, blobs, tags, ...(repairs && { repairs }) }, answer);
};

function upload(attempt: Attempt, task: BackupTask, answer: Answer): void {
  if (lacksRepository(task)) return answer({ type: 'interrupted' });
  const keeping = task.keepsCopy && { keepAs: copyHandleOf(task) };
  call(attempt, { call: 'upload', claim: claimText(task.claim), tags: task.tags ?? [], ...keeping }, answer);
}

function download(attempt: Attempt, task: RestoreTask, answer: Answer): void {
  const { job, mountPath } = attempt;
  const { repository, snapshot } = task;
  if (snapshot === null) return answer({ type: 'succeeded' });
  if (lacksRepository(task)) return answer({ type: 'interrupted' });
  const target = mountPath === null ? { handle: job.handle } : { path: mountPath };
  const history = task.lacksRoom === true && { lackedRoom: true };
  call(attempt, { call: 'restore', repository, snapshot, target, ...history }, answer);
}

export function call(
  { services: { host }, session }: Pick<Attempt, 'services' | 'session'>,
  request: TaskCall,
  answer: Answer,
): void {
  host?.ports.volumeTasks?.call(
    host.expect('volumeTasks', volumeTaskLimits.stepTimeoutMs, (reply) => {
      if (reply?.ok === true) answer({ ...reply, type: 'succeeded' });
      else if (reply?.isInterrupted === true) answer({ type: 'interrupted' });
      else
        answer({
          type: 'failed',
          problem: reply?.message ?? 'it took too long',
          lacksRoom: reply?.lacksRoom,
          lacksRestic: reply?.lacksRestic,
        });
    }),
    request,
    session,
  );
}

/** Each of these writes ends a step, and so drops its progress. */
const update = (task: Task, next: Task): Op[] => [updateOp(volumeTasks, task, withoutProgress(next))];

/**
 * Claims the task for this node, and normally resets `uploading` to `running`. A backup with hooks keeps its phase, so
 * that a retry can't take a snapshot after the post hooks have run. So does one that is past its instant. What an earlier
 * attempt had reached in a joint snapshot went with its session.
 */
const claimed: Change = (task, { self }) => {
  const isFinal = task.action === 'backup' && (task.hasHooks === true || isPastInstant(task));
  const phase = task.phase === 'uploading' && !isFinal ? 'running' : task.phase;
  const { reached: _, ...fresh } = task as BackupTask;
  return update(task, {
    ...fresh,
    ...(repeatsPrecopy(task) && { precopy: 'wanted' }),
    phase,
    node: self.name,
    attempts: task.attempts + 1,
  });
};

const repeatsPrecopy = (task: Task): boolean => announcesEachPrecopy(task) && task.precopy === 'done';

/** The leader may have given up the joint snapshot meanwhile. */
const withReached = (task: Task, reached: JointProgress): Task =>
  task.action === 'backup' && task.joint !== undefined ? { ...task, reached } : task;

export const precopied =
  (lacksRoom: boolean): Change =>
  (task) =>
    update(task, { ...(lacksRoom ? withReached(task, 'no-room') : task), precopy: 'done' });

export const reached =
  (progress: JointProgress): Change =>
  (task) =>
    update(task, withReached(task, progress));

export const advanced =
  (phase: TaskPhase): Change =>
  (task) =>
    update(task, { ...task, phase });

export const captured =
  (isLive: boolean, isCopying = false): Change =>
  (task) => {
    // An earlier attempt may have taken another kind of snapshot.
    const { isLive: _wasLive, isCopying: _wasCopying, ...rest } = task as BackupTask;
    return update(task, { ...rest, phase: 'uploading', ...(isLive && { isLive }), ...(isCopying && { isCopying }) });
  };

export const saved =
  (result: Saved | undefined): Change =>
  (task, { wallMs }) =>
    update(task, finished({ ...task, ...(result && { saved: result }) }, null, wallMs()));

/** A restore never gives up, because its pods can't start without it. */
export const failed =
  (problem: string, { lacksRoom, lacksRestic }: Shortages = {}): Change =>
  (task, { self, wallMs }) => {
    const message = `on node ${self.name}: ${problem}`;
    if (task.action !== 'restore')
      return update(task, { ...finished(task, message, wallMs()), ...(lacksRestic && { lacksRestic }) });
    return update(task, { ...task, message, ...(lacksRoom && { lacksRoom }) });
  };

export const restored: Change = (task, services) => {
  const done = saved(undefined)(task, services);
  const held = isOfClaim(task) ? claimOfTask(services.state(), task) : null;
  if (held === null) return done;
  const annotations = { ...held.metadata.annotations, [restoredAnnotation]: rfc3339(services.wallMs()) };
  return [...done, updateOp(storage.claims, held, { ...held, metadata: { ...held.metadata, annotations } })];
};
