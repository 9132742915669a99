// The text of an operator test's findings, and of its closing summary.

import { stripVTControlCharacters } from 'node:util';
import { plural, textTable } from '../scenario/output/table.ts';
import type { OperatorFault } from './records.ts';
import type { Attempt, Finding, SearchResult } from './search.ts';

const faultNames: Readonly<Record<OperatorFault['type'], string>> = {
  crash: 'crash after a write',
  'lost-reply': 'lost reply',
  'stale-view': 'stale view after a restart',
  'missed-events': 'missed events',
  downtime: 'downtime',
};

/** `command` repeats the finding. */
export function findingText({ number, fault, symptom, story, logFile, seen, runs }: Finding, command: string): string {
  const frequency = `${fault === null ? 'This happened' : 'The fault had this result'} in ${seen} of ${plural(runs, 'run')}.`;
  const body = [...story, '', frequency, `Repeat it:  ${command}`, `Output:     ${logFile}`].join('\n');
  return stripVTControlCharacters(`Finding ${number}: ${symptom.headline}\n\n${body.replace(/^(?=.)/gm, '  ')}\n`);
}

export function summaryText({ attempts, findings, notes }: SearchResult, elapsed: string): string {
  const faulty = attempts.filter(({ fault }) => fault !== null);
  const count = (among: readonly Attempt[], outcome: Attempt['outcome']): number =>
    among.filter((each) => each.outcome === outcome).length;
  const rows = Object.entries(faultNames).flatMap(([type, name]) => {
    const group = faulty.filter(({ fault }) => fault?.type === type);
    return group.length === 0
      ? []
      : [[name, ...(['passed', 'failed', 'not-reached', 'not-tried'] as const).map((each) => count(group, each))]];
  });
  const untried = count(faulty, 'not-tried'),
    tried = count(faulty, 'passed') + count(faulty, 'failed');
  const alike = faulty.flatMap(({ fault, title, finding }) =>
    finding === undefined || finding.fault === fault || finding.fault === null
      ? []
      : `Finding ${finding.number} also follows from: ${title}`,
  );
  const verdict = findings.length === 0 ? 'No findings' : plural(findings.length, 'finding');
  return [
    ...(rows.length === 0 ? [] : [textTable([['FAULT', 'PASSED', 'FAILED', 'NOT REACHED', 'NOT TRIED'], ...rows]), '']),
    ...alike,
    ...notes,
    ...(untried === 0
      ? []
      : [
          `${plural(untried, 'less likely fault')} not tried; the JUnit file lists them. A larger --budget tries more.`,
        ]),
    faulty.length === 0
      ? `${verdict} without faults, in ${elapsed}.`
      : `${verdict} under ${tried} of ${plural(faulty.length, 'fault')}, in ${elapsed}.`,
  ].join('\n');
}
