// A scenario as a file that users can run and edit.

import { relative } from 'node:path';
import { Document, isCollection, isSeq } from 'yaml';
import type { ScenarioInput } from '../file/schema.ts';

/** For a file in `folder`, with a line for each fault. */
export function scenarioYaml(scenario: ScenarioInput, folder: string): string {
  return textOf({ ...scenario, root: relative(folder, scenario.root ?? '.') || '.' });
}

export const faultsYaml = ({ faults = [] }: ScenarioInput): string[] => textOf({ faults }).trimEnd().split('\n');

function textOf(value: object): string {
  const document = new Document(value, { version: '1.1', aliasDuplicateObjects: false });
  const faults = document.get('faults');
  for (const fault of isSeq(faults) ? faults.items : []) if (isCollection(fault)) fault.flow = true;
  return document.toString({ directives: false, lineWidth: 0, flowCollectionPadding: false });
}
