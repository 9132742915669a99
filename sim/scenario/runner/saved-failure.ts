// What a saved failure records besides its scenario, and what a replay says if that no longer fits.

import { thisRelease } from '../../../cluster/release.ts';
import { hasJavaScript } from '../file/load.ts';
import type { Scenario } from '../file/load.ts';
import type { ScenarioInput } from '../file/schema.ts';
import { failuresOf, mainFailureOf } from './judging/failures.ts';
import type { ScenarioResult } from './result.ts';

/** The only one whose failures have a record, but no release in it. */
const releaseBeforeRecords = '0.9.0';
/** Failures record only other architectures, so releases that had only this one can still read its failures. */
const usualArchitecture = 'amd64';

/** What a run depends on besides its scenario. */
export function recordOf(scenario: Scenario): Pick<ScenarioInput, 'cpus' | 'holds' | 'recorded'> {
  const { linux, cpus, holds, isOldFailure } = scenario;
  const versions = { release: thisRelease.version, ...(hasJavaScript(scenario) && { node: process.version }) };
  if (linux === undefined) return { recorded: versions };
  const images = Object.fromEntries([...linux.images].map(([name, { digest }]) => [name, digest]));
  const { computer, architecture } = linux;
  const origin = { computer, ...(architecture !== usualArchitecture && { architecture }) };
  // The lack of `cpus` is what keeps an old failure's programs in their old surroundings.
  return { ...(!isOldFailure && { cpus, holds }), recorded: { ...versions, ...origin, images } };
}

/** Records the main one of the failures with these keys. A run that ended early has no result. */
export function withViolation(
  scenario: ScenarioInput,
  keys: readonly string[],
  { symptoms, expectations }: Pick<ScenarioResult, 'symptoms' | 'expectations'> = { symptoms: [], expectations: [] },
): ScenarioInput {
  const failed = mainFailureOf({
    symptoms: [],
    expectations: expectations.filter((each) => keys.includes(each.expected)),
  });
  const isSymptom = failed === undefined && symptoms.length > 0;
  const violation = failed?.key ?? keys[0];
  return { ...scenario, recorded: { ...scenario.recorded, violation, ...(isSymptom && { isSymptom }) } };
}

/** The flag with which a saved scenario is run, after a space. */
export const replayFlagOf = ({ recorded }: ScenarioInput): string =>
  recorded?.images === undefined ? '' : ' --run-images';

export const replayWarnings = (scenario: Scenario, result: Omit<ScenarioResult, 'trace'>): string[] => [
  ...differencesOf(scenario).map((difference) => `the saved failure may not repeat: ${difference}`),
  ...missingViolation(scenario, result),
];

function differencesOf({ linux, recorded }: Scenario): string[] {
  if (linux === undefined || recorded?.images === undefined) return [];
  const { architecture = usualArchitecture } = recorded;
  if (architecture !== linux.architecture) {
    const reason = 'where programs make other system calls; search again here, or replay it there';
    return [`it was found on ${architecture}, and this computer is ${linux.architecture}, ${reason}`];
  }
  const differences = Object.entries(recorded.images).flatMap(([name, saved]) => {
    const digest = linux.images.get(name)?.digest ?? saved;
    return digest === saved ? [] : `the image ${name} was ${saved}, and now is ${digest}`;
  });
  if (recorded.computer !== undefined && recorded.computer !== linux.computer)
    differences.push(`it was found with ${recorded.computer}, and this is ${linux.computer}`);
  return differences;
}

/** Another release or Node.js draws other timings from the same seed, so a pass under it proves no fix. */
function missingViolation({ recorded, seed }: Scenario, result: Omit<ScenarioResult, 'trace'>): string[] {
  if (recorded === undefined || result.seed !== seed) return [];
  const { release = releaseBeforeRecords, node = process.version, violation } = recorded;
  const isSameRelease = release === thisRelease.version;
  if (isSameRelease && node === process.version) return [];
  const keys = failuresOf(result).map(({ key }) => key);
  if (violation === undefined ? !result.passed : keys.includes(violation)) return [];
  const what =
    violation === undefined ? 'a failure here, but this run passes' : `"${violation}" here, but this run does not`;
  const change = isSameRelease
    ? `a run on Node.js ${node} found ${what}; a seed may run differently on ${process.version}`
    : `release ${release} found ${what}; a seed runs differently in ${thisRelease.version}`;
  return [`${change}, so search again before you trust that`];
}
