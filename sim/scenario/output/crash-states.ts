// The report of a search for crash states.

import type { CrashAccount, CrashFinding } from '../explore/crash-search/account.ts';
import { coverageText } from '../explore/crash-search/coverage.ts';
import { lengthOfTime } from '../runner/explain/phrases.ts';
import { plural, printable } from './table.ts';

/** A shorter lower bound for a window says nothing, but would make it look harmless. */
const lowerBoundMsMin = 1;
const unknownWindow = 'unknown, since the search did not find its ends';

/** `files` has the command's saved findings. */
export function crashStatesLines(account: CrashAccount, files: readonly string[]): string[] {
  const { findings, notes, warnings, obstacle } = account;
  if (obstacle !== undefined) return `No crash state was tried: ${obstacle}`.split('\n').map(printable);
  return [
    ...findings.flatMap((finding) => [...findingLines(finding, files[finding.index] ?? ''), '']),
    ...notes.flatMap((note) => [`Note: ${note}.`, '']),
    ...warnings.flatMap((warning) => [`Warning: ${warning}`, '']),
    ...summaryLines(account),
  ].map(printable);
}

function findingLines(finding: CrashFinding, file: string): string[] {
  const { text, said, logged, symptom, crash, step, states } = finding;
  const rows = [
    ['After', crash],
    ['Step', step ?? ''],
    [symptom === 'does not start' ? 'It said' : 'Got', said],
    [logged?.isEarlier ? 'Earlier' : 'Logged', logged === undefined ? '' : `${logged.service}: ${logged.line}`],
    ['Takes', takesText(finding)],
    ['Applies', reachText(finding)],
    ['Window', windowText(finding)],
    ['Repeat', file && `shoal sim replay ${file}`],
    ['Files', file && `shoal sim run ${file} --run-images --copy-to FOLDER`],
  ];
  return [
    `Finding ${finding.index + 1}, in ${plural(states, 'state')}: ${text}.`,
    ...rows.filter(([, value]) => value !== '').map(([label, value]) => `  ${`${label}:`.padEnd(9)}${value}`),
  ];
}

const needsText = {
  kill: 'only a kill, so a backup can have it too',
  'power cut': 'a power cut or a failover',
  zeros: 'a power cut on a file system without a data journal',
} as const;

const dockerNeedsText = { ...needsText, kill: 'only a kill', 'power cut': 'a power cut' } as const;

function takesText({ needs, window, reach }: CrashFinding): string {
  const text = reach?.failover === false ? dockerNeedsText[needs] : needsText[needs];
  if (needs === 'kill' || window.isExact) return text;
  return `${text}; the search ended before it had tried milder crashes`;
}

const dockerCauseText = {
  'kept files': 'a restart on Docker, which keeps the files of a container, but not to a failover',
  'start order': 'a restart on Docker, which ignores depends_on after a reboot, but not to a failover',
} as const;

function reachText({ reach, dockerCause }: CrashFinding): string {
  if (reach === undefined) return '';
  if (dockerCause !== undefined) return `to ${dockerCauseText[dockerCause]}`;
  if (reach.failover === null) return 'to a restart on Docker; a failover was not tried';
  if (reach.docker === null) return 'to a failover; a restart on Docker was not tried';
  return reach.docker ? 'to both a restart on Docker and a failover' : 'to a failover, but not to a restart on Docker';
}

/** Docker has no claims. */
function dockerWindowText({ needs, window: { localMs, isExact } }: CrashFinding): string {
  if (localMs === null) return 'from then on';
  if (needs !== 'kill') return `up to ${lengthOfTime(localMs)}`;
  if (isExact) return lengthOfTime(localMs);
  return localMs < lowerBoundMsMin ? unknownWindow : `at least ${lengthOfTime(localMs)}`;
}

function windowText(finding: CrashFinding): string {
  const { needs, reach, window } = finding;
  const { localMs, replicatedMs, isExact } = window;
  if (reach?.failover === false) return dockerWindowText(finding);
  if (localMs === null || replicatedMs === null) return 'from then on, on a local and on a replicated claim';
  if (needs === 'kill' && isExact) return `${lengthOfTime(localMs)}, on a local and on a replicated claim`;
  if (needs === 'kill')
    return localMs < lowerBoundMsMin
      ? unknownWindow
      : `at least ${lengthOfTime(localMs)}, on a local and on a replicated claim`;
  const replicated =
    needs === 'zeros'
      ? 'on a replicated one only with its data journal off'
      : `${lengthOfTime(replicatedMs)} on a replicated one`;
  return `up to ${lengthOfTime(localMs)} on a local claim, and ${replicated}`;
}

function restartLines({ onDocker, covered }: CrashAccount): string[] {
  if (onDocker === undefined) return [];
  if (onDocker === 'all') return ['For this project, a restart on Docker is the same as a failover.'];
  return [
    `The covered states have ${plural(onDocker, 'restart')} as on Docker, and ${plural(covered - onDocker, 'failover')}.`,
  ];
}

function summaryLines(account: CrashAccount): string[] {
  const { phases, judgedBy, findings, states, covered, tried, secondCrashes, coverage } = account;
  const again = secondCrashes === 0 ? '' : `, ${secondCrashes} of them after a second crash`;
  const part = covered === states ? `all ${states}` : `${covered} of ${states}`;
  return [
    `Crashed ${new Intl.ListFormat('en-GB').format(phases)}.`,
    ...Object.entries(judgedBy).map(([service, way]) => `Judged ${service} by ${way}.`),
    ...restartLines(account),
    ...(coverage === undefined ? [] : [`The search ${coverageText(coverage)}.`]),
    `${plural(findings.length, 'finding')} in ${part} crash states, which took ${plural(tried, 'restart')}${again}.`,
  ];
}
