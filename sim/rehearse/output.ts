// A rehearsal as terminal text, CSV and a page.

import { csvText } from '../output/csv.ts';
import { html, htmlPage, htmlTable, listSection } from '../output/html.ts';
import type { Markup } from '../output/html.ts';
import { chartLegend, replicaChart } from '../output/replica-chart.ts';
import { plural, printable, textTable } from '../output/table.ts';
import { impactsOn, severity, verdict, weakFrom } from './report.ts';
import type { Findings, Impact, Outcome, Rehearsal, RehearsedApplication } from './report.ts';

interface Ranked extends RehearsedApplication { readonly impacts: readonly Impact[] }

/** Failures listed in the terminal for one application. The other formats have them all. */
const impactsShownMax = 4;

export function rehearsalText(rehearsal: Rehearsal): string {
  const { fixes, assumptions } = rehearsal;
  const section = (title: string, lines: readonly string[]): string[] =>
    lines.length === 0 ? [] : [[title, ...lines.map((line) => `  ${line}`)].map(printable).join('\n')];
  const [header = [], ...rows] = overview(rehearsal);
  return [
    headline(rehearsal),
    rows.length === 0 ? 'There are no applications.' : textTable([header.map((title) => title.toUpperCase()), ...rows]),
    ...section('The quorum is lost when', quorumLosses(rehearsal)),
    ...ranked(rehearsal).flatMap(({ name, impacts }) => section(name, lastingImpacts(impacts))),
    ...section('Suggested fixes', fixes.flatMap(({ description, command }, i) =>
      [`${i + 1}. ${description}`, ...command === null ? [] : [`   ${command}`]])),
    ...section('Rehearsed again with these fixes', improvements(rehearsal)),
    ...section('Assumptions', assumptions),
  ].join('\n\n');
}

/** One row for each application and failure. An empty time means "until someone acts". */
export function rehearsalCsv({ applications, trials }: Rehearsal): string {
  return csvText([
    ['application', 'failure', 'verdict', 'downSeconds', 'degradedSeconds', 'quorumLost', 'why'],
    ...applications.flatMap((application) => trials.map(({ failure, outcomes, quorumLost }) => {
      const outcome = outcomes[application.id];
      const unaffected = isDown(application) ? null : 0;
      const { downSeconds = unaffected, degradedSeconds = unaffected, why = '' } = outcome ?? {};
      const result = verdictOf(application, outcome);
      return [application.id, failure.title, result, downSeconds, degradedSeconds, quorumLost, why];
    })),
  ]);
}

export function rehearsalPage(rehearsal: Rehearsal): string {
  return htmlPage('Shoal rehearsal', html`
    <h1>Rehearsal</h1>
    <p class="${rehearsal.survives ? 'good' : 'bad'}"><b>${headline(rehearsal)}</b></p>
    ${htmlTable(overview(rehearsal))}
    ${listSection('The quorum is lost when', quorumLosses(rehearsal))}
    ${listSection('Suggested fixes', rehearsal.fixes.map(({ description, command }) =>
      html`${description}${command === null ? '' : html`<pre>${command}</pre>`}`))}
    ${listSection('Rehearsed again with these fixes', improvements(rehearsal))}
    ${ranked(rehearsal).map(applicationSection)}
    ${listSection('Assumptions', rehearsal.assumptions)}`);
}

function applicationSection({ name, impacts }: Ranked): Markup {
  const [worst] = impacts;
  if (worst === undefined) return html``;
  const { failure: { kind, nodes }, durationSeconds } = worst.trial;
  const action = kind === 'drain' ? kind : 'kill';
  const fault = { action, target: nodes.join(', '), nodes, from: 0, to: durationSeconds } as const;
  const rows = impacts.map(({ trial, outcome }) => [
    trial.failure.title, html`<span class="${severity(outcome) >= weakFrom ? 'bad' : 'warn'}">${verdict(outcome)}</span>`,
    outcome.why,
  ]);
  return html`<h2>${name}</h2>${chartLegend}
    ${replicaChart(name, worst.outcome.timeline, { ...worst.trial, faults: [fault] })}
    ${htmlTable([['When', 'Result', 'Why'], ...rows])}`;
}

const headline = ({ survives, trials }: Findings): string =>
  `${survives ? 'The cluster survives all' : 'Weaknesses found in a rehearsal of'} ${plural(trials.length, 'failure')}.`;

const quorumLosses = ({ trials }: Findings): string[] =>
  trials.filter(({ quorumLost }) => quorumLost).map(({ failure }) => failure.title);

const isDown = ({ ready, replicas }: RehearsedApplication): boolean => ready === 0 && replicas > 0;

const verdictOf = (application: RehearsedApplication, outcome: Outcome | undefined): string =>
  isDown(application) ? 'already down' : verdict(outcome);

const ranked = ({ applications, trials }: Findings): Ranked[] => applications
  .map((application) => ({ ...application, impacts: impactsOn(application.id, trials) }))
  .sort((a, b) => severity(b.impacts[0]?.outcome) - severity(a.impacts[0]?.outcome));

function overview(findings: Findings): string[][] {
  return [['Application', 'Ready', 'Start-up', 'Worst case', 'When'], ...ranked(findings).map((application) => {
    const { name, ready, replicas, startup, impacts: [worst] } = application;
    return [
      name, `${ready}/${replicas}`, `${startup.seconds} s ${startup.source}`, verdictOf(application, worst?.outcome),
      worst?.trial.failure.title ?? '-',
    ];
  })];
}

/** Leaves out replicas that are simply replaced while others serve. */
function lastingImpacts(impacts: readonly Impact[]): string[] {
  const lines = impacts.filter(({ outcome }) => outcome.obstacle !== null || outcome.downSeconds !== 0)
    .map(({ trial, outcome }) => `${trial.failure.title}: ${verdict(outcome)} (${outcome.why})`);
  const hidden = lines.splice(impactsShownMax).length;
  return hidden === 0 ? lines : [...lines, `and ${hidden} more; see -o csv or --page`];
}

function improvements({ trials, afterFixes }: Rehearsal): string[] {
  if (afterFixes === null) return [];
  const changes = ranked(afterFixes).flatMap((application) => {
    const before = impactsOn(application.id, trials)[0]?.outcome, after = application.impacts[0]?.outcome;
    if (Math.max(severity(before), severity(after)) < weakFrom && !isDown(application)) return [];
    return `${application.name}: ${isDown(application) ? 'has no ready replica' : `${verdict(after)} at worst`}`;
  });
  const losses = quorumLosses(afterFixes).map((title) => `The quorum is still lost when ${title}.`);
  return [...changes, ...losses, afterFixes.survives ? headline(afterFixes) : 'Some weaknesses remain.'];
}
