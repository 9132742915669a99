// Decides which tasks a node starts for a replicated volume, what it reports, and when it looks again.

import { sameContent } from '../../../cluster/canonical.ts';
import { replicatedLimits } from '../../../cluster/limits/replicated-volumes.ts';
import type { VolumeRecord } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { StorageReply } from '../../../cluster/ports/replicated-storage.ts';
import { backoffMs } from '../../core/backoff.ts';
import { attachmentTasks, withObservations } from './attachment-tasks.ts';
import { growthTasks, withFillObserved } from './growth-tasks.ts';
import { primaryTasks } from './primary-tasks.ts';
import { withoutOutdated, withOwnReports } from './reports.ts';
import { saveTasks } from './save-tasks.ts';
import { flushProbeTasks, withSlowCopies } from './slow-copies.ts';
import { scanTasks, storeTasks } from './store-tasks.ts';
import { tableTasks, withRefreshTime } from './table-tasks.ts';
import { attachmentHere, involves } from './view.ts';
import type { Memory, Task, View } from './view.ts';
import { withWriteObservations, writeCheckTasks } from './write-checks.ts';

export interface Agenda {
  readonly memory: Memory;
  /** The keys of the tasks under way. */
  readonly running: readonly string[];
  /** By key: no such task starts before this. */
  readonly pauses: Readonly<Record<string, { readonly untilMs: number; readonly failures: number }>>;
}

export interface Decision {
  readonly agenda: Agenda;
  readonly starting: readonly Task[];
  /** The record with this node's reports, if they have changed. */
  readonly reported: VolumeRecord | null;
  readonly restMs: number;
}

/** Returns null once nothing of the volume is left on this node. */
export function review(agenda: Agenda, seen: Omit<View, 'memory'>): Decision | null {
  const { node, record, nowMs } = seen;
  const observed = withObservations({ ...seen, memory: withoutOutdated(agenda.memory, record) });
  const measured = withFillObserved({ ...seen, memory: observed });
  const checked = withWriteObservations({ ...seen, memory: measured });
  const memory = withRefreshTime(withSlowCopies({ ...seen, memory: checked }), nowMs);
  const view = { ...seen, memory };
  const tasks = [
    ...storeTasks(view),
    ...scanTasks(view),
    ...saveTasks(view),
    ...tableTasks(view),
    ...primaryTasks(view),
    ...attachmentTasks(view),
    ...growthTasks(view),
    ...writeCheckTasks(view),
    ...flushProbeTasks(view),
  ];
  if (tasks.length === 0 && agenda.running.length === 0 && !involves(record, node)) return null;

  const pauses = Object.fromEntries(
    Object.entries(agenda.pauses).filter(([key]) => tasks.some((task) => task.key === key)),
  );
  const pausedMs = ({ key }: Task): number => (pauses[key]?.untilMs ?? 0) - nowMs;
  const starting = tasks.filter((task) => pausedMs(task) <= 0 && !agenda.running.includes(task.key));
  const isActive = attachmentHere(view) !== null || (record?.primary === node && record.attachment !== null);
  const pollMs = isActive ? replicatedLimits.activePollMs : replicatedLimits.idlePollMs;
  const reported = record && withOwnReports(view, record);
  return {
    agenda: { memory, pauses, running: [...agenda.running, ...starting.map(({ key }) => key)] },
    starting,
    reported: sameContent(reported, record) ? null : reported,
    restMs: Math.min(pollMs, ...tasks.map(pausedMs).filter((ms) => ms > 0)),
  };
}

export function withOutcome(agenda: Agenda, task: Task, reply: StorageReply, nowMs: number): Agenda {
  const { [task.key]: earlier, ...others } = agenda.pauses;
  const failures = reply.ok ? 0 : (earlier?.failures ?? 0) + 1;
  const { retryMsMin, retryMsMax } = replicatedLimits;
  const pauseMs =
    reply.ok || task.isSteady === true ? (task.intervalMs ?? 0) : backoffMs(failures, retryMsMin, retryMsMax);
  return {
    memory: task.done?.(agenda.memory, reply) ?? agenda.memory,
    running: agenda.running.filter((key) => key !== task.key),
    pauses: pauseMs === 0 ? others : { ...others, [task.key]: { failures, untilMs: nowMs + pauseMs } },
  };
}
