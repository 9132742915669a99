// The result of a scenario as terminal text, CSV and a page.

import { judgeProperties } from '../runner/judging/properties.ts';
import type { PropertyTable } from '../runner/judging/properties.ts';
import { displayName, faultTitle } from '../runner/result.ts';
import type { ApplicationResult, ClientResult, ScenarioResult, StoryLine, Symptom } from '../runner/result.ts';
import { csvText } from './csv.ts';
import {
  debuggerPage,
  diagnosisLines,
  effectsList,
  effectsSection,
  exceptionsClause,
  holdsSection,
} from './explanation.ts';
import type { Overall } from './explanation.ts';
import { html, htmlPage, htmlTable, listSection } from './html.ts';
import type { Content, Markup } from './html.ts';
import { outputSection, outputTable } from './pod-output.ts';
import { propertyLines, propertySection } from './properties.ts';
import { chartLegend, replicaChart } from './replica-chart.ts';
import { plural, printable, textTable } from './table.ts';
import { clientRows, outageLines, trafficCharts } from './traffic.ts';

/** Of faults and of log lines, in the terminal. JSON and the page have the rest. */
const linesShownMax = 20;

const csvColumns = [
  'namespace',
  'kind',
  'name',
  'replicas',
  'minReady',
  'downtimeSeconds',
  'replicaSecondsMissing',
  'detectSeconds',
  'bindSeconds',
  'readySeconds',
  'recovered',
  'podsMoved',
  'budgetViolations',
] as const;

const clientColumns = [
  'requests',
  'success',
  'p50Ms',
  'p90Ms',
  'p99Ms',
  'attemptsPerRequest',
  'wasted',
  'recoverySeconds',
] as const;

export const scenarioText = (result: ScenarioResult): string => reportText(result, judgeProperties([result]));

export const scenarioPage = (result: ScenarioResult): string =>
  reportPage(result, judgeProperties([result]), { word: result.passed ? 'Passed' : 'Failed', reasons: [] });

/** One run, and the properties of all runs. */
export function reportText(result: ScenarioResult, table: PropertyTable): string {
  const faults = faultLines(result);
  const hidden = faults.splice(linesShownMax).length;
  const log = result.passed ? [] : logLines(result).slice(-linesShownMax);
  const sections = [
    [`${result.name}: ${summary(result)}`, ...indented([...faults, ...(hidden > 0 ? [`and ${hidden} more`] : [])])],
    result.applications.length === 0 ? [] : textTable(measureRows(result, (title) => title.toUpperCase())).split('\n'),
    result.traffic ? textTable(clientRows(result.traffic, (title) => title.toUpperCase())).split('\n') : [],
    result.traffic ? outageLines(result.traffic) : [],
    [`Time without a quorum: ${seconds(result.secondsWithoutQuorum)}${result.output ? " (Shoal's own)" : ''}`],
    controllerLines(result).map((line) => `Controller ${line}`),
    caveatsOf(result),
    (result.notes ?? []).map((note) => `Note: ${note}`),
    result.warnings.map((warning) => `Warning: ${warning}`),
    log.length === 0 ? [] : ['Controller log:', ...indented(log)],
    outputSection(result),
    effectsSection(result),
    holdsSection(result),
    ...symptomSections(result.symptoms),
    result.expectations.flatMap(({ passed, expected, actual, story = [] }) => [
      `${passed ? 'PASS' : 'FAIL'}  ${expected} (${actual})`,
      ...indented(storyLines(story)),
    ]),
    exceptionLines(result),
    diagnosisLines(result),
    result.repeats ? ['A second run of this seed was the same, call for call.'] : [],
    propertyLines(table),
  ];
  return sections
    .filter((lines) => lines.length > 0)
    .map((lines) => lines.map(printable).join('\n'))
    .join('\n\n');
}

/** One row for each application and client of each run. The clients' columns are there only with traffic, and `counts` only for real runs. */
export function scenarioCsv(results: readonly ScenarioResult[], { header = true } = {}): string {
  const more = results.some(({ traffic }) => traffic !== undefined) ? clientColumns : [];
  const isReal = results.some(({ real }) => real !== undefined);
  return csvText([
    ...(header
      ? [['scenario', 'seed', 'passed', ...csvColumns, 'secondsWithoutQuorum', ...more, ...(isReal ? ['counts'] : [])]]
      : []),
    ...results.flatMap(({ name, seed, passed, applications, traffic, secondsWithoutQuorum, real }) => {
      const subjects: Partial<Omit<ApplicationResult & ClientResult, 'timeline'>>[] = [
        ...applications,
        ...(traffic?.clients ?? []).map((client) => ({ ...client, kind: 'Client' })),
      ];
      return (subjects.length === 0 ? [null] : subjects).map((subject) => [
        name,
        seed,
        passed,
        ...csvColumns.map((column) => subject?.[column] ?? null),
        secondsWithoutQuorum,
        ...more.map((column) => subject?.[column] ?? null),
        ...(isReal ? [!real?.doubts.length] : []),
      ]);
    }),
  ]);
}

export function reportPage(result: ScenarioResult, table: PropertyTable, overall: Overall): string {
  const worstFirst = result.applications.toSorted(
    (a, b) => b.downtimeSeconds - a.downtimeSeconds || b.replicaSecondsMissing - a.replicaSecondsMissing,
  );
  const verdict = (passed: boolean): Markup =>
    passed ? html`<b class="good">Passed</b>` : html`<b class="bad">Failed</b>`;
  const { traffic } = result;
  const [doubt] = result.real?.doubts ?? [];
  const restartsOf = ({ namespace, kind, name }: ApplicationResult): readonly number[] =>
    traffic?.applications.find((each) => each.namespace === namespace && each.kind === kind && each.name === name)
      ?.restarts ?? [];
  const charts = html`<h2>Ready replicas over time</h2>${chartLegend}
    ${worstFirst.map(
      (application) => html`<figure>
      <figcaption><b>${displayName(application)}</b>
        <span class="muted">${application.kind} · downtime ${seconds(application.downtimeSeconds)}</span>${
          restartsOf(application).length > 0
            ? html` &ensp; <span class="bad">▲ ${plural(restartsOf(application).length, 'restart')}</span>`
            : ''
        }</figcaption>
      ${replicaChart(displayName(application), application.timeline, result, restartsOf(application))}</figure>`,
    )}
    <h2>Measures</h2>${htmlTable(measureRows(result))}`;
  const report = html`
    ${overall.summary ?? ''}${propertySection(table, overall.exampleOf)}
    ${listSection(
      'Symptoms',
      result.symptoms.map(({ message, story }) => html`<b class="bad">${message}</b>${storyList(story)}`),
    )}
    ${
      traffic === undefined
        ? ''
        : [
            outageLines(traffic).map((line) => html`<p class="bad">${line}</p>`),
            htmlTable(clientRows(traffic)),
            trafficCharts(traffic, result),
          ]
    }${worstFirst.length === 0 ? '' : charts}
    <p>Time without a quorum: ${seconds(result.secondsWithoutQuorum)}</p>
    ${listSection(
      'Expectations',
      result.expectations.map(
        ({ passed, expected, actual, story = [] }) =>
          html`${verdict(passed)} ${expected} <span class="muted">(${actual})</span>${storyList(story)}`,
      ),
    )}
    ${listSection('Warnings', [...result.warnings, ...caveatsOf(result)])}
    ${listSection('Notes', result.notes ?? [])}
    ${listSection('Controllers', controllerLines(result))}
    ${listSection('Faults', faultLines(result))}
    ${outputTable(result)}
    ${listSection('Controller log', logLines(result))}`;
  if (result.recording !== undefined) return debuggerPage(result, result.recording, summary(result), report, overall);
  const explanation = [
    diagnosisLines(result).map((line) => html`<p><b>${line}</b></p>`),
    result.effects?.length ? effectsList(result) : '',
  ];
  return htmlPage(
    `${result.name} · Shoal scenario`,
    html`
    <h1>${result.name}</h1>
    <p>${doubt === undefined ? headline(overall, table) : html`<b class="warn">Doesn't count</b>, because ${doubt}`} · ${summary(result)}</p>${explanation}${report}`,
  );
}

function headline({ word, reasons }: Overall, { properties }: PropertyTable): Content {
  if (word === 'Passed') return properties.length === 0 ? 'No expectations' : html`<b class="good">Passed</b>`;
  return html`<b class="bad">${word}</b>${reasons.length === 0 ? '' : `: ${reasons.join('; ')}`}`;
}

function seconds(value: number | null): string {
  if (value === null) return '-';
  return value > 0 && value < 0.1 ? '<0.1 s' : `${Number(value.toFixed(1))} s`;
}

const caveatsOf = ({ assumptions = [], notChecked = [] }: ScenarioResult): string[] => [
  ...assumptions.map((text) => `Assumed: ${text}`),
  ...notChecked.map(({ message }) => `Not checked: ${message}`),
];

const timeOf = ({ at }: StoryLine): string => (at < 0 ? 'set-up' : `${at.toFixed(1)} s`);

export const storyLines = (story: readonly StoryLine[]): string[] =>
  story.map((line) => `${timeOf(line).padStart(8)}  ${line.text}`);

/** A story that an earlier symptom has told is not repeated. */
export function symptomSections(symptoms: readonly Pick<Symptom, 'message' | 'story'>[]): string[][] {
  const told = new Set<string>();
  return symptoms.map(({ message, story }) => {
    const lines = storyLines(story),
      isNew = lines.length === 0 || lines.some((line) => !told.has(line));
    for (const line of lines) told.add(line);
    return [`Symptom: ${message}`, ...indented(isNew ? lines : ['for the reasons above'])];
  });
}

const storyList = (story: readonly StoryLine[]): Markup[] =>
  story.map(
    (line) => html`<div class="story"><span class="muted">${timeOf(line)}</span><span>${line.text}</span></div>`,
  );

const indented = (lines: readonly string[]): string[] => lines.map((line) => `  ${line}`);
const logLines = ({ log }: ScenarioResult): string[] => log.map(({ at, message }) => `${at.toFixed(3)} s  ${message}`);

const controllerLines = ({ controllers = [] }: ScenarioResult): string[] =>
  controllers.map(
    ({ name, writes, errors, lastError }) =>
      `${name}: ${plural(writes, 'write')}, ${plural(errors, 'error')}${lastError === null ? '' : `; the last: ${lastError}`}`,
  );

const summary = ({ seed, durationSeconds, faults, real, uncaughtExceptions }: ScenarioResult): string =>
  `seed ${seed}, ${seconds(durationSeconds)} ${real ? 'on real hosts' : 'simulated'}, ${plural(faults.length, 'fault')}${exceptionsClause(uncaughtExceptions)}`;

const exceptionLines = ({ passed, uncaughtExceptions: count }: ScenarioResult): string[] =>
  passed && count !== undefined
    ? [`No expectation failed, despite ${plural(count, 'uncaught exception')}. Only --strict fails on those.`]
    : [];

function faultLines({ faults, durationSeconds }: ScenarioResult): string[] {
  return faults.map((fault) => {
    const { from, to } = fault;
    const length = from < to && to < durationSeconds ? ` for ${seconds(to - from)}` : '';
    return `at ${seconds(from)} ${faultTitle(fault, false)}${length}${fault.aimed ? `, ${fault.how}` : ''}`;
  });
}

function measureRows({ applications }: ScenarioResult, style = (title: string) => title): (string | number)[][] {
  const header = [
    'Application',
    'Min ready',
    'Downtime',
    'Replica-s missing',
    'Detect',
    'Bind',
    'Ready',
    'Moved',
    'Budget violations',
  ];
  return [
    header.map(style),
    ...applications.map((each) => [
      displayName(each),
      `${each.minReady}/${each.replicas}`,
      `${!each.recovered && each.timeline.at(-1)?.ready === 0 ? 'over ' : ''}${seconds(each.downtimeSeconds)}`,
      each.replicaSecondsMissing.toFixed(1),
      seconds(each.detectSeconds),
      seconds(each.bindSeconds),
      each.recovered ? seconds(each.readySeconds) : 'not yet',
      each.podsMoved,
      each.budgetViolations,
    ]),
  ];
}
