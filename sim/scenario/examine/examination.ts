// The one path from a scenario's runs to their verdict: judge each run, and shrink and explain what is new.
// A range of seeds, a search and real hosts differ only in their source of runs.

import { messageOf } from '../../../sdk/environment.ts';
import type { BadInput } from '../../world/artefact.ts';
import type { Scenario } from '../file/load.ts';
import { withDrawnFaults } from '../runner/faults/drawn-faults.ts';
import { failuresOf, mainFailureOf } from '../runner/judging/failures.ts';
import type { Failure } from '../runner/judging/failures.ts';
import { PropertyTally } from '../runner/judging/properties.ts';
import type { PropertyTable } from '../runner/judging/properties.ts';
import type { ScenarioResult } from '../runner/result.ts';
import { hasFailed } from '../runner/run.ts';
import { withViolation } from '../runner/saved-failure.ts';
import { templatesFolder } from '../runner/template/commands.ts';
import type { ScenarioInput } from '../file/schema.ts';
import { KnownFailures } from './known-failures.ts';
import type { Replayer, Run, ShrinkLimits, Shrunk } from './replayer.ts';
import { decide } from './verdict.ts';
import type { Decision, Problem } from './verdict.ts';

export interface RunSource {
  /** Hands its runs to `examination.take`, one at a time. Resolves to whether it made all that were asked for. */
  play(examination: Examination): Promise<boolean>;
  /** What only this source can know to be wrong. */
  problems?(table: PropertyTable): readonly Problem[];
}

export interface ExamineOptions {
  /** Symptoms are failures too. */
  readonly isStrict?: boolean | undefined;
  /** Which failures become findings: each distinct one, or only the main one of the first run that fails. */
  readonly finds: 'each' | 'first';
  /** Absent if runs don't repeat, and then nothing is shrunk or explained. */
  readonly replayer?: Replayer;
  /** Absent if findings stay as they were found. */
  readonly shrinks?: ShrinkLimits | undefined;
  /** In place of those, for a long run whose faults were drawn as it went. */
  readonly shrinksDrawn?: ShrinkLimits;
  /** Findings are shrunk and explained only once the source has ended, so that a shallow bug can't use up its time. */
  readonly shrinksLast?: boolean;
  /** The run to explain is the one that the report shows. Absent if none is. */
  readonly explains?: { readonly run: 'found' | 'smallest'; readonly budgetMs: number };
  /** Called as soon as there is a finding, and again once it has been shrunk. `index` is its place in the verdict. */
  readonly onFinding?: ((finding: Found, index: number) => void) | undefined;
  /** Called as the shrinking of a finding begins, which can take minutes. */
  readonly onShrink?: ((index: number) => void) | undefined;
  /** Tells that the user has interrupted the command. */
  readonly signal?: AbortSignal | undefined;
}

export interface Found {
  /** Those that no earlier finding has. */
  readonly failures: readonly Failure[];
  /** The smallest scenario known to have them all, ready to be saved. */
  readonly scenario: ScenarioInput;
  /** Its run. Absent if that ended early. */
  readonly result?: ScenarioResult;
  readonly shrunk?: Pick<Shrunk, 'runs' | 'isCutShort'>;
}

export interface Verdict extends Decision {
  readonly table: PropertyTable;
  readonly findings: readonly Found[];
  readonly runs: number;
  /** Of the runs that count. */
  readonly failedSeeds: readonly number[];
  /** The run for the report: the first that failed, or else the first that counts. */
  readonly shown: Run | undefined;
  /** What ended the command early. The caller throws it after the report. */
  readonly error?: unknown;
}

export interface Taken {
  /** With its explanation, if it got one. */
  readonly result: ScenarioResult;
  readonly hasFailed: boolean;
  readonly isFinding: boolean;
}

/** Of the finding in which a program met a limit of the simulator. */
const earlyEndKey = 'ends early';

const asWrittenOut = ({ scenario, result, symptoms }: Run): Run => ({
  scenario: withDrawnFaults(scenario, result),
  result,
  isDrawn: true,
  ...(symptoms && { symptoms }),
});

/** `found` is the run in which these failures were found, and the first may be a smaller one. */
function findingOf({ scenario, result }: Run, found: Run, failures: readonly Failure[]): Found {
  const keys = failures.map(({ key }) => key);
  return {
    scenario: withViolation(scenario, keys, result),
    failures: result === found.result ? failures : failuresOf(result).filter(({ key }) => keys.includes(key)),
    result,
  };
}

export class Examination {
  readonly findings: Found[] = [];
  readonly #scenario: Scenario;
  readonly #options: ExamineOptions;
  readonly #properties: PropertyTally;
  readonly #known = new KnownFailures();
  readonly #problems: Problem[] = [];
  readonly #failedSeeds: number[] = [];
  #shown: { readonly run: Run; readonly rank: number } | undefined;
  /** With `shrinksLast`, for each finding so far. */
  readonly #followUps: (() => Promise<void>)[] = [];
  #runs = 0;
  #mindsBreakpoints = false;
  #hasStruck = false;
  #firstMiss: string | undefined;

  constructor(scenario: Scenario, options: ExamineOptions) {
    this.#scenario = scenario;
    this.#options = options;
    this.#properties = new PropertyTally(options);
  }

  /** Whether a finding waits to be shrunk. */
  get hasWorkLeft(): boolean {
    return this.#followUps.length > 0;
  }

  /** Never rejects, so that an error gets its report too. */
  async run(source: RunSource): Promise<Verdict> {
    let isComplete = false;
    let error: unknown;
    try {
      isComplete = await source.play(this);
      for (const followUp of this.#followUps.splice(0)) await followUp();
    } catch (thrown) {
      error = thrown;
    }
    await this.#options.replayer?.threads.close();
    const table = this.#properties.table(isComplete);
    const untested = isComplete ? [...this.#untested(table), ...this.#unstruck()] : [];
    return this.#verdict(table, [...(source.problems?.(table) ?? []), ...untested], error);
  }

  /** For a command that is about to quit in the middle of a run. */
  verdictSoFar(): Verdict {
    return this.#verdict(this.#properties.table(false), []);
  }

  async take(given: Run): Promise<Taken> {
    const run = await this.#vetted(given.result.chaos === undefined ? given : asWrittenOut(given));
    const judged = { ...run.result, symptoms: run.symptoms ?? run.result.symptoms };
    const isFailed = hasFailed(judged, this.#options.isStrict);
    // A real run on a computer that was too busy says nothing about the application.
    const counts = !judged.real?.doubts.length;
    this.#runs += 1;
    this.#hasStruck ||= judged.faults.length > 0;
    this.#firstMiss ??= judged.misses?.[0];
    if (counts) this.#properties.add(judged);
    if (counts && isFailed) this.#failedSeeds.push(judged.seed);
    const rank = 2 * Number(isFailed) + Number(counts);
    if (rank > (this.#shown?.rank ?? -1)) this.#shown = { run, rank };
    const failures = counts && isFailed ? this.#newFailures(judged) : [];
    if (failures.length === 0) return { result: run.result, hasFailed: isFailed, isFinding: false };
    const index = this.findings.length;
    this.#keep(findingOf(run, run, failures), index);
    let explained = run;
    const followUp = async (): Promise<void> => {
      explained = await this.#followUp(run, failures, index);
      if (this.#shown?.run === run) this.#shown = { run: explained, rank };
    };
    if (this.#options.shrinksLast && !run.isFinal) this.#followUps.push(followUp);
    else await followUp();
    return { result: explained.result, hasFailed: true, isFinding: true };
  }

  /** Only the first is a finding, since one spinning program would otherwise make dozens. */
  takeEarlyEnd(scenario: ScenarioInput, error: BadInput): void {
    this.#runs += 1;
    if (!this.#known.isNew({ key: earlyEndKey })) return;
    this.#known.add({ key: earlyEndKey });
    const message = `the run ends early: ${error.message}`;
    // A Linux program more often meets a limit of the simulator than a bug of its own.
    const kind = this.#scenario.linux === undefined ? 'failure' : 'error';
    this.#problems.push({ kind, name: 'every run ends', message });
    const failures = [{ key: earlyEndKey, message, story: [] }];
    this.#keep({ scenario: withViolation(scenario, [earlyEndKey]), failures }, this.findings.length);
  }

  /** A new failure must not be the breakpoints' doing, which takes a run or two to rule out. */
  async #vetted(run: Run): Promise<Run> {
    const { replayer } = this.#options;
    const { chaos, expectations } = run.result;
    const isNew = failuresOf({ symptoms: [], expectations }).some((failure) => this.#known.isNew(failure));
    // Programs that have come back to their work again and again don't mind breakpoints.
    const recoveries = Object.values(chaos?.kinds ?? {}).reduce((sum, { whileWorking }) => sum + whileWorking, 0);
    if (replayer === undefined || !isNew || run.isFinal || (recoveries > 2 && !this.#mindsBreakpoints)) return run;
    const safe = await replayer.withoutUnsafeBreakpoints(run);
    this.#mindsBreakpoints ||= safe !== undefined;
    return safe ?? run;
  }

  #newFailures(result: ScenarioResult): Failure[] {
    if (this.#options.finds === 'first') {
      const main = this.findings.length === 0 ? mainFailureOf(result) : undefined;
      return main === undefined ? [] : [main];
    }
    const counted = this.#options.isStrict ? result : { ...result, symptoms: [] };
    const failures = failuresOf(counted).filter((failure) => this.#known.isNew(failure));
    for (const failure of failures) this.#known.add(failure);
    return failures;
  }

  /** Resolves to the run that the report shows for these failures. */
  async #followUp(run: Run, failures: readonly Failure[], index: number): Promise<Run> {
    const { replayer, finds, shrinks, explains } = this.#options;
    const keys = failures.map(({ key }) => key);
    if (replayer === undefined || run.isFinal) return run;
    // Long runs are slow to repeat, and a few findings must not use up the search's time.
    const share = run.isDrawn ? 2 ** -index : 1;
    let smallest = run;
    if (shrinks !== undefined) {
      if (this.#options.signal?.aborted !== true) this.#options.onShrink?.(index);
      const limits = (run.isDrawn && this.#options.shrinksDrawn) || shrinks;
      const { runs, isCutShort, ...shrunk } = await replayer.shrink(run, keys, {
        ...limits,
        seconds: share * limits.seconds,
        // A rare bug must not shrink into a common one.
        counts: ({ wording }) => finds === 'first' || failures.some((each) => each.wording === wording),
      });
      ({ smallest } = shrunk);
      this.#keep({ ...findingOf(smallest, run, failures), shrunk: { runs, isCutShort } }, index);
    }
    if (explains === undefined) return run;
    if (explains.run === 'found') return replayer.explain(run, explains.budgetMs);
    const explained = await replayer.explain(smallest, share * explains.budgetMs);
    this.findings[index] = { ...(this.findings[index] as Found), result: explained.result };
    return explained;
  }

  #keep(finding: Found, index: number): void {
    this.findings[index] = finding;
    this.#options.onFinding?.(finding, index);
  }

  /** The built-in checks hold for a project that does nothing, so they don't count as a test. */
  #untested({ properties }: PropertyTable): Problem[] {
    if (this.#scenario.testTemplate === undefined) return [];
    if (properties.some(({ kind, reachedIn }) => reachedIn > 0 && kind !== 'check')) return [];
    const { suite } = this.#scenario;
    const lack = suite ? `no run of ${suite.service} was judged` : `no command under ${templatesFolder} ended`;
    const message = `nothing was tested: ${lack}, and no assertion was reached`;
    return [{ kind: 'error', name: 'something is tested', message }];
  }

  /** A mistake in a fault's target must not pass for surviving the fault. */
  #unstruck(): Problem[] {
    if (this.#hasStruck || this.#firstMiss === undefined) return [];
    return [{ kind: 'error', name: 'a fault strikes', message: `no fault struck: ${this.#firstMiss}` }];
  }

  #verdict(table: PropertyTable, ofSource: readonly Problem[], error?: unknown): Verdict {
    const decision = decide({
      table,
      problems: [...this.#problems, ...ofSource],
      error: error === undefined ? undefined : messageOf(error),
      isInterrupted: this.#options.signal?.aborted === true,
    });
    const findings = [...this.findings];
    const failedSeeds = [...this.#failedSeeds];
    return { ...decision, table, findings, runs: this.#runs, failedSeeds, shown: this.#shown?.run, error };
  }
}
