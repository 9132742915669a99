// `sim replay` of a saved scenario: `sim run` with the flags that its failure needs.

import { at } from '../../cluster/objects/fields.ts';
import { readDocuments } from '../scenario/file/read.ts';
import { runScenarioFile } from './scenario.ts';

export async function replayScenario(
  file: string,
  flags: { readonly trace?: boolean; readonly page?: string },
): Promise<void> {
  const recorded = at(readDocuments(file)[0]?.value, 'recorded');
  // Earlier releases didn't record whether the failure was a symptom.
  const strict = at(recorded, 'violation') === undefined || at(recorded, 'isSymptom') === true;
  const runImages = at(recorded, 'images') !== undefined;
  await runScenarioFile(file, { ...flags, output: 'table', seed: undefined, strict, runImages });
}
