// A check's report for people: as text, and as a page.

import { stringify } from 'yaml';
import { locator } from '../scenario/file/read.ts';
import { placeText } from '../scenario/file/manifests.ts';
import { html, htmlPage, listSection } from '../scenario/output/html.ts';
import { storyLines } from '../scenario/output/scenario.ts';
import { plural, printable } from '../scenario/output/table.ts';
import { nameOf } from './findings.ts';
import type { CheckFinding, CheckReport } from './findings.ts';

export function checkText(report: CheckReport): string {
  return [
    ...inFull(report).flatMap((finding) => [headingOf(finding), ...detailsOf(finding).map((line) => `  ${line}`), '']),
    ...sectionsOf(report).flatMap(([title, items]) =>
      items.length === 0 ? [] : [title, ...items.map((item) => `  - ${item}`), ''],
    ),
    ...summaryOf(report),
  ]
    .map(printable)
    .join('\n');
}

export function checkPage(report: CheckReport): string {
  const [scope, verdict] = summaryOf(report);
  const color = { passed: 'good', failed: 'bad', incomplete: 'warn' }[report.result];
  return htmlPage(
    `shoal check: ${report.result}`,
    html`<h1 class="${color}">${verdict}</h1><p>${scope}</p>
      ${inFull(report).map((each) => html`<h2 class="${each.fails ? 'bad' : 'warn'}">${headingOf(each)}</h2><pre>${detailsOf(each).join('\n')}</pre>`)}
      ${sectionsOf(report).map(([title, items]) => listSection(title, items))}
      ${listSection(
        'Played',
        report.plans.filter(({ isPlayed }) => isPlayed).map(({ title }) => title),
      )}`,
  );
}

const inFull = ({ findings }: CheckReport): CheckFinding[] =>
  findings.filter(
    ({ fails, severity, isKnown, waiver }) => fails || (severity !== 'note' && !isKnown && waiver === undefined),
  );

const headingOf = (finding: CheckFinding): string => `${finding.severity}: ${nameOf(finding)}`;

export const sentenceOf = ({ plan, message }: CheckFinding): string =>
  plan === undefined ? message : `With ${plan}, ${message}`;

export function detailsOf(finding: CheckFinding): string[] {
  const { place, field = [], story = [], advice, patch } = finding;
  const template = place?.file && place.template ? ` (${place.template})` : '';
  const yaml = patch?.map((each) => stringify(each, { version: '1.1', aliasDuplicateObjects: false })).join('---\n');
  return [
    sentenceOf(finding),
    ...(place === undefined ? [] : [`At ${locator(() => placeText(place) + template)(field)}`]),
    ...storyLines(story),
    ...(advice === undefined ? [] : [`Fix: ${advice}`]),
    ...(yaml === undefined
      ? []
      : [
          'Checked again with this patch, the finding is gone:',
          ...yaml
            .trimEnd()
            .split('\n')
            .map((line) => `    ${line}`),
        ]),
  ];
}

function sectionsOf(report: CheckReport): [title: string, items: readonly string[]][] {
  const told = inFull(report);
  const {
    waived = [],
    known = [],
    notes = [],
  } = Object.groupBy(
    report.findings.filter((each) => !told.includes(each)),
    ({ waiver, severity }) => (waiver !== undefined ? 'waived' : severity === 'note' ? 'notes' : 'known'),
  );
  const skipped = report.notChecked.map(({ message, object, waiver }) =>
    object === undefined
      ? message
      : `${message} (${waiver ? `waived: ${waiver}` : nameOf({ rule: 'not-checked', object })})`,
  );
  return [
    ['Also in the released version', known.map((each) => `${headingOf(each)}. ${sentenceOf(each)}`)],
    ['Waived', waived.map((each) => `${nameOf(each)}: ${each.waiver}`)],
    ['Waivers that match nothing', report.unusedWaivers],
    ['Notes', notes.map(sentenceOf)],
    ['Assumptions', report.assumptions],
    ['Not checked', skipped],
  ];
}

function summaryOf(report: CheckReport): [scope: string, verdict: string] {
  const { result, platform, plans, workloads, findings } = report;
  const counts = ['error', 'warning'].map((severity) =>
    plural(inFull(report).filter((each) => each.severity === severity).length, severity),
  );
  const accepted = findings.filter(
    ({ severity, isKnown, waiver }) => severity !== 'note' && (isKnown || waiver),
  ).length;
  const word = { passed: 'Passed', failed: 'Failed', incomplete: 'Not completely checked' }[result];
  return [
    `Played ${plans.filter(({ isPlayed }) => isPlayed).length} of ${plans.length} plans with ${plural(workloads.length, 'workload')} on a simulated ${platform === 'shoal' ? 'Shoal' : 'Kubernetes'}.`,
    `${word}: ${counts.join(', ')}${accepted > 0 ? `, and ${accepted} already released or waived` : ''}.`,
  ];
}
