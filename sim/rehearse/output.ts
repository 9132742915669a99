// A rehearsal as terminal text, CSV and a page.

import { csvText } from '../scenario/output/csv.ts';
import { html, htmlPage, htmlTable, listSection } from '../scenario/output/html.ts';
import type { Markup } from '../scenario/output/html.ts';
import { chartLegend, replicaChart } from '../scenario/output/replica-chart.ts';
import { plural, printable, textTable } from '../scenario/output/table.ts';
import { shortPath } from './copy/types.ts';
import { impactsOn, isAlreadyDown as isDown, severity, verdict, weakFrom } from './report.ts';
import type { Findings, Impact, Outcome, Rehearsal, RehearsedApplication } from './report.ts';

interface Ranked extends RehearsedApplication {
  readonly impacts: readonly Impact[];
}

/** Failures listed in the terminal for one application. The other formats have them all. */
const impactsShownMax = 4;

export function rehearsalText(rehearsal: Rehearsal): string {
  const { fixes, assumptions, unknowns = [], cautions = [] } = rehearsal;
  const section = (title: string, lines: readonly string[]): string[] =>
    lines.length === 0 ? [] : [[title, ...lines.map((line) => `  ${line}`)].map(printable).join('\n')];
  const [header = [], ...rows] = overview(rehearsal);
  return [
    headline(rehearsal),
    rows.length === 0 ? 'There are no applications.' : textTable([header.map((title) => title.toUpperCase()), ...rows]),
    ...section('The quorum is lost when', quorumLosses(rehearsal)),
    ...ranked(rehearsal).flatMap(({ name, impacts }) => section(name, lastingImpacts(impacts))),
    ...section('Could not be judged', unknowns),
    ...section('Cautions', cautions),
    ...section(
      'Suggested fixes',
      fixes.flatMap(({ description, command }, i) => [
        `${i + 1}. ${description}`,
        ...(command === null ? [] : [`   ${command}`]),
      ]),
    ),
    ...section('Rehearsed again with these fixes', improvements(rehearsal)),
    ...section('What applications need', requirements(rehearsal)),
    ...section('Assumptions', assumptions),
  ].join('\n\n');
}

/** One row for each application and failure. An empty time means "until someone acts". */
export function rehearsalCsv({ applications, trials }: Rehearsal): string {
  return csvText([
    ['application', 'failure', 'verdict', 'downSeconds', 'degradedSeconds', 'quorumLost', 'why'],
    ...applications.flatMap((application) =>
      trials.map(({ failure, outcomes, quorumLost }) => {
        const outcome = outcomes[application.id];
        const unaffected = isDown(application) ? null : 0;
        const { downSeconds = unaffected, degradedSeconds = unaffected, why = '' } = outcome ?? {};
        const result = verdictOf(application, outcome);
        return [application.id, failure.title, result, downSeconds, degradedSeconds, quorumLost, why];
      }),
    ),
  ]);
}

export function rehearsalPage(rehearsal: Rehearsal): string {
  return htmlPage(
    'Shoal rehearsal',
    html`
    <h1>Rehearsal</h1>
    <p class="${rehearsal.survives ? 'good' : 'bad'}"><b>${headline(rehearsal)}</b></p>
    ${htmlTable(overview(rehearsal))}
    ${listSection('The quorum is lost when', quorumLosses(rehearsal))}
    ${listSection('Could not be judged', rehearsal.unknowns ?? [])}
    ${listSection('Cautions', rehearsal.cautions ?? [])}
    ${listSection(
      'Suggested fixes',
      rehearsal.fixes.map(
        ({ description, command }) => html`${description}${command === null ? '' : html`<pre>${command}</pre>`}`,
      ),
    )}
    ${listSection('Rehearsed again with these fixes', improvements(rehearsal))}
    ${ranked(rehearsal).map(applicationSection)}
    ${listSection('What applications need', requirements(rehearsal))}
    ${listSection('Assumptions', rehearsal.assumptions)}`,
  );
}

function applicationSection({ name, impacts }: Ranked): Markup {
  const [worst] = impacts;
  if (worst === undefined) return html``;
  const {
    failure: { kind, nodes },
    durationSeconds,
  } = worst.trial;
  const action = kind === 'drain' ? kind : 'kill';
  const fault = { action, target: nodes.join(', '), nodes, from: 0, to: durationSeconds } as const;
  const rows = impacts.map(({ trial, outcome }) => [
    trial.failure.title,
    html`<span class="${severity(outcome) >= weakFrom ? 'bad' : 'warn'}">${verdict(outcome)}</span>`,
    outcome.why,
  ]);
  return html`<h2>${name}</h2>${chartLegend}
    ${replicaChart(name, worst.outcome.timeline, { ...worst.trial, faults: kind === 'change' ? [] : [fault] })}
    ${htmlTable([['When', 'Result', 'Why'], ...rows])}`;
}

function headline({ survives, result, trials, namespaces }: Findings & Pick<Rehearsal, 'namespaces'>): string {
  const lost = trials.filter(({ failure }) => failure.kind !== 'change'),
    change = lost.length < trials.length ? 'the change and ' : '';
  const [only] = lost.length === 1 ? lost : [],
    where = namespaces && `the namespace${namespaces.length === 1 ? '' : 's'} ${namespaces.join(', ')}`;
  const counted = only === undefined ? plural(lost.length, 'failure') : `1 failure (${only.failure.title})`,
    failures = `${change}${counted}`;
  if (survives)
    return `${where === undefined ? 'The cluster' : `Every application in ${where}`} survives ${change}${only ? '' : 'all '}${counted}.`;
  const scope = where === undefined ? '' : `, for ${where}`;
  if (result === 'unknown')
    return `Unknown: a rehearsal of ${failures}${scope} found no weakness, but could not judge everything.`;
  return `Weaknesses found in a rehearsal of ${failures}${scope}.`;
}

function requirements({ applications }: Findings): string[] {
  return applications.flatMap(({ name, needs, dependsOn = [], autoscaler, stopSeconds = 0 }) => {
    const facts = [
      ...(needs === undefined ? [] : [`needs ${plural(needs.replicas, 'replica')} (${needs.source})`]),
      ...(autoscaler === undefined ? [] : [`its autoscaler keeps ${autoscaler.min} to ${autoscaler.max} replicas`]),
      ...(dependsOn.length === 0
        ? []
        : [`depends on ${dependsOn.map(({ service }) => shortPath(service)).join(', ')} (${dependsOn[0]?.source})`]),
      ...(stopSeconds === 0 ? [] : [`takes up to ${stopSeconds} s to stop`]),
    ];
    return facts.length === 0 ? [] : `${name}: ${facts.join('; ')}`;
  });
}

const quorumLosses = ({ trials }: Findings): string[] =>
  trials.filter(({ quorumLost }) => quorumLost).map(({ failure }) => failure.title);

const verdictOf = (application: RehearsedApplication, outcome: Outcome | undefined): string =>
  isDown(application) ? 'already down' : verdict(outcome);

const ranked = ({ applications, trials }: Findings): Ranked[] =>
  applications
    .map((application) => ({ ...application, impacts: impactsOn(application.id, trials) }))
    .sort(
      (a, b) =>
        Number(isDown(b)) - Number(isDown(a)) || severity(b.impacts[0]?.outcome) - severity(a.impacts[0]?.outcome),
    );

function overview(findings: Findings): string[][] {
  return [
    ['Application', 'Ready', 'Start-up', 'Worst case', 'When'],
    ...ranked(findings).map((application) => {
      const {
        name,
        ready,
        replicas,
        startup,
        impacts: [worst],
      } = application;
      return [
        name,
        `${ready}/${replicas}`,
        `${startup.seconds} s ${startup.source}`,
        verdictOf(application, worst?.outcome),
        worst?.trial.failure.title ?? '-',
      ];
    }),
  ];
}

/** Leaves out replicas that are simply replaced while others serve. Each different verdict is shown before any repeats. */
function lastingImpacts(impacts: readonly Impact[]): string[] {
  const lasting = impacts.filter(({ outcome }) => outcome.obstacle !== null || severity(outcome) >= weakFrom);
  const sort = ({ trial, outcome }: Impact): string =>
    trial.failure.kind === 'change' ? 'change' : verdict(outcome).replace(/\d+/, '');
  const firsts = [...Map.groupBy(lasting, sort).values()].map(([first]) => first);
  const shown = new Set([...new Set([...firsts, ...lasting])].slice(0, impactsShownMax));
  const lines = lasting
    .filter((impact) => shown.has(impact))
    .map(({ trial, outcome }) => `${trial.failure.title}: ${verdict(outcome)} (${outcome.why})`);
  const hidden = lasting.length - lines.length;
  return hidden === 0 ? lines : [...lines, `and ${hidden} more; see -o csv or --page`];
}

function improvements({ trials, afterFixes, namespaces }: Rehearsal): string[] {
  if (afterFixes === null) return [];
  const changes = ranked(afterFixes).flatMap((application) => {
    const before = impactsOn(application.id, trials)[0]?.outcome,
      after = application.impacts[0]?.outcome;
    if (Math.max(severity(before), severity(after)) < weakFrom && !isDown(application)) return [];
    return `${application.name}: ${isDown(application) ? 'has no ready replica' : `${verdict(after)} at worst`}`;
  });
  const losses = quorumLosses(afterFixes).map((title) => `The quorum is still lost when ${title}.`);
  const isWeak = !afterFixes.survives && afterFixes.result !== 'unknown';
  return [
    ...changes,
    ...losses,
    isWeak ? 'Some weaknesses remain.' : headline({ ...afterFixes, ...(namespaces && { namespaces }) }),
  ];
}
