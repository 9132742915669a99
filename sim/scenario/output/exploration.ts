// The report of a search.

import type { ChaosAccount } from '../explore/chaos-account.ts';
import type { Exploration } from '../explore/search.ts';
import type { PropertyTable } from '../runner/judging/properties.ts';
import type { ScenarioResult } from '../runner/result.ts';
import { replayFlagOf } from '../runner/saved-failure.ts';
import { diagnosisLines, effectsSection, holdsSection } from './explanation.ts';
import { html, listSection } from './html.ts';
import type { Content } from './html.ts';
import { outputSection } from './pod-output.ts';
import { missedClause } from './properties.ts';
import type { ExampleOf } from './properties.ts';
import { symptomSections } from './scenario.ts';
import { plural, printable, textTable } from './table.ts';

/** `files` has the saved findings. The first `told` of those have been reported already. */
export function explorationText(exploration: Exploration, files: readonly string[], told = 0): string {
  return [
    ...exploration.findings
      .slice(told)
      .flatMap(({ failures, result, scenario, mayShrinkFurther }, i) => [
        `Finding ${told + i + 1}. Repeat it with \`shoal sim replay ${files[told + i]}\`.`,
        ...symptomSections(failures).flat(),
        ...(result === undefined
          ? []
          : [...outputSection(result), ...effectsSection(result), ...holdsSection(result), ...diagnosisLines(result)]),
        ...(result === undefined ? [] : warningsOfFinding(result, exploration).map((warning) => `Warning: ${warning}`)),
        ...(mayShrinkFurther
          ? [`Shrinking stopped early. To go on, run \`shoal sim shrink ${files[told + i]}${replayFlagOf(scenario)}\`.`]
          : []),
        '',
      ]),
    ...closingLines(exploration),
  ]
    .map(printable)
    .join('\n');
}

/** For the page, which goes on with the first finding's run, or else with the scenario as it is written. */
export function explorationSummary(exploration: Exploration, files: readonly string[]): Content {
  const items = exploration.findings.map(
    ({ failures }, i) =>
      html`<code>${files[i] ?? ''}</code>${failures.map(({ message }) => html`<pre>${message}</pre>`)}`,
  );
  return html`${listSection('Findings', items)}
    ${items.length > 1 ? html`<p>The rest of this page is about the first that has a run. <code>shoal sim replay FILE --page PAGE.html</code> writes the page of another.</p>` : ''}
    <h2>The search</h2><pre>${closingLines(exploration).join('\n')}</pre>`;
}

/** A seed alone doesn't repeat a run of a search. */
export function fileOfProperty({ findings }: Pick<Exploration, 'findings'>, files: readonly string[]): ExampleOf {
  return ({ failure, run }) => {
    const index = findings.findIndex(({ failures }) => failures.some(({ key }) => key === failure?.key));
    return files[index] ?? (run === undefined ? undefined : `run ${run}`);
  };
}

/** Those that the search as a whole doesn't have, such as that the failure may not repeat. */
const warningsOfFinding = (result: ScenarioResult, { warnings }: Exploration): string[] =>
  result.warnings.filter((warning) => !warnings.includes(warning));

function closingLines(exploration: Exploration): string[] {
  const { notes, runNotes = [], warnings, notChecked, table, verdict, findings } = exploration;
  const told = findings.flatMap(({ failures }) => failures.map(({ message }) => message));
  const untold = verdict.problems.filter(({ kind, message }) => kind === 'failure' && !told.includes(message));
  const missed = missedClause(table);
  return [
    ...[...notes, ...runNotes].flatMap((note) => [`Note: ${note}.`, '']),
    ...warnings.flatMap((warning) => [`Warning: ${warning}`, '']),
    ...notChecked.flatMap(({ message }) => [`Not checked: ${message}`, '']),
    ...(exploration.chaos ? chaosLines(exploration.chaos) : []),
    ...(exploration.isTestTemplate ? [summaryOf(exploration)] : planLines(exploration)),
    ...(missed === undefined ? [] : [`Failed: ${missed}.`]),
    ...untold.map(({ message }) => `Failed: ${message}.`),
  ];
}

/** Shrinking changes a failure's time and details. This table has those of the saved run, which the user will repeat. */
export function tableOfSavedRuns({ table, findings }: Exploration): PropertyTable {
  const saved = findings.flatMap(({ failures, result }) =>
    failures.map(({ key, message }) => {
      const failed = result?.expectations.find(({ expected, passed }) => expected === key && !passed);
      return { key, message: failed?.actual ?? message };
    }),
  );
  const properties = table.properties.map((property) => {
    const failure = saved.find(({ key }) => key === property.failure?.key);
    return failure === undefined ? property : { ...property, failure };
  });
  return { ...table, properties };
}

function planLines(exploration: Exploration): string[] {
  const { coverage, platform, assumptions, hasPrograms } = exploration;
  const left = coverage.reduce((sum, { tried, known }) => sum + known - tried, 0);
  const missed = coverage.reduce((sum, each) => sum + (each.missed ?? 0), 0);
  return [
    `Played as ${platform === 'shoal' ? 'Shoal' : 'Kubernetes'}, with its timings unless a scenario sets others.`,
    ...assumptions.map((text) => `Assumed: ${text}`),
    '',
    ...textTable([
      ['PLANS', 'TRIED', 'POSSIBLE SO FAR'],
      ...coverage.map(({ plans, tried, known }) => [plans, tried, known]),
    ]).split('\n'),
    '',
    summaryOf(exploration),
    ...(left > 0 ? [`Not tried: ${plural(left, 'plan')}, and those that would follow from them.`] : []),
    ...(left === 0 && !hasPrograms ? ['Every plan was tried.'] : []),
    ...(missed === 0 ? [] : [`Of those, ${missed} ran, but found no pod or line to hit.`]),
    `The search tries no permanent faults${hasPrograms ? '' : ', slow pods or lossy links'}.`,
  ];
}

function chaosLines({ kinds, leftOut, heldThreads, eventKinds, lateEventKinds }: ChaosAccount): string[] {
  const rows = Object.entries(kinds).map(([kind, count]) => [kind.replace('-', ' '), count.faults, count.whileWorking]);
  if (rows.length === 0) return [];
  const novelty =
    lateEventKinds === 0
      ? 'None was new in the last quarter of the faults.'
      : `New ones were still appearing (${lateEventKinds} in the last runs), so a longer search may find more.`;
  return [
    ...textTable([['FAULTS', 'STRUCK', 'WHILE THE APPLICATION WORKED'], ...rows]).split('\n'),
    '',
    ...(heldThreads === 0 ? [] : [`Threads were also held for a moment, ${plural(heldThreads, 'time')}.`]),
    `The programs showed ${plural(eventKinds, 'kind')} of event. ${novelty}`,
    ...(leftOut.length === 0 ? [] : [`Left out, because sound programs may fail under them: --also ${leftOut.join()}`]),
    '',
  ];
}

const summaryOf = ({ findings, runs, seed }: Exploration): string =>
  `${plural(findings.length, 'finding')} in ${plural(runs, 'run')}; --seed ${seed} --runs ${runs} repeats this search.`;
