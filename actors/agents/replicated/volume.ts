// Keeps one replicated volume on this node in line with its record: asks the engine what runs, starts the tasks that
// are due, and reports the outcome. It keeps no step of the protocol, so a restarted peer adopts whatever runs.

import { sameContent } from '../../../cluster/canonical.ts';
import { replicatedLimits } from '../../../cluster/limits/replicated-volumes.ts';
import { updateOp } from '../../../cluster/objects/objects.ts';
import { volumeRecords } from '../../../cluster/objects/replicated-volume.ts';
import type { VolumeRecord } from '../../../cluster/objects/replicated-volume.ts';
import type { StorageReply, StorageStatus } from '../../../cluster/ports/replicated-storage.ts';
import { recordOf } from '../../../cluster/state/replicated-volumes.ts';
import type { PeerServices } from '../../core/services.ts';
import { callEngine } from '../pod/volumes/engine-calls.ts';
import { attachmentTasks, withObservations } from './attachment-tasks.ts';
import { primaryTasks } from './primary-tasks.ts';
import { withoutOutdated, withOwnReports } from './reports.ts';
import { storeTasks } from './store-tasks.ts';
import { vacate } from './vacate.ts';
import { attachmentHere } from './view.ts';
import type { Memory, Task, View } from './view.ts';

export interface VolumeWorker {
  /** The record or the engine may have changed. */
  wake(): void;
  stop(): void;
}

export interface VolumeListener {
  /** Nothing of the volume is left on this node. The worker has stopped. */
  finished(): void;
  /** A copy was created, grown or deleted. */
  spaceChanged(): void;
}

export const involves = (record: VolumeRecord | null, node: string): boolean =>
  record !== null && [...record.copies, ...record.retired, record.attachment].some((each) => each?.node === node);

export function startVolumeWorker(
  services: PeerServices,
  volume: string,
  initial: Memory,
  listener: VolumeListener,
): VolumeWorker {
  const {
    clock,
    self: { name: node },
  } = services;
  const running = new Set<string>();
  /** By task key: no task of that key starts before this. */
  const pauses = new Map<string, { readonly untilMs: number; readonly failures: number }>();
  let memory = initial,
    timer: unknown = null;
  /** `outdated`: something has happened since the engine was asked, so its answer must not be acted on. */
  let phase: 'resting' | 'asking' | 'outdated' | 'stopped' = 'resting';
  let isReporting = false;

  function wake(): void {
    if (phase !== 'resting') return void (phase = phase === 'stopped' ? phase : 'outdated');
    if (timer !== null) clock.clearTimeout(timer);
    timer = null;
    phase = 'asking';
    callEngine(services, { call: 'status', volume }, answered);
  }

  function answered(reply: StorageReply): void {
    if (phase === 'stopped') return;
    const isOutdated = phase === 'outdated';
    phase = 'resting';
    if (isOutdated) return wake();
    const restMs = reply.ok && reply.status !== undefined ? act(reply.status) : replicatedLimits.activePollMs;
    if (phase === 'resting' && restMs !== null) timer = clock.setTimeout(wake, restMs);
  }

  /** Returns when to look again. */
  function act(status: StorageStatus): number | null {
    const record = recordOf(services.state(), volume),
      nowMs = services.nowMs();
    memory = withObservations({ node, record, status, memory: withoutOutdated(memory, record) });
    const view: View = { node, record, status, memory };
    const tasks = [...storeTasks(view), ...primaryTasks(view), ...attachmentTasks(view)];
    if (tasks.length === 0 && running.size === 0 && !involves(record, node)) {
      stop();
      listener.finished();
      return null;
    }
    for (const key of pauses.keys()) if (!tasks.some((task) => task.key === key)) pauses.delete(key);
    if (record !== null) report(view, record);
    const isActive = attachmentHere(view) !== null || (record?.primary === node && record.attachment !== null);
    let restMs: number = isActive ? replicatedLimits.activePollMs : replicatedLimits.idlePollMs;
    for (const task of tasks) {
      const leftMs = (pauses.get(task.key)?.untilMs ?? 0) - nowMs;
      if (leftMs > 0) restMs = Math.min(restMs, leftMs);
      else if (!running.has(task.key)) run(task);
    }
    return restMs;
  }

  function run({ key, command, done }: Task): void {
    running.add(key);
    const finished = (reply: StorageReply): void => {
      running.delete(key);
      memory = done?.(memory, reply) ?? memory;
      if (!reply.ok)
        services.trace('replicated-volumes', 'failed', { volume, call: command.call, message: reply.message });
      // A stall outlasts a probe that succeeds.
      if (!reply.ok || command.call === 'probe') pause(key);
      else pauses.delete(key);
      if (command.call === 'open-store' || command.call === 'delete-copy') listener.spaceChanged();
      wake();
    };
    if (command.call === 'vacate') vacate(services, command, finished);
    else callEngine(services, { ...command, volume }, finished);
  }

  function pause(key: string): void {
    const failures = (pauses.get(key)?.failures ?? 0) + 1;
    const pauseMs = Math.min(
      replicatedLimits.retryMsMax,
      replicatedLimits.retryMsMin * 2 ** Math.min(failures - 1, 20),
    );
    pauses.set(key, { failures, untilMs: services.nowMs() + pauseMs });
  }

  function report(view: View, record: VolumeRecord): void {
    if (isReporting) return;
    const next = withOwnReports(view, record);
    if (sameContent(next, record)) return;
    isReporting = true;
    services.submit([updateOp(volumeRecords, record, next)], null, (outcome) => {
      isReporting = false;
      // Without a quorum, the next poll tries again.
      if (outcome.ok || outcome.refusal.reason === 'Conflict') wake();
    });
  }

  function stop(): void {
    phase = 'stopped';
    if (timer !== null) clock.clearTimeout(timer);
  }

  return { wake, stop };
}
