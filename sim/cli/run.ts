// `sim run`, and what `sim` does without a command: runs a scenario or a compose project's tests.

import { Command, Option } from 'commander';
import { BadInput } from '../world/artefact.ts';
import { asksToDebug, withDebugFlags } from './debug-flags.ts';
import type { DebugFlags } from './debug-flags.ts';
import { integer, jobsOf, range, runImagesOption, seed, workersOption } from './options.ts';
import { junitOption, outputFlags } from './outputs.ts';
import type { OutputFlags } from './outputs.ts';
import { fieldFlags, withFieldFlags } from './scenario-flags.ts';

export interface RunFlags extends OutputFlags, DebugFlags {
  readonly seed: number;
  readonly trace?: boolean;
  readonly actors?: string;
  readonly save?: string;
  readonly seeds?: readonly [number, number];
  readonly jobs?: number;
  readonly keepGoing?: boolean;
  readonly real?: boolean;
}

const realOnlyFlags = ['--runs', '--keep', '--privileged', '--require-faults'];
export const scenarioOnlyFlags = ['--output', '--page', '--junit', '--payloads', '--strict', '--run-images', ...fieldFlags, '--real', ...realOnlyFlags];
const scenarioFlags = ['--seed', '--seeds', '--jobs', '--keep-going', '--save', '--trace', '--actors', ...scenarioOnlyFlags];

export function runCommand(): Command {
  const command = outputFlags(new Command('run'))
    .description("run a compose project's tests or a scenario")
    .argument('<scenario>', "a YAML file of nodes, manifests and faults, or a compose project's folder or file")
    .option('--seed <n>', 'the random seed', seed, 1)
    .option('--trace', 'print all that the pods print')
    .addOption(new Option('--actors <file>', "write each change of an actor's state to this file, as JSON lines")
      .conflicts('seeds'))
    .option('--save <file>', 'shrink a failing seed and save it as a scenario; with --real, a folder for all runs')
    .option('--seeds <a..b>', 'run a range of seeds, such as 101..200, or so many from 1 on', range)
    .option(workersOption[0], 'runs at a time (default: one for each core)', workersOption[2])
    .option('--keep-going', 'with --seeds, continue after a failure')
    .option('--strict', 'fail on a symptom too')
    .option('--payloads', 'with --page, include the start of all data that programs send and write, which may be secret')
    .addOption(junitOption())
    .option(...runImagesOption)
    .option('--real', 'play the scenario with real containers, on disposable hosts on this computer; needs root')
    .option('--runs <n>', 'with --real, play each seed this often', integer(1, 10_000))
    .option('--keep', 'with --real, stop at the first failure, and leave its cluster running')
    .option('--require-faults', 'with --real, fail if a fault struck in none of the runs')
    .option('--privileged', 'with --real, allow privileged pods, which can change this computer');
  return withDebugFlags(withFieldFlags(command)).action(runScenarioCommand);
}

/** The long names of the flags that were typed. */
export const givenFlags = (command: Command): string[] =>
  command.options.filter((option) => command.getOptionValueSource(option.attributeName()) === 'cli').map(({ long = '' }) => long);

export async function runScenarioCommand(file: string, words: string[], flags: RunFlags, command: Command): Promise<void> {
  const given = givenFlags(command);
  if (asksToDebug(given, words)) {
    const { debugScenarioFile } = await import('./debug-scenario.ts');
    return debugScenarioFile(file, words, { ...flags, seed: given.includes('--seed') ? flags.seed : undefined });
  }
  if (given.includes('--payloads') && flags.page === undefined) throw new BadInput('--payloads needs --page');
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
