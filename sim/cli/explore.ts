// `sim explore`: crashes an application, or searches for the faults, rollouts and loads that break a scenario or a set of manifests.

import { availableParallelism } from 'node:os';
import { Command, Option } from 'commander';
import { optionalChaosKinds } from '../scenario/file/chaos-kinds.ts';
import { coverages, crashGuarantees } from '../scenario/file/crash-guarantees.ts';
import { BadInput } from '../world/artefact.ts';
import type { ExploreFlags } from './explore-scenario.ts';
import { integer, runImagesOption, seed, workersMax } from './options.ts';
import { checkPageName, junitOption } from './outputs.ts';
import { withFieldFlags } from './scenario-flags.ts';

export function exploreCommand(): Command {
  const command = new Command('explore')
    .description('crash an application and check its data, or search for the faults that break a scenario or manifests')
    .argument('[scenario]', "a YAML file of nodes and manifests, or a compose project's folder or file")
    .option(
      '-f, --filename <path>',
      'a file or folder of manifests, or - for standard input, instead of a scenario; repeatable',
      (path, before: string[] = []) => [...before, path],
    )
    .option('--nodes <n>', 'with -f, the number of nodes, in up to three zones (default: 3)', integer(1, 1_000))
    .addOption(
      new Option('--platform <name>', "the cluster to play (default: the scenario's, or shoal)").choices([
        'shoal',
        'kubernetes',
      ]),
    )
    .option(...runImagesOption)
    .option(
      '--faults <n>',
      'faults to add to one run at most (default: 1, or with programs up to 40)',
      integer(0, 1_000),
    )
    .option('--also <kinds>', `with programs, draw these faults too: ${optionalChaosKinds.join(', ')}`, kinds)
    .option(
      '--budget <duration>',
      'begin no run after this much real time; shrinking a finding may take longer (default: 5m; up to 30m until a crash test has a verdict)',
    )
    .option('--runs <n>', 'try this many plans at most', integer(1, 100_000))
    .option('--seed <n>', "override the scenario's seed", seed)
    .option('--jobs <n>', 'number of threads', integer(1, workersMax), Math.min(workersMax, availableParallelism()))
    .option('--out <folder>', 'where to save the findings, as scenarios', 'findings')
    .addOption(new Option('-o, --output <format>', 'how to print the result').choices(['text', 'json']).default('text'))
    .option('--page <file.html>', "also write the report as a page, with the first finding's debugger", checkPageName)
    .addOption(junitOption());
  return withCrashFlags(withFieldFlags(command)).action(search);
}

function withCrashFlags(command: Command): Command {
  const repeated = (text: string, before: string[] = []): string[] => [...before, text];
  const options = [
    new Option(
      '--step <action>',
      "use the application: 'SERVICE: COMMAND', or '[METHOD] URL [BODY]'; repeatable",
    ).argParser(repeated),
    new Option('--look <action>', 'likewise show its data, which must survive; repeatable').argParser(repeated),
    new Option('--upgrade <path>', 'also crash the upgrade to this second version of the project'),
    new Option(
      '--require <guarantees>',
      'make a half-done or lost step a finding: atomicity, durability or both, with a comma',
    ).argParser(guarantees),
    new Option(
      '--accept <text>',
      "pass in spite of a finding in which the program says this, or with 'first start', of those that new volumes cure; repeatable",
    ).argParser(repeated),
    new Option('--cover <states>', 'the crash states that a pass needs (default: minimum)').choices(coverages),
    new Option(
      '--crash-budget <duration>',
      "real time for crash states, or 0 for none (default: a third of a scenario's budget)",
    ),
  ];
  for (const option of options) command.addOption(option.helpGroup('Options for crash states, with --run-images:'));
  return command;
}

function kinds(text: string, before: string[] = []): string[] {
  const names = text.split(',').map((name) => name.trim());
  if (names.every((name) => optionalChaosKinds.some((known) => known === name))) return [...before, ...names];
  throw new BadInput(`--also takes ${optionalChaosKinds.join(', ')}, not "${text}"`);
}

function guarantees(text: string, before: string[] = []): string[] {
  const names = text.split(',').map((name) => name.trim());
  if (names.every((name) => crashGuarantees.some((known) => known === name))) return [...before, ...names];
  throw new BadInput(`--require takes ${crashGuarantees.join(' or ')}, not "${text}"`);
}

async function search(file: string | undefined, flags: ExploreFlags): Promise<void> {
  if ((file === undefined) === (flags.filename === undefined))
    throw new BadInput('give either a scenario, or manifests with -f');
  if (file !== undefined && flags.nodes !== undefined)
    throw new BadInput('--nodes goes with -f; a scenario names its own nodes');
  if (file === undefined && flags.runImages) throw new BadInput('--run-images needs a scenario; -f never runs code');
  const crashFlag = (['step', 'look', 'upgrade', 'require', 'cover'] as const).find(
    (name) => flags[name] !== undefined,
  );
  if (crashFlag !== undefined && !flags.runImages) throw new BadInput(`--${crashFlag} needs --run-images`);
  if (flags.crashBudget !== undefined && !flags.runImages) throw new BadInput('--crash-budget needs --run-images');
  const { exploreScenario } = await import('./explore-scenario.ts');
  await exploreScenario(file, flags);
}
