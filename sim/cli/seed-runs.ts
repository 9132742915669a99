// A range of seeds as a source of runs, with its progress on the terminal.

import type { Examination, RunSource } from '../scenario/examine/examination.ts';
import { plural } from '../scenario/output/table.ts';
import type { Evidence } from '../scenario/runner/explain/diagnosis.ts';
import { gather } from '../scenario/runner/explain/reruns.ts';
import type { Scenario } from '../scenario/file/load.ts';
import type { OpenScenario } from '../scenario/runner/open.ts';
import type { ScenarioResult } from '../scenario/runner/result.ts';
import { runTwiceIfFailing } from '../scenario/runner/run.ts';
import type { RunProgress } from '../scenario/runner/run.ts';
import { runSeeds } from '../scenario/runner/seeds.ts';
import { tracing } from '../scenario/runner/trace.ts';
import { BadInput, BadInputAtSeed } from '../world/artefact.ts';
import { withActorsFile } from './actors-file.ts';
import { bar } from './progress.ts';
import type { ProgressLine } from './progress.ts';

export interface SeedOptions {
  readonly seeds: readonly [number, number];
  readonly jobs: number;
  readonly isStrict: boolean;
  readonly progress: ProgressLine;
  readonly keepGoing?: boolean | undefined;
  /** The file for `--actors`. */
  readonly actors?: string | undefined;
  /** No further seed is taken once this is aborted. */
  readonly signal?: AbortSignal;
  readonly onTrace?: ((line: string) => void) | undefined;
  /** Gets each run once it has been examined. */
  readonly onResult?: (result: ScenarioResult, isLast: boolean) => void;
}

/** Without a terminal, progress is printed about every ten seconds. */
const plainProgressTicks = 10;
const plainProgressSeeds = 20;

export function seedRuns({ scenario, written, source, overrides }: OpenScenario, options: SeedOptions): RunSource {
  const { seeds, isStrict, progress, onTrace } = options;
  const count = seeds[1] - seeds[0] + 1;
  const evidences = new WeakMap<ScenarioResult, Evidence>();
  let runs = 0;
  let failures = 0;
  let ticks = 0;
  const tally = (): string => `${runs} of ${count} seeds, ${failures} failed`;

  function showProgress(seed: number, { elapsedMs, pods }: RunProgress): void {
    const phase = phaseText(scenario, elapsedMs);
    const text = count === 1 ? `seed ${seed}: ${phase}, ${plural(pods, 'pod')}` : tally();
    const done = count === 1 ? (elapsedMs ?? 0) / scenario.durationMs : runs;
    ticks += 1;
    progress.show(`${bar(done, count)} ${text}`, ticks % plainProgressTicks === 0 ? text : null);
  }

  async function runHere(seed: number, signal: AbortSignal): Promise<ScenarioResult> {
    const onProgress = (now: RunProgress): void => showProgress(seed, now);
    const { result, evidence } = await withActorsFile(options.actors, (inspect) =>
      gather(
        (more) => runTwiceIfFailing(scenario, { seed, signal, onProgress, inspect, ...more }, isStrict),
        onTrace === undefined ? {} : tracing(onTrace),
      ),
    );
    evidences.set(result, evidence);
    return result;
  }

  async function* results(): AsyncGenerator<ScenarioResult> {
    const job = { source, overrides, isStrict, linux: scenario.linux };
    try {
      yield* runSeeds(job, seeds, Math.min(options.jobs, count), runHere);
    } catch (error) {
      if (!(error instanceof BadInput) || count === 1 || error instanceof BadInputAtSeed) throw error;
      throw new BadInput(`seed ${seeds[0] + runs}: ${error.message}`);
    }
  }

  async function play(examination: Examination): Promise<boolean> {
    progress.show(`${bar(0, count)} ${tally()}`, null);
    for await (const result of results()) {
      const variant = { ...written, seed: result.seed };
      const taken = await examination.take({
        scenario: variant,
        result,
        loaded: scenario,
        evidence: evidences.get(result),
      });
      runs += 1;
      failures += Number(taken.hasFailed);
      progress.end();
      const isLast = runs === count || (failures > 0 && !options.keepGoing) || options.signal?.aborted === true;
      options.onResult?.(taken.result, isLast);
      if (isLast) break;
      progress.show(`${bar(runs, count)} ${tally()}`, runs % plainProgressSeeds === 0 ? tally() : null);
    }
    return runs === count;
  }

  return { play: (examination) => play(examination).finally(progress.end) };
}

function phaseText({ suite, durationMs }: Scenario, elapsedMs: number | null): string {
  if (elapsedMs === null) return 'starting the applications';
  const seconds = Math.floor(elapsedMs / 1000);
  const total = durationMs / 1000;
  // A suite's duration is only a limit.
  if (suite !== undefined) return `${seconds} s simulated`;
  if (seconds <= total) return `${seconds} of ${total} s simulated`;
  return `${total} s simulated, and ${Math.ceil(seconds - total)} s of last checks`;
}
