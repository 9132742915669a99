// What `sim run` prints of a scenario's runs, whether they are simulated or real.

import type { Verdict } from '../scenario/examine/examination.ts';
import { propertyLines } from '../scenario/output/properties.ts';
import { reportText, scenarioCsv } from '../scenario/output/scenario.ts';
import { printable } from '../scenario/output/table.ts';
import { hasAssertions } from '../scenario/runner/properties.ts';
import type { ScenarioResult } from '../scenario/runner/result.ts';
import type { OutputFlags } from './outputs.ts';

interface PrintFlags extends Pick<OutputFlags, 'output'> {
  readonly seeds?: readonly [number, number];
  readonly runs?: number;
}

const isSeveral = ({ seeds, runs }: PrintFlags): boolean => (seeds ?? runs) !== undefined;

/** JSON and CSV have a line for each run, as it comes. */
export function printRun(result: ScenarioResult, flags: PrintFlags, isFirst: boolean): void {
  if (flags.output === 'json') console.log(JSON.stringify(result, null, isSeveral(flags) ? 0 : 2));
  if (flags.output === 'csv') process.stdout.write(scenarioCsv([result], { header: isFirst }));
}

/** It stays out of JSON and CSV. */
export function printTrace(line: string, { output }: PrintFlags): void {
  if (output === 'table') console.log(printable(line));
  else console.error(printable(line));
}

export function printReport({ shown, table, outcome, exitCode, problems }: Verdict, flags: PrintFlags): void {
  if (shown === undefined) return;
  const { output } = flags;
  if (output === 'table') console.log(reportText(shown.result, table));
  if (output === 'json' && isSeveral(flags) && hasAssertions(table))
    console.log(JSON.stringify({ ...table, verdict: { outcome, exitCode, problems } }));
  if (output !== 'csv') return;
  for (const warning of shown.result.warnings) console.error(`Warning: ${printable(warning)}`);
  for (const line of propertyLines(table)) console.error(line);
}
