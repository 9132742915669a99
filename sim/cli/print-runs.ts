// What `sim run` prints of a scenario's runs, whether they are simulated or real.

import type { Verdict } from '../scenario/examine/examination.ts';
import { propertyLines } from '../scenario/output/properties.ts';
import { reportText, scenarioCsv } from '../scenario/output/scenario.ts';
import { printable } from '../scenario/output/table.ts';
import { hasAssertions } from '../scenario/runner/judging/properties.ts';
import type { ScenarioResult } from '../scenario/runner/result.ts';
import type { OutputFlags } from './outputs.ts';

interface PrintFlags extends Pick<OutputFlags, 'output'> {
  readonly seeds?: readonly [number, number];
  readonly runs?: number;
}

/** JSON and CSV have a line for each run, as it comes. The last JSON object also has the verdict. */
export class RunPrinter {
  readonly #flags: PrintFlags;
  readonly #isSeveral: boolean;
  #isFirst = true;
  /** It waits for the verdict. A further line for that would break scripts that take each line for a run. */
  #lastRun: ScenarioResult | undefined;

  constructor(flags: PrintFlags) {
    this.#flags = flags;
    this.#isSeveral = (flags.seeds ?? flags.runs) !== undefined;
  }

  printRun(result: ScenarioResult, isLast: boolean): void {
    const { output } = this.#flags;
    if (output === 'csv') process.stdout.write(scenarioCsv([result], { header: this.#isFirst }));
    this.#isFirst = false;
    if (output !== 'json') return;
    if (isLast) this.#lastRun = result;
    else this.#printJson(result);
  }

  /** It stays out of JSON and CSV. */
  printTrace(line: string): void {
    if (this.#flags.output === 'table') console.log(printable(line));
    else console.error(printable(line));
  }

  printReport({ shown, table, outcome, exitCode, problems }: Verdict): void {
    const { output } = this.#flags;
    if (output === 'json') {
      const verdict = { outcome, exitCode, problems };
      if (this.#lastRun !== undefined) this.#printJson({ ...this.#lastRun, verdict });
      if (this.#isSeveral && hasAssertions(table)) this.#printJson({ ...table, verdict });
    }
    if (shown === undefined) return;
    if (output === 'table') console.log(reportText(shown.result, table));
    if (output !== 'csv') return;
    for (const warning of shown.result.warnings) console.error(`Warning: ${printable(warning)}`);
    for (const line of propertyLines(table)) console.error(line);
  }

  #printJson(value: object): void {
    console.log(JSON.stringify(value, null, this.#isSeveral ? 0 : 2));
  }
}
