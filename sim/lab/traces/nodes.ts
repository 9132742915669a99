// Traces of machines: Alibaba's GPU cluster of 2023 (openb) and its cluster of 2018.

import { gpuResource } from '../../../actors/leader/scheduler/policies.ts';
import { capacityOf, hostnameLabel, zoneLabel } from '../../scenario/file/nodes.ts';
import type { ScenarioNode } from '../../scenario/file/nodes.ts';
import { gpuModelLabel } from '../model/types.ts';
import type { TraceFormat } from '../../scenario/csv/read.ts';

type Strings = Readonly<Record<string, string>>;

/** Makes nodes, leaving out each row after the first for a name. */
function nodeMaker(): (name: string, resources: Strings, labels: Strings) => ScenarioNode | string {
  const seen = new Set<string>();
  return (name, resources, labels) => {
    if (name === '') return 'the machine has no name';
    if (seen.has(name)) return 'a later row for the same machine';
    seen.add(name);
    const given = Object.entries({ ...labels, [hostnameLabel]: name }).filter(([, value]) => value !== '');
    return { name, group: 'trace', capacity: capacityOf(resources), labels: Object.fromEntries(given), taints: [] };
  };
}

export function openbNodes(): TraceFormat<ScenarioNode> {
  const node = nodeMaker();
  return {
    columns: ['sn', 'cpu_milli', 'memory_mib', 'gpu', 'model'],
    read: (row) =>
      node(
        row.text('sn'),
        {
          cpu: `${row.number('cpu_milli')}m`,
          memory: `${row.number('memory_mib')}Mi`,
          [gpuResource]: `${row.number('gpu')}`,
        },
        { [gpuModelLabel]: row.text('model') },
      ),
  };
}

/** The coarser of the trace's two failure domains also serves as the zone. */
export function alibaba2018Nodes(largestMemoryBytes: number): TraceFormat<ScenarioNode> {
  const node = nodeMaker();
  return {
    columns: ['machine', 'time', 'failure_domain_1', 'failure_domain_2', 'cpus', 'memory'],
    headerless: true,
    read(row) {
      const memory = `${Math.floor((largestMemoryBytes * row.number('memory')) / 100)}`;
      const fine = row.text('failure_domain_1'),
        coarse = row.text('failure_domain_2');
      return node(
        row.text('machine'),
        { cpu: `${row.number('cpus')}`, memory },
        { 'failure-domain-1': fine, 'failure-domain-2': coarse, [zoneLabel]: coarse },
      );
    },
  };
}
