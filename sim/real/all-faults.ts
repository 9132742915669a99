// Lists a scenario's faults, with those of its steps.

import type { YamlPath } from '../../cluster/objects/values/yaml.ts';
import type { Blow } from '../scenario/file/faults.ts';
import type { Scenario } from '../scenario/file/load.ts';

export function allFaults({ faults, changes }: Scenario): { fault: Blow; path: YamlPath }[] {
  return [
    ...faults.map((fault, i) => ({ fault, path: ['faults', i] })),
    ...changes.flatMap((step, i) =>
      step.action === 'fault' ? { fault: step.fault, path: ['changes', i, 'fault'] } : [],
    ),
  ];
}

/** Names the faults whose `source` is not among `struck`. */
export function unstruckFaults(scenario: Scenario, struck: ReadonlySet<string>): string[] {
  return allFaults(scenario).flatMap(({ fault, path: [list, index] }) => {
    const source = `${String(list)}[${String(index)}]`;
    return struck.has(source) ? [] : `${source} (${fault.action} ${fault.targets.join(', ')})`;
  });
}
