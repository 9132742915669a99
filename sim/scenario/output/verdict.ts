// A command's verdict as JUnit and as a page.

import type { Verdict } from '../examine/examination.ts';
import { interruption } from '../examine/verdict.ts';
import type { ScenarioResult } from '../runner/result.ts';
import type { Overall } from './explanation.ts';
import { html, htmlPage } from './html.ts';
import type { Content } from './html.ts';
import { junitSuite } from './junit.ts';
import { missedClause, propertiesJunit, propertySection } from './properties.ts';
import type { ExampleOf } from './properties.ts';
import { reportPage } from './scenario.ts';

/** What a source of runs adds to the report. */
export interface Presentation {
  readonly subject: string;
  /** Warnings and symptoms over all runs. */
  readonly remarks: readonly string[];
  /** By default, a seed repeats a run. */
  readonly exampleOf?: ExampleOf;
  /** It goes above the report of the run that is shown. */
  readonly summary?: Content;
}

const words = { passed: 'Passed', failed: 'Failed', inconclusive: 'Inconclusive', interrupted: 'Interrupted' } as const;

export function verdictJunit({ table, problems }: Verdict, { subject, remarks, exampleOf }: Presentation): string {
  const more = problems.map(({ kind, name, message }) => ({
    name,
    outcome: kind,
    message: firstLine(message),
    text: message,
  }));
  return propertiesJunit(subject, table, remarks, { exampleOf, more });
}

/** For a command that ends before its first run. */
export const interruptedJunit = (subject: string): string =>
  junitSuite(subject, [{ name: interruption.name, outcome: interruption.kind, message: interruption.message }], '');

/** `shown` is the verdict's run, with its recording if it has one. */
export function verdictPage(verdict: Verdict, presentation: Presentation, shown: ScenarioResult | undefined): string {
  const { table, outcome, problems } = verdict;
  const { subject, exampleOf, summary = '' } = presentation;
  const reasons = [missedClause(table) ?? [], problems.map(({ message }) => firstLine(message))].flat();
  const overall: Overall = { word: words[outcome], reasons, exampleOf, summary };
  if (shown !== undefined) return reportPage(shown, table, overall);
  return htmlPage(
    `${subject} · Shoal scenario`,
    html`<h1>${subject}</h1><p><b class="bad">${overall.word}</b></p>
    ${problems.map(({ message }) => html`<pre>${message}</pre>`)}${summary}${propertySection(table, exampleOf)}`,
  );
}

const firstLine = (text: string): string => text.split('\n', 1).join();
