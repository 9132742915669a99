// What the pods printed, on one timeline with the faults.

import { lastLinesOfSuite } from '../runner/judging/output.ts';
import { displayName, faultTitle, firstFailureAt, toExactSeconds } from '../runner/result.ts';
import type { OutputLine, ScenarioResult } from '../runner/result.ts';
import { html } from './html.ts';
import type { Content } from './html.ts';
import { plural } from './table.ts';

interface Entry {
  readonly at: number;
  /** A pod, `FAULT`, or the source of a real run's event. */
  readonly source: string;
  readonly text: string;
  readonly kind: 'line' | 'forbidden' | 'fault' | 'event';
  readonly line?: OutputLine;
}

/** In the terminal: printed lines up to the first failure, or the last ones; and those after a failure. */
const linesShownMax = 20;
const linesAfterFailure = 3;
const faultsShownMax = 20;
/** A check at the end may miss what was acknowledged just before a fault, so the last faults come with those lines. */
const linesBeforeFault = 3;
const faultsWithLines = 4;
const charactersShownMax = 300;

function entriesOf(result: ScenarioResult, lines: readonly OutputLine[]): Entry[] {
  const { faults, durationSeconds, expectations } = result;
  const containers = Map.groupBy(lines, ({ namespace, pod }) => `${namespace}/${pod}`);
  const shared = new Set(
    [...containers].flatMap(([pod, own]) => (own.some((each) => each.container !== own[0]?.container) ? pod : [])),
  );
  const isForbidden = ({ at, text }: OutputLine): boolean =>
    expectations.some((each) => !each.passed && each.at === at && each.actual.includes(text.slice(0, 100)));
  const printed = lines.map((line): Entry => {
    const { at, namespace, pod, container, text } = line;
    const source = displayName({ namespace, name: shared.has(`${namespace}/${pod}`) ? `${pod}/${container}` : pod });
    return { at, source, text, kind: isForbidden(line) ? 'forbidden' : 'line', line };
  });
  const mark = (at: number, text: string): Entry => ({ at, source: 'FAULT', text, kind: 'fault' });
  const begins = faults.map((fault, index) => mark(result.output?.faultsAt?.[index] ?? fault.from, faultTitle(fault)));
  const ends = faults.flatMap((fault, index) => {
    const { from, to } = fault;
    const at = toExactSeconds(((begins[index]?.at ?? from) + to - from) * 1000);
    return from < to && to < durationSeconds ? mark(at, `end of ${faultTitle(fault, false)}`) : [];
  });
  const events = (result.real?.events ?? []).map((event): Entry => ({ ...event, kind: 'event' }));
  // At the same instant, a line may follow from a fault's end, or make a fault begin.
  return [...ends, ...printed, ...begins, ...events].sort((a, b) => a.at - b.at);
}

/** It is negative during the set-up. */
const timeOf = (at: number): string => `${at.toFixed(3)} s`;

function asLines(entries: readonly Entry[]): string[] {
  const width = entries.reduce((most, { source }) => Math.max(most, source.length), 0);
  return entries.map(({ at, source, text }) => `${timeOf(at).padStart(10)}  ${source.padEnd(width)}  ${text}`);
}

export const wholeOutputLines = (result: ScenarioResult, lines: readonly OutputLine[]): string[] =>
  asLines(entriesOf(result, lines));

/** With its heading. Empty if no program ran. */
export function outputSection(result: ScenarioResult): string[] {
  if (result.output === undefined) return [];
  const { lines, linesLeftOut } = result.output;
  if (lines.length === 0) return ['The pods printed nothing.'];
  const failedAt = firstFailureAt(result.expectations) ?? Infinity;
  const all = entriesOf(result, lines);
  const printed = all.filter(({ kind }) => kind === 'line' || kind === 'forbidden');
  const failed = printed.findIndex(({ kind, at }) => kind === 'forbidden' && at === failedAt);
  const end = (failed < 0 ? printed.findLastIndex(({ at }) => at <= failedAt) : failed) + 1;
  const recent = printed.slice(Math.max(0, end - linesShownMax), end + linesAfterFailure);
  const untilSeconds = Math.max(failedAt, recent.at(-1)?.at ?? 0);
  const marks = all.filter(({ kind, at }) => kind === 'fault' && at <= untilSeconds);
  const faults = marks.slice(-faultsShownMax);
  const beforeFaults = faults
    .slice(-faultsWithLines)
    .flatMap((fault) => printed.filter(({ at }) => at <= fault.at).slice(-linesBeforeFault));
  const lastOfSuite = lastLinesOfSuite(lines, result.suite?.service);
  const ofSuite = printed.filter(({ line }) => line !== undefined && lastOfSuite.includes(line));
  const shown = [...new Set([...recent, ...ofSuite, ...(result.passed ? [] : beforeFaults)])];
  const entries = all
    .filter((entry) => shown.includes(entry) || faults.includes(entry))
    .map((entry) =>
      entry.text.length > charactersShownMax
        ? { ...entry, text: `${entry.text.slice(0, charactersShownMax)}…` }
        : entry,
    );
  const total = lines.length + linesLeftOut;
  const part = shown.length < total ? ` (${shown.length} of ${total} lines; --trace prints all)` : '';
  const earlier =
    marks.length > faults.length ? [`  … ${plural(marks.length - faults.length, 'earlier FAULT line')}`] : [];
  return [`Output${part}:`, ...earlier, ...asLines(entries)];
}

export function outputTable(result: ScenarioResult): Content {
  if (result.output === undefined) return '';
  const { lines, linesLeftOut } = result.output;
  const styles = { line: '', forbidden: 'bad', fault: 'warn', event: 'muted' };
  const entries = entriesOf(result, lines);
  // The debugger opens at that line, and keeps its own place in the address.
  const first = result.recording ? undefined : entries.find(({ kind }) => kind === 'forbidden');
  const rows = entries.map(
    (entry) => html`<tr class="${styles[entry.kind]}"${entry === first ? html` id="forbidden"` : ''}>
      <td>${timeOf(entry.at)}</td><td>${entry.source}</td><td>${entry.text}</td></tr>`,
  );
  return html`<h2>Output and faults</h2>
    ${first === undefined ? '' : html`<p><a href="#forbidden">Go to the first forbidden line</a></p>`}
    ${linesLeftOut === 0 ? '' : html`<p class="muted">Left out: ${plural(linesLeftOut, 'line')}. --trace prints all.</p>`}
    <table class="output">
    <thead><tr><th scope="col">Time</th><th scope="col">Pod</th><th scope="col">Line</th></tr></thead>
    <tbody>${rows}</tbody></table>`;
}
