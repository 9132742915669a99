// Why a run failed: what each fault did, the cause if one was proved, and the page with the debugger.

import type { Recording } from '../../page/data.ts';
import { podPage } from '../../page/pod-page.ts';
import { faultTitle, firstFailureAt } from '../runner/result.ts';
import type { Diagnosis, FaultEffect, ScenarioResult } from '../runner/result.ts';
import { html, pageRules } from './html.ts';
import type { Content, Markup } from './html.ts';
import type { ExampleOf } from './properties.ts';
import { plural } from './table.ts';

/** What a page says of all of a command's runs, of which it shows one. */
export interface Overall {
  readonly word: 'Passed' | 'Failed' | 'Inconclusive' | 'Interrupted';
  /** Those that the run doesn't show. */
  readonly reasons: readonly string[];
  readonly exampleOf?: ExampleOf | undefined;
  readonly summary?: Content;
}

interface ExplainedFault {
  readonly at: number;
  readonly title: string;
  readonly effects: readonly FaultEffect[];
}

/** In the terminal: the last ones before the failure, and the one that is its cause. */
const faultsShownMax = 5;
/** Times are rounded in several ways. */
const sameInstantSeconds = 0.001;

function explainedFaults({ faults, effects = [], output }: ScenarioResult): ExplainedFault[] {
  const byFault = Map.groupBy(effects, ({ fault }) => fault);
  return faults.map((fault, index) => ({
    at: output?.faultsAt?.[index] ?? fault.from,
    title: faultTitle(fault),
    effects: byFault.get(index) ?? [],
  }));
}

/** With its heading. Empty for a run without trouble. */
export function effectsSection(result: ScenarioResult): string[] {
  if (result.effects === undefined || (result.passed && result.symptoms.length === 0)) return [];
  const failedAt = firstFailureAt(result.expectations) ?? Infinity;
  const earlier = explainedFaults(result).filter(({ at }) => at <= failedAt);
  const causeAt = result.diagnosis?.at ?? -Infinity;
  const culprit = earlier.findLast(({ at }) => at <= causeAt + sameInstantSeconds);
  const shown = earlier.filter((fault, index) => fault === culprit || index >= earlier.length - faultsShownMax);
  if (shown.length === 0) return [];
  const part =
    shown.length < result.faults.length ? ` (${shown.length} of ${result.faults.length}; --page shows all)` : '';
  return [
    `What the faults did${part}:`,
    ...shown.flatMap(({ at, title, effects }) => [
      `${at.toFixed(3).padStart(8)} s  ${title}`,
      ...effects.map(({ text }) => `${' '.repeat(14)}${text}`),
    ]),
  ];
}

/** With its heading. Only for a failure that has no proved cause. */
export function holdsSection({ holds, passed, diagnosis }: ScenarioResult): string[] {
  if (holds === undefined || holds.last.length === 0 || passed || diagnosis?.isCause) return [];
  return [
    `Threads that the seed held (the last ${holds.last.length} before the failure, of ${holds.count}):`,
    ...holds.last.map(({ at, pod, text }) => `${at.toFixed(3).padStart(8)} s  In ${pod}, ${text}.`),
  ];
}

export const diagnosisLines = ({ diagnosis }: ScenarioResult): string[] =>
  diagnosis === undefined ? [] : [diagnosisText(diagnosis)];

function diagnosisText({ isCause, at, pod, text }: Diagnosis): string {
  if (!isCause) return text;
  return pod === undefined ? `Cause: ${text}` : `Cause, in ${pod} at ${at?.toFixed(3)} s: ${text}`;
}

/** A clause that counts exceptions, such as ", 2 uncaught exceptions". */
export const exceptionsClause = (count = 0): string => (count === 0 ? '' : `, ${plural(count, 'uncaught exception')}`);

export function effectsList(
  result: ScenarioResult,
  time: (at: number) => Content = (at) => `${at.toFixed(3)} s`,
): Markup {
  const faults = explainedFaults(result).map(({ at, title, effects }) => {
    const items = effects.map(
      (effect) => html`<li>${effect.text} ${effect.at - at > 0.001 ? time(effect.at) : ''}</li>`,
    );
    return html`<h3>${time(at)} ${title}</h3><ul>${items}</ul>`;
  });
  return html`<h2>What the faults did</h2>${faults.length === 0 ? html`<p>This run had no faults.</p>` : faults}`;
}

function noCauseHint({ faults }: ScenarioResult): Content {
  if (faults.length === 0) return '';
  const advice = faults.length > 1 ? html`; <code>shoal sim shrink</code> finds those that matter` : '';
  return html`<p class="faint">No cause was proved. See what the faults did, below${advice}.</p>`;
}

export function debuggerPage(
  result: ScenarioResult,
  recording: Recording,
  summary: string,
  report: Markup,
  { word, reasons }: Overall,
): string {
  const { name, passed, expectations, symptoms, diagnosis } = result;
  function jump(at: number | undefined): Content {
    if (at === undefined) return '';
    // Both times are rounded, and the cursor must not stop short of the event.
    const us = (recording.pods?.originUs ?? 0) + Math.round(at * 1e6) + 1;
    return html`<button type="button" data-us="${us}">${at.toFixed(3)} s</button>`;
  }
  const failures = expectations
    .filter((each) => !each.passed)
    .map(
      ({ expected, actual, at }) =>
        html`<p><strong>Failed expectation:</strong> ${expected} (${actual}) ${jump(at)}</p>`,
    );
  const stories = expectations.flatMap(({ expected, at, story = [] }) =>
    at === undefined || story.length === 0
      ? []
      : html`<h2>${expected}</h2><ul>${story.map((line) => html`<li>${jump(line.at)} ${line.text}</li>`)}</ul>`,
  );
  const passWord = expectations.length === 0 && result.assertions === undefined ? 'No expectations' : 'Passed';
  const isGood = word === 'Passed';
  const overall = html`<p><strong>${word} over all runs${reasons.length === 0 ? '' : ':'}</strong> ${reasons.join('; ')}</p>`;
  const header = html`<h1>${name} <span>${summary}</span></h1>
    <div class="verdict ${isGood ? 'pass' : 'fail'}">
    ${isGood ? html`<p><strong>${passWord}</strong></p>` : failures}
    ${isGood || (reasons.length === 0 && failures.length > 0) ? '' : overall}
    ${symptoms.filter(({ kind }) => kind === 'exception').map(({ message, at }) => html`<p>${message} ${jump(at)}</p>`)}
    ${diagnosis === undefined ? '' : html`<p id="cause"><b>${diagnosisText(diagnosis)}</b> ${jump(diagnosis.at)}</p>`}
    ${passed || diagnosis?.isCause ? '' : noCauseHint(result)}</div>`;
  return podPage(recording, {
    title: `${name} · Shoal scenario`,
    header: header.markup,
    story: html`${stories}${effectsList(result, jump)}`.markup,
    report: report.markup,
    style: `#report {\n${pageRules.markup.replace(':root', '&')}\n}`,
  });
}
