// Reads a study's nodes from a CSV file with one row per node.

import { gpuResource } from '../../../../actors/leader/scheduler/policies.ts';
import { capacityOf, hostnameLabel } from '../../../scenario/file/nodes.ts';
import type { ScenarioNode } from '../../../scenario/file/nodes.ts';
import { labLimits } from '../../model/limits.ts';
import { nodeColumns } from '../../model/csv-source.ts';
import type { Source } from '../../model/csv-source.ts';
import { readTable } from './table.ts';
import type { Files } from './table.ts';

export function readNodes(source: Source, files: Files): readonly ScenarioNode[] {
  const names = new Set<string>();
  return readTable(source, files, {
    columns: nodeColumns,
    required: ['name', 'cpu', 'memory'],
    read(cells): ScenarioNode | string {
      const name = cells.text('name');
      const cpu = cells.quantity('cpu', 'cpu');
      const memory = cells.quantity('memory', 'memory');
      if (name === undefined || cpu === undefined || memory === undefined) return 'name, cpu or memory is empty';
      if (names.has(name)) cells.refuse('name', 'a name that no earlier row has');
      names.add(name);
      const resources: Record<string, string> = { cpu, memory };
      const gpus = cells.integer('gpu', 0, labLimits.gpusPerNodeMax);
      if (gpus !== undefined) resources[gpuResource] = `${gpus}`;
      const pods = cells.integer('pods', 0, labLimits.replicasMax);
      if (pods !== undefined) resources['pods'] = `${pods}`;
      const labels: Record<string, string> = { ...cells.labels(), [hostnameLabel]: name };
      for (const domain of ['region', 'zone', 'rack'] as const) {
        const value = cells.text(domain);
        if (value !== undefined) labels[`topology.kubernetes.io/${domain}`] = value;
      }
      return { name, group: cells.text('group') ?? 'trace', capacity: capacityOf(resources), labels, taints: [] };
    },
  });
}
