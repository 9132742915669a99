// `sim shrink SCENARIO` and `sim run SCENARIO --save`: reduces a failing seed to a scenario of its own.

import { mkdirSync, statSync, writeFileSync } from 'node:fs';
import { dirname, extname, join } from 'node:path';
import { messageOf } from '../../sdk/environment.ts';
import { mainFailureOf } from '../scenario/runner/failures.ts';
import { exploreThreads } from '../scenario/explore/search.ts';
import { shrinkScenario } from '../scenario/explore/shrink.ts';
import { asWritten, loadScenario, loadVariant } from '../scenario/load.ts';
import { effectsSection } from '../scenario/output/explanation.ts';
import { outputSection } from '../scenario/output/pod-output.ts';
import { plural, printable } from '../scenario/output/table.ts';
import { faultsYaml, scenarioYaml } from '../scenario/output/yaml.ts';
import type { ScenarioResult } from '../scenario/runner/result.ts';
import { runLoaded, runTwiceIfFailing } from '../scenario/runner/run.ts';
import { recordOf, replayFlagOf, withImages, withImagesIf } from '../scenario/runner/run-images.ts';
import type { LinuxSetup } from '../scenario/runner/run-images.ts';
import type { ScenarioInput } from '../scenario/schema.ts';
import { BadInput } from '../world/artefact.ts';
import { createProgressLine } from './progress.ts';
import { onFirstInterrupt } from './interrupt.ts';
import { fileOrProject, isFolder, projectScenario } from '../scenario/project-scenario.ts';

export interface ShrinkLimits {
  readonly jobs: number;
  readonly runs: number;
  readonly seconds: number;
}

export async function shrinkScenarioFile(
  file: string,
  {
    seed,
    runImages,
    out = isFolder(file) ? join(file, 'scenario.min.yaml') : `${file.slice(0, -extname(file).length)}.min.yaml`,
  }: { seed?: number; runImages?: boolean; out?: string },
  limits: ShrinkLimits,
): Promise<void> {
  checkTarget(file, out);
  const scenario = await withImagesIf(runImages, await loadScenario(fileOrProject(file)));
  const result = await runTwiceIfFailing(scenario, { seed }, true);
  if (mainFailureOf(result) === undefined)
    throw new BadInput(
      `${file}: seed ${result.seed} passes, so there is nothing to shrink; name a failing one with --seed`,
    );
  if (result.repeats === false) console.error(`Warning: ${printable(result.warnings.at(-1) ?? '')}`);
  console.log(await shrinkAndSave(file, result, out, limits, scenario.linux));
}

/** Fails before any run. */
export function checkTarget(file: string, out: string): void {
  if (!/\.ya?ml$/i.test(out)) throw new BadInput(`a scenario is saved as YAML, so ${out} must end in .yaml`);
  const idOf = (path: string): string | undefined => {
    try {
      const { dev, ino } = statSync(path);
      return `${dev} ${ino}`;
    } catch {
      return undefined;
    }
  };
  if (idOf(out) !== undefined && idOf(out) === idOf(file))
    throw new BadInput(`${out} is the scenario itself; save under another name`);
}

/** Returns the report. It doesn't repeat `printed`, the excerpt of the pods' output that the user has just seen. */
export async function shrinkAndSave(
  file: string,
  result: ScenarioResult,
  out: string,
  { jobs, runs: runsMax, seconds }: ShrinkLimits,
  linux: LinuxSetup | undefined,
  printed: readonly string[] = [],
): Promise<string> {
  const keys = [mainFailureOf(result)?.key ?? ''];
  const deadlineMs = performance.now() + seconds * 1000;
  const progress = createProgressLine(process.stderr);
  const threads = exploreThreads(
    jobs,
    async (scenario) => runLoaded(withImages(await loadVariant(scenario), linux), {}),
    linux,
  );
  let runs = 0;
  let faults = result.faults.length;
  let isInterrupted = false;
  let isCutShort = false;
  const stopListening = onFirstInterrupt(() => void (isInterrupted = true));

  function run(scenario: ScenarioInput): Promise<ScenarioResult> {
    runs += 1;
    const text = `shrinking seed ${result.seed}: ${plural(faults, 'fault')} left, run ${runs}`;
    progress.show(text, runs % 10 === 0 ? text : null);
    return threads.run(scenario);
  }

  function mayRun(): boolean {
    isCutShort ||= isInterrupted || runs >= runsMax || performance.now() > deadlineMs;
    return !isCutShort;
  }

  const written = isFolder(file) ? projectScenario(file) : asWritten(file);
  const scenario = { ...written, name: result.name, seed: result.seed, ...recordOf(linux) };
  const onSmaller = (smaller: ScenarioInput): void => void (faults = smaller.faults?.length ?? 0);
  const best = await shrinkScenario({ scenario, result }, { keys, jobs, run, mayRun, onSmaller }).finally(() => {
    stopListening();
    progress.end();
    return threads.close();
  });
  try {
    mkdirSync(dirname(out), { recursive: true });
    writeFileSync(out, scenarioYaml(best.scenario, dirname(out)));
  } catch (error) {
    throw new BadInput(`cannot write ${out}: ${messageOf(error)}`);
  }
  const size = `${best.result.faults.length} of its ${plural(result.faults.length, 'fault')}`;
  const excerpt = outputSection(best.result);
  const isNew = excerpt.length > 0 && excerpt.join('\n') !== printed.join('\n');
  return [
    `Seed ${result.seed} still fails with ${size} (${plural(runs, 'run')}${isCutShort ? ', stopped early' : ''}):`,
    ...faultsYaml(best.scenario).map((line) => `  ${line}`),
    '',
    ...(isNew ? [...excerpt, ...effectsSection(best.result), ''] : []),
    `Saved ${out}. Repeat it with \`shoal sim run ${out}${replayFlagOf(scenario)}${best.result.passed ? ' --strict' : ''}\`.`,
  ]
    .map(printable)
    .join('\n');
}
