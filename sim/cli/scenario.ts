// `sim run FILE`: runs a scenario for one seed or a range of them.

import { messageOf } from '../../sdk/environment.ts';
import { Examination } from '../scenario/examine/examination.ts';
import type { Verdict } from '../scenario/examine/examination.ts';
import { Replayer } from '../scenario/examine/replayer.ts';
import { asInterrupted } from '../scenario/examine/verdict.ts';
import { exceptionsClause } from '../scenario/output/explanation.ts';
import { outputSection } from '../scenario/output/pod-output.ts';
import { missedClause, propertyLines } from '../scenario/output/properties.ts';
import { plural, printable } from '../scenario/output/table.ts';
import type { Presentation } from '../scenario/output/verdict.ts';
import { openScenario } from '../scenario/runner/open.ts';
import type { OpenOptions, OpenScenario } from '../scenario/runner/open.ts';
import { conclude, writeReports } from './conclude.ts';
import type { ReportFlags } from './conclude.ts';
import { onFirstInterrupt } from './interrupt.ts';
import type { StopSignal } from './interrupt.ts';
import { shrinkDefaults } from './options.ts';
import type { OutputFlags } from './outputs.ts';
import { RunPrinter } from './print-runs.ts';
import { createProgressLine } from './progress.ts';
import { countRemarks } from './remarks.ts';
import { checkTarget, saveScenario } from './save-scenario.ts';
import { fieldFlagsText } from './scenario-flags.ts';
import { seedRuns } from './seed-runs.ts';
import { testDefaults } from './serve.ts';
import { shrinkProgress, shrunkText } from './shrink-scenario.ts';
import { optimizeLater, tuneForImages } from './v8-flags.ts';

interface ScenarioFlags extends OutputFlags, ReportFlags, OpenOptions {
  readonly seed: number | undefined;
  readonly seeds?: readonly [number, number];
  readonly keepGoing?: boolean;
  readonly strict?: boolean;
  readonly actors?: string;
  readonly jobs?: number;
  readonly save?: string;
  readonly trace?: boolean;
}

/** An operator's test has none of these. */
const measuringFlags = [
  'page',
  'junit',
  'seed',
  'seeds',
  'strict',
  'actors',
  'save',
  'trace',
  'runImages',
  'date',
] as const;

export async function runScenarioFile(file: string, flags: ScenarioFlags): Promise<void> {
  const opened = await openScenario(file, flags);
  const wantsMeasures = flags.output !== 'table' || measuringFlags.some((name) => flags[name] !== undefined);
  if (opened.scenario.operator !== undefined && !wantsMeasures) {
    console.error('This scenario has a program, so it runs once as `shoal sim operator --budget 0` would run it.');
    process.exit(
      await (await import('./operator-test.ts')).runOperatorTest(file, [], { ...testDefaults, budget: '0' }),
    );
  }
  if (flags.save !== undefined) checkTarget(file, flags.save);
  optimizeLater(opened.scenario.runsPrograms);
  if (flags.runImages) tuneForImages();
  await examineSeeds(file, opened, flags);
}

async function examineSeeds(file: string, opened: OpenScenario, flags: ScenarioFlags): Promise<void> {
  const { scenario } = opened;
  const { seed: only = scenario.seed, seeds = [only, only], strict: isStrict = false, jobs = 1, save } = flags;
  const count = seeds[1] - seeds[0] + 1;
  const progress = createProgressLine(process.stderr);
  const interrupt = new AbortController();
  const { signal } = interrupt;
  const remarks = countRemarks();
  const printer = new RunPrinter(flags);
  let exceptions = 0;
  let isShrinking = false;
  let isSaved = false;
  const presentation = (): Presentation => ({ subject: scenario.name, remarks: remarks.lines() });

  const replayer = new Replayer({ linux: scenario.linux, jobs, usesThisThread: true, signal });
  const examination = new Examination(scenario, {
    isStrict,
    finds: 'first',
    replayer,
    shrinks: save === undefined ? undefined : { ...shrinkDefaults, onRun: shrinkProgress(progress) },
    explains: { run: 'found', budgetMs: Infinity },
    onFinding(finding) {
      isShrinking = save !== undefined && finding.shrunk === undefined;
      if (save !== undefined) saveScenario(finding.scenario, save);
      isSaved = save !== undefined;
      const failed = `seed ${finding.scenario.seed} failed`;
      if (isShrinking) progress.print(`${failed}, and is saved as ${save}; shrinking it`);
      else progress.show(`${failed}; looking for the cause`, null);
    },
    signal,
  });

  function printTally(verdict: Verdict, opening: string): void {
    if (verdict.runs === 0) return console.error(`\n${opening}`);
    if (scenario.runsPrograms && remarks.lines().length > 0)
      console.error(`\nOver all seeds:\n${remarks.lines().map(printable).join('\n')}`);
    console.error(`\n${opening}${exceptionsClause(exceptions)}; ${tallyClause(verdict)}`);
  }

  /** Shrinking stops with what it has. A seed has nothing to offer until it ends, so the command quits. */
  function onInterrupt(stopSignal: StopSignal): void {
    interrupt.abort();
    if (isShrinking) return;
    const soFar = examination.verdictSoFar();
    const verdict = { ...soFar, ...asInterrupted(soFar) };
    progress.end();
    for (const line of propertyLines(verdict.table)) console.error(line);
    printTally(verdict, `Interrupted after ${verdict.runs} of ${plural(count, 'seed')}`);
    try {
      writeReports(verdict, presentation(), flags);
    } catch (error) {
      console.error(messageOf(error));
    }
    stopListening();
    process.kill(process.pid, stopSignal);
  }

  function trace(line: string): void {
    progress.end();
    printer.printTrace(line);
  }

  const source = seedRuns(opened, {
    ...flags,
    seeds,
    jobs,
    isStrict,
    progress,
    signal,
    onTrace: flags.trace ? trace : undefined,
    onResult(result, isLast) {
      remarks.add(result);
      exceptions += result.uncaughtExceptions ?? 0;
      printer.printRun(result, isLast);
    },
  });
  // A listener delays Ctrl-C while this thread computes, so a single run that writes no file does without.
  const writesFiles = (save ?? flags.junit ?? flags.page) !== undefined;
  const stopListening = count > 1 || writesFiles ? onFirstInterrupt(onInterrupt) : (): void => {};
  const verdict = await examination.run(source);
  stopListening();
  printer.printReport(verdict);
  if (flags.seeds !== undefined && verdict.runs > 0) printTally(verdict, `${plural(verdict.runs, 'seed')} run`);
  if (verdict.error === undefined || isSaved) printSaved(file, verdict, flags);
  await conclude(verdict, presentation(), flags, replayer);
}

function tallyClause({ outcome, failedSeeds, table }: Verdict): string {
  if (failedSeeds.length > 0) return `failed: ${failedSeeds.join(' ')}. Repeat with --seed ${failedSeeds[0]}`;
  if (outcome === 'inconclusive') return 'none failed, but the result is inconclusive';
  if (outcome === 'interrupted') return 'none failed so far';
  const missed = missedClause(table);
  return missed === undefined ? 'all passed' : `none failed, but ${missed}`;
}

function printSaved(file: string, { findings: [finding], shown, table }: Verdict, flags: ScenarioFlags): void {
  if (shown === undefined) return;
  const { seed, faults } = shown.result;
  if (flags.save === undefined) {
    const command = `shoal sim shrink ${file}${flags.runImages ? ' --run-images' : ''}${fieldFlagsText(flags)} --seed ${seed}`;
    if (finding !== undefined && faults.length > 2) console.error(`\`${command}\` finds the faults that matter.`);
  } else if (finding === undefined) {
    console.error(`${table.passed ? 'Nothing' : 'No seed'} failed, so nothing was saved.`);
  } else {
    const printed = flags.output === 'table' ? outputSection(shown.result) : [];
    console.error(`\n${shrunkText(finding, shown.result, flags.save, printed)}`);
  }
}
