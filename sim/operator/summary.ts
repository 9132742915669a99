// The text of an operator test's findings, and of its closing summary.

import { stripVTControlCharacters } from 'node:util';
import { plural, textTable } from '../scenario/output/table.ts';
import type { OperatorFault } from './records.ts';
import type { Attempt, Finding, SearchResult } from './search.ts';

const faultNames: Readonly<Record<OperatorFault['type'], string>> = {
  crash: 'crash after a write',
  'lost-reply': 'lost reply',
  refusal: 'refused write',
  'watch-lag': 'lagging watch',
  'stale-view': 'stale view after a restart',
  'missed-events': 'missed events',
  downtime: 'downtime',
  'two-instances': 'two instances',
  'early-step': 'step during a pass',
  'foreign-deletion': 'object deleted by others',
  'foreign-edit': 'object edited by others',
};

export function untriedText(attempts: readonly Attempt[]): string {
  const untried = attempts.filter(({ outcome }) => outcome === 'not-tried');
  const critical = untried.filter(({ isCritical }) => isCritical).length;
  const risk = critical === 0 ? '' : `, of which ${critical} could expose a wrong deletion or a duplicate`;
  return `Not tried: ${untried.length} of ${plural(attempts.length - 1, 'fault')}${risk}.`;
}

/** `command` repeats the finding. */
export function findingText(
  { number, fault, symptom, story, logFile, seen, runs, isWaived }: Finding,
  command: string,
): string {
  const frequency = `${fault === null ? 'This happened' : 'The fault had this result'} in ${seen} of ${plural(runs, 'run')}.`;
  const body = [...story, '', frequency, `Repeat it:  ${command}`, `Output:     ${logFile}`].join('\n');
  return stripVTControlCharacters(
    `Finding ${number}${isWaived ? ' (waived)' : ''}: ${symptom.headline}\n\n${body.replace(/^(?=.)/gm, '  ')}\n`,
  );
}

export function summaryText({ attempts, findings, notes, isTroubled }: SearchResult, elapsed: string): string {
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
  const waived = findings.filter(({ isWaived }) => isWaived).length;
  const open = findings.length - waived;
  const verdict = `${open === 0 ? 'No findings' : plural(open, 'finding')}${waived === 0 ? '' : ` and ${waived} waived`}`;
  const caveats = [
    untried === 0 ? '' : ` ${untriedText(attempts)} A larger --budget tries more.`,
    isTroubled === true ? ' The operator met errors even without faults, and may not have done its work.' : '',
  ].join('');
  return [
    ...(rows.length === 0 ? [] : [textTable([['FAULT', 'PASSED', 'FAILED', 'NOT REACHED', 'NOT TRIED'], ...rows]), '']),
    ...alike,
    ...notes,
    faulty.length === 0
      ? `${verdict} without faults, in ${elapsed}.${caveats}`
      : `${verdict} under ${tried} of ${plural(faulty.length, 'fault')}, in ${elapsed}.${caveats}`,
  ].join('\n');
}
