// Finds out whether a mounted volume takes writes, and if it doesn't, which of its copies this node can reach.

import { replicatedLimits } from '../../../cluster/limits/replicated-volumes.ts';
import { isOpen } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { SilentStores, VolumeRecord } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import { needsGreetings } from '../../../cluster/objects/records/volumes/volume-reach.ts';
import { attachmentHere, copyHere } from './view.ts';
import type { Memory, Task, View } from './view.ts';

export function writeCheckTasks(view: View): readonly Task[] {
  const { record } = view;
  return record === null ? [] : [...proofTasks(view, record), ...greetingTasks(view, record)];
}

/** A tick is a durable write to every copy's disk that leaves the file system alone. */
function proofTasks(view: View, { epoch }: VolumeRecord): readonly Task[] {
  if (view.status.writer?.epoch !== epoch || !attachmentHere(view)?.pods.length) return [];
  return [
    {
      key: `write check ${epoch}`,
      command: { call: 'tick', epoch },
      intervalMs: replicatedLimits.writeCheckMs,
      done: (now, { ok }) => (ok ? { ...now, provenEpoch: Math.max(now.provenEpoch, epoch) } : now),
    },
  ];
}

function greetingTasks(view: View, record: VolumeRecord): readonly Task[] {
  if (!needsGreetings(record) || (copyHere(view) === undefined && attachmentHere(view) === null)) return [];
  return record.copies.flatMap(({ node, report }): Task | readonly Task[] => {
    if (!report?.store) return [];
    const { run, address } = report.store;
    return {
      key: `greet ${run}`,
      command: { call: 'greet', node, address, timeoutMs: replicatedLimits.stallMs },
      intervalMs: replicatedLimits.greetIntervalMs,
      isSteady: true,
      done: (now, { ok }) => ({ ...now, greeted: { ...now.greeted, [run]: ok } }),
    };
  });
}

/** A wait lasts across epochs, until a writer has got a tick through and its requests move. */
export function withWriteObservations(view: View): Memory {
  const { record, memory, status, nowMs } = view;
  if (record === null) return memory;
  const writer = isOpen(record) && status.writer?.epoch === record.epoch ? status.writer : null;
  const stalledMs = writer === null ? 0 : Math.max(writer.stalledMs, writer.tickMs);
  const isWriting = writer !== null && memory.provenEpoch === record.epoch && stalledMs < replicatedLimits.stallMs;
  const isWaiting = Boolean(attachmentHere(view)?.pods.length) && !isWriting;
  const runs = needsGreetings(record) ? runsOf(record) : [];
  return {
    ...memory,
    waitingSinceMs: isWaiting ? (memory.waitingSinceMs ?? nowMs - stalledMs) : null,
    greeted: Object.fromEntries(Object.entries(memory.greeted).filter(([run]) => runs.includes(run))),
  };
}

export const isStalled = ({ memory: { waitingSinceMs }, nowMs }: View): boolean =>
  waitingSinceMs !== null && nowMs - waitingSinceMs >= replicatedLimits.stallReportMs;

/** The field for a report. What was `known` stands until every store has been tried. */
export function silentField(
  { memory: { greeted } }: View,
  record: VolumeRecord,
  known: SilentStores | undefined,
): { readonly silent?: SilentStores } {
  if (!needsGreetings(record)) return {};
  const runs = runsOf(record);
  const silent = runs.every((run) => run in greeted) ? runs.filter((run) => !greeted[run]) : known;
  return silent === undefined ? {} : { silent };
}

const runsOf = ({ copies }: VolumeRecord): readonly string[] =>
  copies.flatMap(({ report }) => report?.store?.run ?? []);
