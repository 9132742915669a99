// Opens what a user has named, for every command and library function that plays a scenario.

import { BadInput } from '../../world/artefact.ts';
import { loadWritten } from '../load.ts';
import type { Overrides, Scenario, ScenarioSource } from '../load.ts';
import { fileOrProject } from '../project-scenario.ts';
import type { ScenarioInput } from '../schema.ts';
import { withImagesIf } from './run-images.ts';
import { recordOf } from './saved-failure.ts';

export interface OpenOptions extends Overrides {
  readonly runImages?: boolean | undefined;
}

export interface OpenScenario {
  /** With its images, if they run. */
  readonly scenario: Scenario;
  /** The same as plain data. Searches and shrinking vary this, and a failure is saved as such a variant. */
  readonly written: ScenarioInput;
  /** With these, `loadWritten` gives another thread the same scenario. */
  readonly source: ScenarioSource;
  readonly overrides: Overrides;
}

/** A path may name a scenario, or a compose project's folder or file. Rejects with `BadInput` if anything is wrong. */
export async function openScenario(given: ScenarioSource, options: OpenOptions = {}): Promise<OpenScenario> {
  const { runImages, platform } = options;
  const source = typeof given === 'string' ? fileOrProject(given) : given;
  if (source !== given && !runImages)
    throw new BadInput(`${given} is no scenario; to run it as a compose project, pass --run-images`);
  const overrides = { ...(platform && { platform }) };
  const loaded = await loadWritten(source, overrides);
  const scenario = await withImagesIf(runImages, loaded.scenario);
  const written = { ...loaded.written, name: scenario.name, ...recordOf(scenario.linux) };
  return { scenario, written, source, overrides };
}
