// `sim run FILE`: runs a scenario for one seed or a range of them.

import { setFlagsFromString } from 'node:v8';
import { scenarioCsv, scenarioPage, scenarioText } from '../scenario/output/scenario.ts';
import { plural } from '../scenario/output/table.ts';
import type { ScenarioResult } from '../scenario/runner/result.ts';
import { runLoaded } from '../scenario/runner/run.ts';
import type { RunProgress } from '../scenario/runner/run.ts';
import { loadScenario } from '../scenario/load.ts';
import { withActorsFile } from './actors-file.ts';
import { writePage } from './outputs.ts';
import type { OutputFlags } from './outputs.ts';
import { bar, createProgressLine } from './progress.ts';
import { testDefaults } from './serve.ts';

interface ScenarioFlags extends OutputFlags {
  readonly seed: number | undefined;
  readonly seeds?: readonly [number, number];
  readonly keepGoing?: boolean;
  readonly strict?: boolean;
  readonly actors?: string;
}

/** Without a terminal, progress is printed about every ten seconds. */
const plainProgressTicks = 10;

export async function runScenarioFile(file: string, flags: ScenarioFlags): Promise<void> {
  const scenario = await loadScenario(file);
  const wantsMeasures =
    flags.output !== 'table' ||
    [flags.page, flags.seed, flags.seeds, flags.strict, flags.actors].some((flag) => flag !== undefined);
  if (scenario.program !== undefined && !wantsMeasures) {
    console.error('This scenario has a program, so it runs once as `shoal sim test --budget 0` would run it.');
    process.exit(
      await (await import('./operator-test.ts')).runOperatorTest(file, [], { ...testDefaults, budget: '0' }),
    );
  }
  const [first, last] = flags.seeds ?? [flags.seed ?? scenario.seed, flags.seed ?? scenario.seed];
  optimizeLater();
  const progress = createProgressLine(process.stderr);
  const failed: number[] = [];
  /** The first run that failed, or else the last. */
  let shown: ScenarioResult | undefined;
  let runs = 0;
  for (let seed = first; seed <= last && (failed.length === 0 || flags.keepGoing === true); seed += 1) {
    progress.show(`${bar(runs, last - first + 1)} seed ${seed}, ${failed.length} failed`, null);
    let ticks = 0;
    const onProgress = ({ elapsedMs, pods }: RunProgress): void => {
      const phase =
        elapsedMs === null
          ? 'starting the applications'
          : `${Math.floor(elapsedMs / 1000)} of ${scenario.durationMs / 1000} s simulated`;
      const text = `seed ${seed}: ${phase}, ${plural(pods, 'pod')}`;
      ticks += 1;
      const done = runs + (elapsedMs ?? 0) / scenario.durationMs;
      progress.show(`${bar(done, last - first + 1)} ${text}`, ticks % plainProgressTicks === 0 ? text : null);
    };
    const result = await withActorsFile(flags.actors, (inspect) =>
      runLoaded(scenario, { seed, onProgress, inspect }),
    ).finally(progress.end);
    if (flags.output === 'json') console.log(JSON.stringify(result, null, flags.seeds === undefined ? 2 : 0));
    if (flags.output === 'csv') process.stdout.write(scenarioCsv([result], { header: runs === 0 }));
    if (failed.length === 0) shown = result;
    if (!result.passed || (flags.strict === true && result.symptoms.length > 0)) failed.push(seed);
    runs += 1;
  }
  if (shown === undefined) return;
  if (flags.output === 'table') console.log(scenarioText(shown));
  if (flags.output === 'csv') for (const warning of shown.warnings) console.error(`Warning: ${warning}`);
  if (flags.seeds !== undefined) {
    const verdict = failed.length === 0 ? 'all passed' : `failed: ${failed.join(' ')}. Repeat with --seed ${failed[0]}`;
    console.error(`\n${plural(runs, 'seed')} run; ${verdict}`);
  }
  if (flags.page !== undefined) writePage(flags.page, scenarioPage(shown));
  process.exitCode = failed.length === 0 ? 0 : 1;
}

/**
 * A run spreads its time over thousands of functions, and by default V8 spends a sixth of an hour's run on optimizing
 * those that never repay it. This comes after the imports, because cached code is valid only under the same flags.
 */
export function optimizeLater(): void {
  if (process.versions.v8.startsWith('13.')) setFlagsFromString('--invocation-count-for-turbofan=50000');
}
