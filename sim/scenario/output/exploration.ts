// The report of a search.

import type { Exploration } from '../explore/search.ts';
import type { PropertyTable } from '../runner/properties.ts';
import { replayFlagOf } from '../runner/run-images.ts';
import { effectsSection } from './explanation.ts';
import { outputSection } from './pod-output.ts';
import { symptomSections } from './scenario.ts';
import { plural, printable, textTable } from './table.ts';

/** `files` has the saved findings. */
export function explorationText(exploration: Exploration, files: readonly string[]): string {
  const { findings, notes, runNotes = [], warnings, notChecked } = exploration;
  return [
    ...findings.flatMap(({ failures, result, scenario }, i) => [
      `Finding ${i + 1}. Repeat it with \`shoal sim run ${files[i]}${replayFlagOf(scenario)} --strict\`.`,
      ...symptomSections(failures).flat(),
      ...(result === undefined ? [] : [...outputSection(result), ...effectsSection(result)]),
      ...(result?.repeats === false ? result.warnings.map((warning) => `Warning: ${warning}`) : []),
      '',
    ]),
    ...[...notes, ...runNotes].flatMap((note) => [`Note: ${note}.`, '']),
    ...warnings.flatMap((warning) => [`Warning: ${warning}`, '']),
    ...notChecked.flatMap(({ message }) => [`Not checked: ${message}`, '']),
    ...(exploration.isTestTemplate ? drawnPlanLines(exploration) : planLines(exploration)),
  ]
    .map(printable)
    .join('\n');
}

/** Shrinking changes a failure's time and details. This table has those of the saved run, which the user will repeat. */
export function tableOfSavedRuns({ table, findings }: Exploration): PropertyTable {
  const saved = findings.flatMap(({ failures }) => failures);
  const properties = table.properties.map((property) => {
    const failure = saved.find(({ key }) => key === property.failure?.key);
    return failure === undefined ? property : { ...property, failure };
  });
  return { ...table, properties };
}

function planLines(exploration: Exploration): string[] {
  const { coverage, platform, assumptions } = exploration;
  const hasPrograms = coverage.some(({ plans }) => plans.includes('bad network'));
  const left = coverage.reduce((sum, { tried, known }) => sum + known - tried, 0);
  const missed = coverage.reduce((sum, each) => sum + (each.missed ?? 0), 0);
  return [
    `Played as ${platform === 'shoal' ? 'Shoal' : 'Kubernetes'}, with its timings unless a scenario sets others.`,
    ...assumptions.map((text) => `Assumed: ${text}`),
    '',
    ...textTable([
      ['PLANS', 'TRIED', 'KNOWN'],
      ...coverage.map(({ plans, tried, known }) => [plans, tried, known]),
    ]).split('\n'),
    '',
    summaryOf(exploration),
    left === 0 ? 'Every plan was tried.' : `Not tried: ${plural(left, 'plan')}, and those that would follow from them.`,
    ...(missed === 0 ? [] : [`Of those, ${missed} ran, but found no pod or line to hit.`]),
    `It never tries faults that last for good${hasPrograms ? '' : ', slow pods or lossy links'}.`,
  ];
}

function drawnPlanLines(exploration: Exploration): string[] {
  const rows = exploration.coverage.map(({ plans, known }) => [plans, known]);
  return [...textTable([['FAULTS', 'RUNS'], ...rows]).split('\n'), '', summaryOf(exploration)];
}

const summaryOf = ({ findings, runs, seed }: Exploration): string =>
  `${plural(findings.length, 'finding')} in ${plural(runs, 'run')}; --seed ${seed} --runs ${runs} repeats this search.`;
