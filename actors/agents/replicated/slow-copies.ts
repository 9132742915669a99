// Finds the copies whose disks hold up a writer. Such a store answers a read at once, so only a flush shows it.

import { replicatedLimits } from '../../../cluster/limits/replicated-volumes.ts';
import { isOpen, writeSet } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import type { VolumeRecord } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import { targetOf } from './view.ts';
import type { Memory, Task, View } from './view.ts';

/** A store that was slow is not asked again during the stall: with nothing left to flush, it would seem quick. */
export function flushProbeTasks(view: View): readonly Task[] {
  const { record, memory } = view;
  if (record === null || !isHeldUp(view, record)) return [];
  const { epoch, key } = record;
  return writeSet(record)
    .filter(({ node }) => memory.flushSpeeds?.[node] !== 'slow')
    .flatMap((copy) => targetOf(copy) ?? [])
    .map((target) => ({
      key: `probe flush ${target.node} ${epoch}`,
      command: { call: 'probe', request: 'flush', target, key, timeoutMs: replicatedLimits.slowFlushMs },
      intervalMs: replicatedLimits.activePollMs,
      done: (now, { ok }) =>
        now.writer.epoch === epoch
          ? { ...now, flushSpeeds: { ...now.flushSpeeds, [target.node]: ok ? 'quick' : 'slow' } }
          : now,
    }));
}

/** Blames the slow copies, but only while enough others have proved quick. The leader checks that too. */
export function withSlowCopies(view: View): Memory {
  const { record, memory } = view;
  const { flushSpeeds: speeds, writer } = memory;
  if (record === null || speeds === undefined) return memory;
  const failures = writer.faults.filter(({ isSlow }) => isSlow !== true);
  const working = writeSet(record)
    .map(({ node }) => node)
    .filter((node) => !failures.some((fault) => fault.node === node));
  const isStalled = isHeldUp(view, record);
  const hasEnough = working.filter((node) => speeds[node] === 'quick').length >= record.requiredCopies;
  const slow = isStalled && hasEnough ? working.filter((node) => speeds[node] === 'slow') : [];
  const message = `its disk took over ${replicatedLimits.slowFlushMs / 1_000} s for a flush, and held up all writes`;
  const faults = [...failures, ...slow.map((node) => ({ node, message, isSlow: true as const }))];
  return { ...memory, flushSpeeds: isStalled ? speeds : {}, writer: { ...writer, faults } };
}

function isHeldUp({ status: { writer } }: View, record: VolumeRecord): boolean {
  if (record.repairsBlocks !== true || !isOpen(record) || writer?.epoch !== record.epoch) return false;
  const hasSpare = writeSet(record).length > record.requiredCopies;
  return hasSpare && Math.max(writer.stalledMs, writer.tickMs) >= replicatedLimits.stallMs;
}
