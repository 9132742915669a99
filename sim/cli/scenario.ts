// `sim run FILE`: runs a scenario for one seed or a range of them.

import { reportPage, reportText, scenarioCsv } from '../scenario/output/scenario.ts';
import { outputSection, wholeOutputLines } from '../scenario/output/pod-output.ts';
import { plural, printable } from '../scenario/output/table.ts';
import { hasAssertions, PropertyTally } from '../scenario/runner/properties.ts';
import type { PropertyTable } from '../scenario/runner/properties.ts';
import { missedClause, propertiesJunit, propertyLines } from '../scenario/output/properties.ts';
import type { OutputLine, ScenarioResult } from '../scenario/runner/result.ts';
import { hasFailed, rerunOf, runTwiceIfFailing } from '../scenario/runner/run.ts';
import type { RunProgress } from '../scenario/runner/run.ts';
import { withImagesIf } from '../scenario/runner/run-images.ts';
import { runSeeds } from '../scenario/runner/seeds.ts';
import { loadScenario } from '../scenario/load.ts';
import type { Scenario } from '../scenario/load.ts';
import type { Evidence } from '../scenario/runner/explain/diagnosis.ts';
import { gather, withDiagnosis, withRecording } from '../scenario/runner/explain/reruns.ts';
import { exceptionsClause } from '../scenario/output/explanation.ts';
import { BadInput, BadInputAtSeed } from '../world/artefact.ts';
import { withActorsFile } from './actors-file.ts';
import { shrinkDefaults } from './options.ts';
import { writePage } from './outputs.ts';
import type { OutputFlags } from './outputs.ts';
import { bar, createProgressLine } from './progress.ts';
import { countRemarks } from './remarks.ts';
import type { Remarks } from './remarks.ts';
import { optimizeLater, tuneForImages } from './v8-flags.ts';
import { checkTarget, shrinkAndSave } from './shrink-scenario.ts';
import { testDefaults } from './serve.ts';
import { fileOrProject } from '../scenario/project-scenario.ts';

interface ScenarioFlags extends OutputFlags {
  readonly seed: number | undefined;
  readonly seeds?: readonly [number, number];
  readonly keepGoing?: boolean;
  readonly runImages?: boolean;
  readonly strict?: boolean;
  readonly actors?: string;
  readonly jobs?: number;
  readonly save?: string;
  readonly trace?: boolean;
  readonly payloads?: boolean;
}

/** Without a terminal, progress is printed about every ten seconds. */
const plainProgressTicks = 10;
const plainProgressSeeds = 20;

export async function runScenarioFile(file: string, flags: ScenarioFlags): Promise<void> {
  const scenario = await withImagesIf(flags.runImages, await loadScenario(fileOrProject(file)));
  const wantsMeasures =
    flags.output !== 'table' ||
    [
      flags.page,
      flags.junit,
      flags.seed,
      flags.seeds,
      flags.strict,
      flags.actors,
      flags.save,
      flags.trace,
      flags.runImages,
    ].some((flag) => flag !== undefined);
  if (scenario.operator !== undefined && !wantsMeasures) {
    console.error('This scenario has a program, so it runs once as `shoal sim test --budget 0` would run it.');
    process.exit(
      await (await import('./operator-test.ts')).runOperatorTest(file, [], { ...testDefaults, budget: '0' }),
    );
  }
  const { save, jobs = 1 } = flags;
  if (save !== undefined) checkTarget(file, save);
  optimizeLater(scenario.runsPrograms);
  if (flags.runImages) tuneForImages();
  const played = await playSeeds(file, scenario, flags);
  const { shown, failed } = played;
  if (shown === undefined) return;
  const table = played.properties.table(played.isComplete);
  printReport(shown, table, flags);
  if (flags.seeds !== undefined) printTally(scenario, played, `${plural(played.runs, 'seed')} run`);
  if (flags.junit !== undefined) writePage(flags.junit, propertiesJunit(shown.name, table, played.remarks.lines()));
  if (flags.page !== undefined) {
    const recorded = await withRecording(shown, rerunOf(scenario, { seed: shown.seed }), flags.payloads === true);
    writePage(flags.page, reportPage(recorded, table));
  }
  process.exitCode = failed.length === 0 && table.passed ? 0 : 1;
  if (save !== undefined) {
    const isNeeded = failed.length > 0;
    const printed = flags.output === 'table' ? outputSection(shown) : [];
    console.error(
      isNeeded
        ? `\n${await shrinkAndSave(file, shown, save, { ...shrinkDefaults, jobs }, scenario.linux, printed)}`
        : `${table.passed ? 'Nothing' : 'No seed'} failed, so nothing was saved.`,
    );
  } else if (failed.length > 0 && shown.faults.length > 2) {
    console.error(shrinkAdvice(file, shown, flags));
  }
}

/** JSON and CSV have printed each run already. */
export function printReport(
  shown: ScenarioResult,
  table: PropertyTable,
  flags: Pick<ScenarioFlags, 'output' | 'seeds'> & { readonly runs?: number },
): void {
  const { output } = flags;
  const isSeveral = (flags.seeds ?? flags.runs) !== undefined;
  if (output === 'table') console.log(reportText(shown, table));
  if (output === 'json' && isSeveral && hasAssertions(table)) console.log(JSON.stringify(table));
  if (output !== 'csv') return;
  for (const warning of shown.warnings) console.error(`Warning: ${printable(warning)}`);
  for (const line of propertyLines(table)) console.error(line);
}

function printTally({ runsPrograms }: Scenario, played: Played, opening: string): void {
  const { runs, failed, remarks, exceptions } = played;
  if (runs === 0) return console.error(`\n${opening}`);
  if (runsPrograms && remarks.lines().length > 0)
    console.error(`\nOver all seeds:\n${remarks.lines().map(printable).join('\n')}`);
  const missed = missedClause(played.properties.table(played.isComplete));
  const withoutFailure = missed === undefined ? 'all passed' : `none failed, but ${missed}`;
  const verdict = failed.length === 0 ? withoutFailure : `failed: ${failed.join(' ')}. Repeat with --seed ${failed[0]}`;
  console.error(`\n${opening}${exceptionsClause(exceptions)}; ${verdict}`);
}

const shrinkAdvice = (file: string, { seed }: ScenarioResult, { runImages }: ScenarioFlags): string =>
  `\`shoal sim shrink ${file}${runImages ? ' --run-images' : ''} --seed ${seed}\` finds the faults that matter.`;

interface Played {
  /** The lowest seed that failed, or else the last. */
  shown: ScenarioResult | undefined;
  readonly failed: number[];
  readonly remarks: Remarks;
  readonly properties: PropertyTally;
  /** Whether all seeds have run. */
  isComplete: boolean;
  runs: number;
  exceptions: number;
}

/** Prints each run as it comes, if the format has a line for each. */
async function playSeeds(file: string, scenario: Scenario, flags: ScenarioFlags): Promise<Played> {
  const { seed: only = scenario.seed, seeds = [only, only], strict: isStrict = false, jobs = 1 } = flags;
  const count = seeds[1] - seeds[0] + 1;
  const progress = createProgressLine(process.stderr);
  const played: Played = {
    shown: undefined,
    failed: [],
    remarks: countRemarks(),
    properties: new PropertyTally({ isStrict }),
    isComplete: false,
    runs: 0,
    exceptions: 0,
  };
  const tally = (): string => `${played.runs} of ${count} seeds, ${played.failed.length} failed`;
  const printTrace = flags.output === 'table' ? console.log : console.error;
  const evidences = new WeakMap<ScenarioResult, Evidence>();
  let ticks = 0;
  let lines: readonly OutputLine[] = [];

  async function runHere(seed: number, signal: AbortSignal): Promise<ScenarioResult> {
    function onProgress({ elapsedMs, pods }: RunProgress): void {
      const phase =
        elapsedMs === null
          ? 'starting the applications'
          : `${Math.floor(elapsedMs / 1000)} of ${scenario.durationMs / 1000} s simulated`;
      const text = count === 1 ? `seed ${seed}: ${phase}, ${plural(pods, 'pod')}` : tally();
      const done = count === 1 ? (elapsedMs ?? 0) / scenario.durationMs : played.runs;
      ticks += 1;
      progress.show(`${bar(done, count)} ${text}`, ticks % plainProgressTicks === 0 ? text : null);
    }
    const onOutput = flags.trace ? (all: readonly OutputLine[]) => void (lines = all) : undefined;
    const { result, evidence } = await withActorsFile(flags.actors, (inspect) =>
      gather(
        (more) => runTwiceIfFailing(scenario, { seed, signal, onProgress, onOutput, inspect, ...more }, isStrict),
        {},
      ),
    );
    evidences.set(result, evidence);
    return result;
  }

  function interrupt(): void {
    progress.end();
    for (const line of propertyLines(played.properties.table(false))) console.error(line);
    printTally(scenario, played, `Interrupted after ${played.runs} of ${count} seeds`);
    process.kill(process.pid, 'SIGINT');
  }

  /** Only the seed that the report shows is worth the further runs. */
  async function take(result: ScenarioResult): Promise<ScenarioResult> {
    const isShown = played.failed.length === 0;
    if (hasFailed(result, isStrict)) played.failed.push(result.seed);
    played.remarks.add(result);
    played.exceptions += result.uncaughtExceptions ?? 0;
    played.properties.add(result);
    played.runs += 1;
    played.isComplete = played.runs === count;
    if (!isShown) return result;
    if (played.failed.length > 0) progress.show(`seed ${result.seed} failed; looking for the cause`, null);
    played.shown = await withDiagnosis(result, rerunOf(scenario, { seed: result.seed }), evidences.get(result));
    return played.shown;
  }

  if (count > 1) process.once('SIGINT', interrupt);
  try {
    progress.show(`${bar(0, count)} ${tally()}`, null);
    for await (const each of runSeeds(
      { file, isStrict, linux: scenario.linux },
      seeds,
      Math.min(jobs, count),
      runHere,
    )) {
      const result = await take(each);
      progress.end();
      if (flags.trace) printTrace(wholeOutputLines(result, lines).map(printable).join('\n'));
      if (flags.output === 'json') console.log(JSON.stringify(result, null, flags.seeds === undefined ? 2 : 0));
      if (flags.output === 'csv') process.stdout.write(scenarioCsv([result], { header: played.runs === 1 }));
      if (played.failed.length > 0 && !flags.keepGoing) break;
      progress.show(`${bar(played.runs, count)} ${tally()}`, played.runs % plainProgressSeeds === 0 ? tally() : null);
    }
  } catch (error) {
    if (!(error instanceof BadInput) || count === 1 || error instanceof BadInputAtSeed) throw error;
    throw new BadInput(`seed ${seeds[0] + played.runs}: ${error.message}`);
  } finally {
    process.off('SIGINT', interrupt);
    progress.end();
  }
  return played;
}
