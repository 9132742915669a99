// `sim run`, and what `sim` does without a command: one run. It prints the plan first, then the verdict.

import { Command, Option } from 'commander';
import { BadInput, readRecipe, writeArtefact } from '../world/artefact.ts';
import type { Recipe } from '../world/artefact.ts';
import type { FaultPlan } from '../world/faults/plan.ts';
import { ranElsewhere } from '../swarm/mutants/launch.ts';
import { withActorsFile } from './actors-file.ts';
import { asksToDebug, withDebugFlags } from './debug-flags.ts';
import type { DebugFlags } from './debug-flags.ts';
import { draw, drawFlags, integer, jobsOf, range, runImagesOption, seed, seedText, workersOption } from './options.ts';
import type { DrawFlags } from './options.ts';
import { junitOption, outputFlags } from './outputs.ts';
import type { OutputFlags } from './outputs.ts';
import { fieldFlags, withFieldFlags } from './scenario-flags.ts';
import { swarm } from './swarm.ts';
import { optimizeLater } from './v8-flags.ts';

interface RunFlags extends DrawFlags, OutputFlags, DebugFlags {
  readonly seed: number;
  readonly trace?: boolean;
  readonly actors?: string;
  readonly twin?: boolean;
  readonly plan?: string;
  readonly save?: string;
  readonly seeds?: readonly [number, number];
  readonly workers?: number;
  readonly keepGoing?: boolean;
  readonly real?: boolean;
}

const realOnlyFlags = ['--runs', '--keep', '--privileged', '--require-faults'];
const scenarioOnlyFlags = ['--output', '--page', '--junit', '--payloads', '--strict', '--run-images', ...fieldFlags, '--real', ...realOnlyFlags];
const scenarioFlags = ['--seed', '--seeds', '--jobs', '--keep-going', '--save', '--trace', '--actors', ...scenarioOnlyFlags];

export function runCommand(): Command {
  const command = drawFlags(outputFlags(new Command('run'))
    .description("run a compose project's tests or a scenario; with neither, test Shoal itself")
    .argument('[scenario]', `a YAML file of nodes, manifests and faults, or a compose project's folder or file; takes ${scenarioFlags.join(', ')}`)
    .option('--seed <n>', 'the random seed', seed, 1)
    .option('--trace', "print a line per event; with a scenario, all that its pods print")
    .addOption(new Option('--actors <file>', "write each change of an actor's state to this file, as JSON lines")
      .conflicts('seeds'))
    .option('--twin', 'also run without faults, and compare the final states')
    .addOption(new Option('--plan <file>', 'run the fault plan in this file instead of a random one')
      .conflicts(['seed', 'seeds', 'peers', 'minutes', 'classes', 'users']))
    .option('--save <file>', 'save the fault plan and the result; with a scenario, shrink a failing seed and save it as one; with --real, a folder for all runs'))
    .option('--seeds <a..b>', 'run a range of seeds, such as 101..200, or so many from 1 on', range)
    .option(workersOption[0], 'runs at a time (default: one for each core with a scenario, otherwise 1)', workersOption[2])
    .option('--keep-going', 'with --seeds, continue after a failure')
    .option('--strict', 'with a scenario, fail on a symptom too')
    .option('--payloads', 'with --page, include the start of all data that programs send and write, which may be secret')
    .addOption(junitOption())
    .option(...runImagesOption)
    .option('--real', 'play the scenario with real containers, on disposable hosts on this computer; needs root')
    .option('--runs <n>', 'with --real, play each seed this often', integer(1, 10_000))
    .option('--keep', 'with --real, stop at the first failure, and leave its cluster running')
    .option('--require-faults', 'with --real, fail if a fault struck in none of the runs')
    .option('--privileged', 'with --real, allow privileged pods, which can change this computer');
  return withDebugFlags(withFieldFlags(command)).action(dispatch);
}

async function dispatch(file: string | undefined, words: string[], flags: RunFlags, command: Command): Promise<void> {
  const given = command.options.filter((option) => command.getOptionValueSource(option.attributeName()) === 'cli')
    .map(({ long = '' }) => (long === '--workers' ? '--jobs' : long));
  if (asksToDebug(given, words)) {
    if (file === undefined) throw new BadInput('looking into a pod needs a scenario file');
    const { debugScenarioFile } = await import('./debug-scenario.ts');
    return debugScenarioFile(file, words, { ...flags, seed: given.includes('--seed') ? flags.seed : undefined });
  }
  if (given.includes('--payloads') && flags.page === undefined) throw new BadInput('--payloads needs --page');
  if (file === undefined) {
    const stray = given.find((flag) => scenarioOnlyFlags.includes(flag));
    if (stray !== undefined) throw new BadInput(`${stray} needs a scenario file`);
    return run(flags);
  }
  const stray = given.find((flag) => !scenarioFlags.includes(flag));
  if (stray !== undefined) throw new BadInput(`a scenario takes ${scenarioFlags.join(', ')}, but not ${stray}`);
  if (given.includes('--seed') && given.includes('--seeds')) throw new BadInput('give either --seed or --seeds');
  if (flags.trace && flags.seeds) throw new BadInput('--trace shows one run; give --seed instead of --seeds');
  const misfit = given.find((flag) => (flags.real ? ['--jobs', '--actors', '--run-images', '--payloads', ...fieldFlags] : realOnlyFlags).includes(flag));
  if (misfit !== undefined) throw new BadInput(`${misfit} ${flags.real ? "doesn't go with" : 'needs'} --real`);
  if (flags.real) {
    const { runRealScenario } = await import('./real.ts');
    return runRealScenario(file, { ...flags, seed: given.includes('--seed') ? flags.seed : undefined });
  }
  const { runScenarioFile } = await import('./scenario.ts');
  return runScenarioFile(file, { ...flags, jobs: jobsOf(command), seed: given.includes('--seed') ? flags.seed : undefined });
}

async function run(flags: RunFlags): Promise<void> {
  const { seeds, save } = flags;
  if (seeds !== undefined) return swarm({ workers: 1, ...flags, seeds });
  const recipe = withFlags(flags.plan === undefined ? bare(draw(flags.seed, flags)) : readRecipe(flags.plan),
    flags);
  if (await ranElsewhere(recipe.mutant)) return;
  const { perform } = await import('./perform.ts');
  optimizeLater();
  const again = flags.plan === undefined ? seedText(flags.seed, flags) : `--plan ${flags.plan}`;
  const rest = recipe.twin ? '--twin --trace' : '--trace';
  const result = await withActorsFile(flags.actors, (inspect) =>
    perform(recipe, flags.trace === true, `sim run ${again} ${rest}`, inspect));
  if (save !== undefined) writeArtefact(save, { ...recipe, ...result });
  process.exitCode = result.violation === null ? 0 : 1;
}

const bare = (plan: FaultPlan): Recipe =>
  ({ plan, canary: null, mutant: null, recorded: null, twin: false });

const withFlags = (recipe: Recipe, { canary, mutant, twin }: RunFlags): Recipe => ({
  ...recipe, canary: canary ?? recipe.canary, mutant: mutant ?? recipe.mutant, twin: twin ?? recipe.twin,
});
