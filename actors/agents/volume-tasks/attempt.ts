// One attempt at a volume task on this node.
//
// It begins with a conditional write to the task, which proves that this node's state is current. A node that had
// merely not heard of the end of a restore would otherwise overwrite a volume that is in use.

import { volumeTaskLimits } from '../../../cluster/limits/volume-tasks.ts';
import type { Op } from '../../../cluster/objects/commands.ts';
import { keyOf, updateOp } from '../../../cluster/objects/objects.ts';
import { localVolumeOf, storage } from '../../../cluster/objects/storage.ts';
import { rfc3339 } from '../../../cluster/objects/time.ts';
import { claimText, finished, isFinished, volumeTasks } from '../../../cluster/objects/volume-task.ts';
import type { BackupTask, MoveTask, RestoreTask, VolumeTask } from '../../../cluster/objects/volume-task.ts';
import type { ContainerFact } from '../../../cluster/ports.ts';
import type { TaskCall, TaskReply } from '../../../cluster/ports/volume-tasks.ts';
import { get } from '../../../cluster/state/query.ts';
import { boundVolumeOf, claimOfTask, podsUsing } from '../../../cluster/state/volume-tasks.ts';
import type { PeerServices } from '../../core/services.ts';
import { jobOf } from './jobs.ts';
import type { Job } from './jobs.ts';

export interface Attempt {
  /** Gives up if the task was cancelled, or its volume is no longer what it was. */
  review(): void;
  stop(): void;
}

/** Changing it wakes the pods that wait for the claim. */
const restoredAnnotation = 'shoal.dev/restored-at';

/** `ended` is called later, with the time to wait before the next attempt at this task. */
export function startAttempt(
  services: PeerServices,
  task: VolumeTask,
  job: Job,
  ended: (restMs: number) => void,
): Attempt {
  const { host, clock, self } = services,
    attempts = task.attempts + 1;
  let stage: 'claiming' | 'working' | 'independent' | 'over' = 'claiming';
  let timer: unknown = null;

  /** The task as it is now, unless it has ended or passed to another attempt. */
  function latest(): VolumeTask | null {
    const found = get<VolumeTask>(services.state(), keyOf(volumeTasks, task));
    const isOurs = found?.metadata.uid === task.metadata.uid && found.attempts === attempts && found.node === self.name;
    return isOurs && !isFinished(found) ? found : null;
  }

  const holdsTenure = (current: VolumeTask): boolean =>
    jobOf(services.state(), current, self.name)?.tenure === job.tenure;

  function stop(): void {
    stage = 'over';
    if (timer !== null) clock.clearTimeout(timer);
    host?.ports.volumeTasks?.end();
  }

  function end(restMs: number = volumeTaskLimits.retryMs): void {
    if (stage === 'over') return;
    stop();
    ended(restMs);
  }

  /** Repeats the write until it commits, or the task is no longer this attempt's. */
  function write(opsFor: (current: VolumeTask) => readonly Op[], next: () => void): void {
    const current = latest();
    if (current === null) return end();
    services.submit(opsFor(current), null, ({ ok }) => {
      if (stage === 'over') return;
      if (ok) next();
      else timer = clock.setTimeout(() => write(opsFor, next), volumeTaskLimits.retryMs);
    });
  }

  const change = (to: (current: VolumeTask) => VolumeTask, next: () => void): void =>
    write((current) => [updateOp(volumeTasks, current, to(current))], next);

  function fail(problem: string): void {
    const message = `on node ${self.name}: ${problem}`;
    stage = 'independent';
    if (task.action === 'restore')
      change(
        (current) => ({ ...current, message }),
        () => end(volumeTaskLimits.restoreRetryMs),
      );
    else change((current) => finished(current, message, services.wallMs()), end);
  }

  function call(request: TaskCall, next: (reply: TaskReply & { ok: true }) => void): void {
    host?.ports.volumeTasks?.call(
      host.expect('volumeTasks', volumeTaskLimits.stepTimeoutMs, (reply) => {
        if (stage === 'over') return;
        if (reply?.ok === true) next(reply);
        else fail(reply?.message ?? 'it took too long');
      }),
      request,
    );
  }

  /** Those of the claim's pods that have been started, whether or not they still run. */
  function listContainers(next: (containers: readonly ContainerFact[]) => void): void {
    services.runtime({ call: 'list' }, (result) => {
      if (stage === 'over') return;
      if (!result.ok) return fail(result.failure.message);
      const uids = new Set([
        ...podsUsing(services.state(), task.claim).map(({ metadata }) => metadata.uid),
        ...(task.action === 'move' ? task.stopping : []),
      ]);
      next(result.list?.containers.filter(({ pod, state }) => uids.has(pod.uid) && state !== 'created') ?? []);
    });
  }

  function findMount(next: (path: string) => void): void {
    host?.ports.replicatedStorage?.call(
      host.expect('replicatedStorage', volumeTaskLimits.restoreRetryMs, (reply) => {
        if (stage === 'over') return;
        const front = reply !== null && 'status' in reply ? reply.status?.front : null;
        if (front?.attachment === job.tenure && front.path !== null && front.failure === null) next(front.path);
        else end();
      }),
      { call: 'status', volume: job.handle },
    );
  }

  function backUp({ repository, pauseMsMax }: BackupTask): void {
    if (repository === null) return end();
    if (job.kind === 'replicated')
      return call({ call: 'capture', repository, source: { kind: 'replicated', handle: job.handle } }, upload);
    listContainers((before) => {
      const containers = before.filter(({ state }) => state === 'running').map(({ id }) => id);
      call(
        { call: 'capture', repository, source: { kind: 'local', handle: job.handle, containers, pauseMsMax } },
        () => {
          listContainers((after) => {
            const wasStill = pauseMsMax === 0 || after.every(({ id }) => before.some((known) => known.id === id));
            if (wasStill) upload();
            else end();
          });
        },
      );
    });
  }

  /** Once this write has committed, `review` has seen every change of epoch up to the end of the snapshot. */
  function upload(): void {
    change(
      (current) => ({ ...current, phase: 'uploading' }),
      () => {
        review();
        if (stage === 'over') return;
        stage = 'independent';
        call({ call: 'upload', claim: claimText(task.claim) }, ({ saved }) =>
          change((current) => finished({ ...current, ...(saved && { saved }) }, null, services.wallMs()), end),
        );
      },
    );
  }

  function restore({ repository, snapshot }: RestoreTask): void {
    if (repository === null) return end();
    const into = (target: { handle: string } | { path: string }): void =>
      call({ call: 'restore', repository, snapshot, target }, () => write(completeRestore, end));
    if (job.kind === 'local') into({ handle: job.handle });
    else findMount((path) => into({ path }));
  }

  function completeRestore(current: VolumeTask): readonly Op[] {
    const nowWallMs = services.wallMs(),
      claim = claimOfTask(services.state(), current);
    const done = updateOp(volumeTasks, current, finished(current, null, nowWallMs));
    if (claim === null) return [done];
    const annotations = { ...claim.metadata.annotations, [restoredAnnotation]: rfc3339(nowWallMs) };
    return [done, updateOp(storage.claims, claim, { ...claim, metadata: { ...claim.metadata, annotations } })];
  }

  function move(current: MoveTask): void {
    const source = boundVolumeOf(services.state(), claimOfTask(services.state(), current));
    const handle = source && localVolumeOf(source)?.handle;
    if (!handle) return fail('the claim has lost its local volume');
    const whileUnused = (next: () => void): void =>
      listContainers((containers) => {
        const user = containers.find(({ state }) => state === 'running');
        if (user === undefined) next();
        else fail(`pod ${user.pod.name} still runs with the claim; try again`);
      });
    whileUnused(() =>
      findMount((path) =>
        call({ call: 'copy', handle, path }, () =>
          whileUnused(() => change((each) => ({ ...each, phase: 'copied' }), end)),
        ),
      ),
    );
  }

  function review(): void {
    if (stage === 'claiming' || stage === 'over') return;
    const current = latest();
    if (current === null || (stage === 'working' && !holdsTenure(current))) end();
  }

  services.submit(
    [updateOp(volumeTasks, task, { ...task, phase: 'running', node: self.name, attempts })],
    null,
    ({ ok }) => {
      if (stage === 'over') return;
      stage = 'working';
      const current = ok ? latest() : null;
      if (current === null || !holdsTenure(current)) return end();
      if (task.action === 'restore') restore(task);
      else if (attempts > volumeTaskLimits.attemptsMax)
        fail('it was interrupted again and again, by containers that started or by the loss of a copy');
      else if (task.action === 'backup') backUp(task);
      else move(task);
    },
  );

  return { review, stop };
}
