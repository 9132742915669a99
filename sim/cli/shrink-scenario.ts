// `sim shrink SCENARIO`: reduces a failing seed to a scenario of its own. `sim run --save` reports in the same words.

import { extname, join } from 'node:path';
import { Examination } from '../scenario/examine/examination.ts';
import type { Found } from '../scenario/examine/examination.ts';
import { Replayer } from '../scenario/examine/replayer.ts';
import type { ShrinkLimits } from '../scenario/examine/replayer.ts';
import { effectsSection } from '../scenario/output/explanation.ts';
import { outputSection } from '../scenario/output/pod-output.ts';
import { plural, printable } from '../scenario/output/table.ts';
import { faultsYaml } from '../scenario/output/yaml.ts';
import { isFolder } from '../scenario/file/project-scenario.ts';
import { openScenario } from '../scenario/runner/open.ts';
import type { OpenOptions } from '../scenario/runner/open.ts';
import type { ScenarioResult } from '../scenario/runner/result.ts';
import { replayFlagOf } from '../scenario/runner/saved-failure.ts';
import { BadInput } from '../world/artefact.ts';
import { onFirstInterrupt } from './interrupt.ts';
import { createProgressLine } from './progress.ts';
import type { ProgressLine } from './progress.ts';
import { checkTarget, saveScenario } from './save-scenario.ts';
import { seedRuns } from './seed-runs.ts';

interface ShrinkFlags extends OpenOptions {
  readonly seed?: number;
  readonly out?: string;
}

/** Without a terminal, progress is printed after every so many runs. */
const plainProgressRuns = 10;

export async function shrinkScenarioFile(
  file: string,
  flags: ShrinkFlags,
  { jobs, runs, seconds }: ShrinkLimits & { readonly jobs: number },
): Promise<void> {
  const { out = defaultTarget(file) } = flags;
  checkTarget(file, out);
  const opened = await openScenario(file, flags);
  if (opened.scenario.crashStates?.state !== undefined)
    throw new BadInput(
      `${file} is one crash state, so it has no faults to remove; repeat it with \`shoal sim replay\``,
    );
  const { seed = opened.scenario.seed } = flags;
  const progress = createProgressLine(process.stderr);
  const interrupt = new AbortController();
  let stopListening = (): void => {};
  const examination = new Examination(opened.scenario, {
    isStrict: true,
    finds: 'first',
    replayer: new Replayer({ linux: opened.scenario.linux, jobs, usesThisThread: true, signal: interrupt.signal }),
    shrinks: { runs, seconds, onRun: shrinkProgress(progress) },
    onFinding({ scenario, result, shrunk }) {
      saveScenario(scenario, out);
      if (shrunk !== undefined) return stopListening();
      stopListening = onFirstInterrupt(() => interrupt.abort());
      if (result?.repeats === false) progress.print(`Warning: ${printable(result.warnings.at(-1) ?? '')}`);
    },
  });
  const source = seedRuns(opened, { seeds: [seed, seed], jobs: 1, isStrict: true, progress });
  const { findings, shown, error } = await examination.run(source);
  if (error !== undefined) throw error;
  const [finding] = findings;
  if (finding === undefined || shown === undefined)
    throw new BadInput(`${file}: seed ${seed} passes, so there is nothing to shrink; name a failing one with --seed`);
  console.log(shrunkText(finding, shown.result, out));
}

const defaultTarget = (file: string): string =>
  isFolder(file) ? join(file, 'scenario.min.yaml') : `${file.slice(0, -extname(file).length)}.min.yaml`;

export function shrinkProgress(progress: ProgressLine): NonNullable<ShrinkLimits['onRun']> {
  return (runs, faultsLeft) => {
    const text = `shrinking: ${plural(faultsLeft, 'fault')} left, run ${runs}`;
    progress.show(text, runs % plainProgressRuns === 0 ? text : null);
  };
}

/** `full` is the run as it was found. This doesn't repeat `printed`, the pods' output that the user has just seen. */
export function shrunkText(finding: Found, full: ScenarioResult, out: string, printed: readonly string[] = []): string {
  const { scenario, result = full, shrunk = { runs: 0, isCutShort: true } } = finding;
  const size = `${result.faults.length} of its ${plural(full.faults.length, 'fault')}`;
  const effort = `${plural(shrunk.runs, 'run')}${shrunk.isCutShort ? ', stopped early' : ''}`;
  const excerpt = outputSection(result);
  const isNew = excerpt.length > 0 && excerpt.join('\n') !== printed.join('\n');
  return [
    `Seed ${full.seed} still fails with ${size} (${effort}):`,
    ...faultsYaml(scenario).map((line) => `  ${line}`),
    '',
    ...(isNew ? [...excerpt, ...effectsSection(result), ''] : []),
    `Saved ${out}. Repeat it with \`shoal sim run ${out}${replayFlagOf(scenario)}${result.passed ? ' --strict' : ''}\`.`,
  ]
    .map(printable)
    .join('\n');
}
