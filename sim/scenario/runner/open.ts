// Opens what a user has named, for every command and library function that plays a scenario.

import { BadInput } from '../../world/artefact.ts';
import { loadWritten } from '../file/load.ts';
import type { Overrides, Scenario, ScenarioSource } from '../file/load.ts';
import { fileOrProject } from '../file/project-scenario.ts';
import type { ScenarioInput } from '../file/schema.ts';
import { dateForCertificates, dateText } from './images/date.ts';
import { withImagesIf } from './images/run-images.ts';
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
  const { runImages } = options;
  const source = typeof given === 'string' ? fileOrProject(given, options.exitCodeFrom !== undefined) : given;
  if (source !== given && !runImages)
    throw new BadInput(`${given} is no scenario; to run it as a compose project, pass --run-images`);
  const flagged = overridesIn(options);
  const loaded = await loadWritten(source, flagged);
  const scenario = await withImagesIf(runImages, loaded.scenario);
  // It is written down even if it is the default, so that a saved failure ignores later certificates.
  const dateMs = scenario.dateMs ?? defaultDateOf(scenario);
  const isChosen = scenario.dateMs === undefined && dateMs !== undefined;
  const overrides = { ...flagged, ...(isChosen && { date: dateText(dateMs) }) };
  const written = { ...loaded.written, ...overrides, name: scenario.name, ...recordOf(scenario) };
  return { scenario: { ...scenario, dateMs }, written, source, overrides };
}

function overridesIn({ platform, date, exitCodeFrom, mustPass }: OpenOptions): Overrides {
  return Object.fromEntries(
    Object.entries({ platform, date, exitCodeFrom, mustPass }).filter(([, value]) => value !== undefined),
  );
}

/** Only Linux programs check certificates. Failures that were saved without a date had the default. */
function defaultDateOf(scenario: Scenario): number | undefined {
  if (scenario.linux === undefined || scenario.recorded !== undefined) return undefined;
  return dateForCertificates(scenario);
}
