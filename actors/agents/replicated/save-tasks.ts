// Decides when a node saves the doubtful blocks of its copy. See `volume-doubt.ts`.

import { replicatedLimits } from '../../../cluster/limits/replicated-volumes.ts';
import type { VolumeRecord } from '../../../cluster/objects/records/volumes/replicated-volume.ts';
import { answers } from '../../../cluster/objects/records/volumes/volume-doubt.ts';
import type { SaveReport } from '../../../cluster/objects/records/volumes/volume-doubt.ts';
import { copyHere } from './view.ts';
import type { Memory, Task, View } from './view.ts';

export function saveTasks(view: View): readonly Task[] {
  const { record, status, memory } = view;
  const copy = copyHere(view);
  const order = copy?.toSave;
  if (record === null || order?.isDone !== false || status.store?.copy !== copy?.id) return [];
  if (copy === undefined || answers(memory.saved, order)) return [];
  return [
    {
      key: 'save',
      command: { call: 'save-blocks', name: order.name, blocks: order.blocks, keeps: savedNames(record, copy.id) },
      done: (now, reply) => (reply.ok && reply.saved ? afterAttempt(now, reply.saved) : now),
      intervalMs: replicatedLimits.saveRetryMs,
    },
  ];
}

/** A disk may fail only for a moment, so a miss counts only after the last attempt. Each keeps what is saved already. */
function afterAttempt(memory: Memory, saved: SaveReport): Memory {
  const count = (memory.failedSaves?.name === saved.name ? memory.failedSaves.count : 0) + 1;
  return saved.missed > 0 && count < replicatedLimits.saveAttemptsMax
    ? { ...memory, failedSaves: { name: saved.name, count } }
    : { ...memory, saved, failedSaves: undefined };
}

/** The names under which this copy has saved blocks whose doubt has not been dismissed. */
export const savedNames = ({ doubt }: VolumeRecord, copy: string): readonly string[] =>
  doubt?.saved.filter((each) => each.copy === copy).map(({ name }) => name) ?? [];
