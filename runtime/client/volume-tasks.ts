// Follows work on volumes from a client. A change of leader doesn't interrupt the work, so it must not end the wait.

import { volumeTaskLimits } from '../../cluster/limits/volume-tasks.ts';
import { claimText, hasLastingSnapshot, isFinished } from '../../cluster/objects/records/backups/volume-task.ts';
import type { QuiesceTask } from '../../cluster/objects/records/backups/volume-task.ts';
import { volumesPath } from '../../cluster/state/volumes/volume-listing.ts';
import type {
  BackupRequest,
  JointRequest,
  RepositoryTaskSummary,
  TaskRequest,
  TaskSummary,
  VolumeList,
} from '../../cluster/state/volumes/volume-listing.ts';
import { nullIfMissing } from '../../sdk/client.ts';
import { computer } from './computer.ts';
import { patient } from './requests.ts';
import type { RawClient } from './requests.ts';
import { until } from './waiting.ts';
import type { Transfer } from '../../cluster/objects/records/backups/task-progress.ts';
import { transfersOf } from '../../cluster/state/backups/volume-tasks.ts';

export const taskPath = ({ metadata }: Pick<TaskSummary, 'metadata'>): string =>
  `${volumesPath}/tasks/${metadata.name}`;

export async function listVolumes(client: RawClient): Promise<VolumeList> {
  return client.json<VolumeList>('GET', volumesPath);
}

/** Polls until `pick` returns something. */
export const watchVolumes = <T>(client: RawClient, pick: (found: VolumeList) => T | undefined): Promise<T> =>
  until<T>({ pollMs: volumeTaskLimits.pollMs }, async () => pick(await listVolumes(patient(client))));

type Named = Pick<TaskSummary, 'metadata'>;

export interface TaskWatch {
  /** The tasks that are under way, for a caller that may have to cancel them. */
  running?(tasks: readonly Named[]): void;
  /** Called at each poll. */
  progressed?(transfers: readonly Transfer[]): void;
  /** Cancels the task. */
  readonly signal?: AbortSignal;
}

type SummaryOf<Request> = Request extends { action: 'backup' }
  ? TaskSummary & { action: 'backup' }
  : RepositoryTaskSummary;

/** Starts a task, follows it to its end, and removes it. */
export async function runTask<Request extends TaskRequest>(
  client: RawClient,
  request: Request,
  watch: TaskWatch = {},
): Promise<SummaryOf<Request>> {
  watch.signal?.throwIfAborted();
  const task = await client.json<SummaryOf<Request>>('POST', `${volumesPath}/tasks`, request);
  return whileRunning([task], watch, () => followAndRemove(client, task, watch));
}

async function whileRunning<T>(tasks: readonly Named[], { running }: TaskWatch, work: () => Promise<T>): Promise<T> {
  running?.(tasks);
  try {
    return await work();
  } finally {
    running?.([]);
  }
}

async function followAndRemove<Task extends TaskSummary | RepositoryTaskSummary>(
  client: RawClient,
  task: Task,
  { progressed, signal }: TaskWatch,
  seen: (task: Task) => void = () => {},
): Promise<Task> {
  try {
    return await followTask(client, task, (current) => {
      seen(current);
      signal?.throwIfAborted();
      if ('claim' in current) progressed?.(transfersOf([current]));
    });
  } finally {
    // The leader removes it later if this fails.
    await client.send('DELETE', taskPath(task)).catch(() => null);
  }
}

type BackupSummary = TaskSummary & { action: 'backup' };

export interface BackupEnd {
  readonly task: BackupSummary;
  /** The snapshot is usable, but a post hook or the sync has failed. */
  readonly flaws: readonly string[];
  readonly warnings: readonly string[];
  readonly instant: Instant;
}

/** The snapshot is of a time in this range, by this computer's monotonic clock. */
export interface Instant {
  readonly fromMs: number;
  readonly toMs: number;
  /** Names the joint snapshot that it is part of. */
  readonly joint?: string | undefined;
}

/** Like `runTask`, but also waits for the post hooks, after a failure too, so that the next claim's hooks follow them. */
export async function runBackup(client: RawClient, request: BackupRequest, watch: TaskWatch): Promise<BackupEnd> {
  watch.signal?.throwIfAborted();
  const startMs = computer().nowMs();
  const task = await client.json<BackupSummary>('POST', `${volumesPath}/tasks`, request);
  return whileRunning([task], watch, () => followBackup(client, task, startMs, watch));
}

/**
 * Backs up claims of one namespace at one instant. Resolves with the results by claim, for those that could join, once
 * all have ended.
 */
export async function runJointBackup(
  client: RawClient,
  backups: readonly BackupRequest[],
  watch: TaskWatch,
): Promise<Map<string, BackupEnd | Error>> {
  watch.signal?.throwIfAborted();
  const startMs = computer().nowMs();
  const request: JointRequest = { action: 'backup-group', backups };
  const { joint } = await client.json<BackupSummary>('POST', `${volumesPath}/tasks`, request);
  const tasks = await Promise.all(
    (joint?.members ?? []).map((name) => patient(client).json<BackupSummary>('GET', `${volumesPath}/tasks/${name}`)),
  );
  const transfers = new Map<string, readonly Transfer[]>();
  async function follow(task: BackupSummary): Promise<[string, BackupEnd | Error]> {
    const claim = claimText(task.claim);
    function progressed(own: readonly Transfer[]): void {
      transfers.set(claim, own);
      watch.progressed?.([...transfers.values()].flat());
    }
    return [claim, await followBackup(client, task, startMs, { ...watch, progressed }).catch((error: Error) => error)];
  }
  return new Map(await whileRunning(tasks, watch, () => Promise.all(tasks.map(follow))));
}

async function followBackup(
  client: RawClient,
  begun: BackupSummary,
  startMs: number,
  watch: TaskWatch,
): Promise<BackupEnd> {
  let names = begun.quiescing ?? [];
  let fromMs = startMs;
  let toMs: number | null = null;
  function seen(task: BackupSummary): void {
    names = task.quiescing ?? names;
    if (isBeforeInstant(task)) fromMs = computer().nowMs();
    // A snapshot that is lost is taken again, and files that are read while they change have no instant.
    if (hasLastingSnapshot(task) || isFinished(task)) toMs ??= computer().nowMs();
    else toMs = null;
  }
  const [result] = await Promise.allSettled([followAndRemove(client, begun, watch, seen)]);
  const helpers: QuiesceTask[] = [];
  for (const name of names) {
    const path = `${volumesPath}/tasks/${name}`;
    const helper = await watchTask<QuiesceTask, QuiesceTask | null>(client, path, (task) => {
      watch.signal?.throwIfAborted();
      // Also stop waiting if the task has a `message`, which an unfinished task has while its node is unreachable.
      return task === null || isFinished(task) || task.message !== '' ? task : undefined;
    });
    if (helper !== null) helpers.push(helper);
    await client.send('DELETE', path).catch(() => null);
  }
  const failed = helpers.find(({ phase }) => phase === 'failed');
  if (failed !== undefined) throw new Error(failed.message);
  if (result.status === 'rejected') throw result.reason;
  return {
    task: result.value,
    flaws: helpers.flatMap(({ message }) => message || []),
    warnings: [result.value, ...helpers].flatMap(({ warnings = [] }) => warnings),
    instant: { fromMs, toMs: toMs ?? computer().nowMs(), joint: result.value.joint?.members.join() },
  };
}

function isBeforeInstant({ phase, precopy, joint }: BackupSummary): boolean {
  if (phase === 'preparing') return joint === undefined || !['fixing', 'resuming'].includes(joint.step);
  return phase === 'running' && precopy === 'wanted';
}

const watchTask = <Task, T>(client: RawClient, path: string, pick: (task: Task | null) => T | undefined): Promise<T> =>
  until<T>({ pollMs: volumeTaskLimits.pollMs }, async () =>
    pick(await patient(client).json<Task>('GET', path).catch(nullIfMissing)),
  );

/** Resolves with the task once it is done, and rejects with its message if it fails. */
export function followTask<Task extends TaskSummary | RepositoryTaskSummary>(
  client: RawClient,
  task: Task,
  seen: (task: Task) => void = () => {},
): Promise<Task> {
  return watchTask<Task, Task>(client, taskPath(task), (current) => {
    if (current?.metadata.uid !== task.metadata.uid) throw new Error('it was cancelled');
    seen(current);
    if (current.phase === 'failed') throw failureOf(current);
    return isFinished(current) ? current : undefined;
  });
}

export class ResticMissing extends Error {}

function failureOf(task: Pick<TaskSummary, 'message' | 'lacksRestic'>): Error {
  return task.lacksRestic === true ? new ResticMissing(task.message) : new Error(task.message);
}
