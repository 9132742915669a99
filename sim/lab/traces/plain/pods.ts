// Reads a study's workload from a CSV file with one row per service or batch task. A row that gives an amount of work
// is a task.

import { labLimits } from '../../model/limits.ts';
import type { PodSettings } from '../../model/schema.ts';
import { isGpuAmount } from '../../model/types.ts';
import type { Service } from '../../model/types.ts';
import { podColumns } from '../../model/csv-source.ts';
import type { Source } from '../../model/csv-source.ts';
import { readTable } from './table.ts';
import type { Cells, Files } from './table.ts';

export interface PodRow {
  readonly name: string;
  readonly settings: PodSettings;
  /** Null for a task. */
  readonly service: Service | null;
  readonly replicas: number;
  readonly fromMs: number;
  readonly untilMs: number;
  readonly workMs: number | undefined;
}

type PodCells = Cells<(typeof podColumns)[number]>;

export function readPods(source: Source, files: Files): readonly PodRow[] {
  const names = new Set<string>();
  return readTable(source, files, {
    columns: podColumns,
    required: ['name', 'cpu'],
    read(cells): PodRow | string {
      const name = cells.text('name');
      const cpu = cells.quantity('cpu', 'cpu');
      if (name === undefined || cpu === undefined) return 'name or cpu is empty';
      if (names.has(name))
        cells.refuse('name', 'a name that no earlier row has; count alike pods in a column "replicas"');
      names.add(name);
      const replicas = cells.integer('replicas', 0, labLimits.replicasMax) ?? 1;
      if (replicas === 0) return 'no replicas';
      const fromMs = cells.timeMs('start') ?? 0;
      const untilMs = cells.timeMs('end') ?? Infinity;
      if (untilMs < fromMs) cells.refuse('end', 'a time after the start');
      if (untilMs === fromMs) return 'it ends when it starts';
      const workMs = cells.spanMs('work');
      const service = workMs === undefined ? serviceOf(cells, name, replicas) : null;
      return { name, settings: settingsOf(cells, cpu), service, replicas, fromMs, untilMs, workMs };
    },
  });
}

const serviceOf = (cells: PodCells, name: string, replicas: number): Service => ({
  name,
  minReady: cells.integer('minReady', 1, replicas) ?? 1,
  maxPerNode: cells.integer('maxPerNode', 1, labLimits.replicasMax),
  application: cells.text('application'),
  critical: cells.flag('critical'),
});

function settingsOf(cells: PodCells, cpu: string): PodSettings {
  const gpu = cells.number('gpu') ?? 0;
  if (!isGpuAmount(gpu)) cells.refuse('gpu', 'whole GPUs, or a fraction of one');
  return {
    cpu,
    memory: cells.quantity('memory', 'memory') ?? '0',
    gpu,
    nodeSelector: {},
    labels: cells.labels(),
    image: cells.text('image'),
    priority: cells.integer('priority', -(2 ** 31), labLimits.priorityMax),
    toleration: cells.spanMs('toleration'),
    use: { cpu: cells.amount('cpuUse', 'cpu'), memory: cells.amount('memoryUse', 'memory') },
  };
}
