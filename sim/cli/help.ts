// The help of `shoal sim`. It leaves out the commands and flags that test Shoal itself, unless --help-all asks for them.

import { Help } from 'commander';
import type { Command, HelpConfiguration, Option } from 'commander';

export const rigCommandsHeading = 'Commands that test Shoal itself:';
export const rigOptionsHeading = 'Options that test Shoal itself:';

export interface HelpRequest {
  /** The arguments, with `--help` in the place of `--help-all`, so that every command takes it. */
  readonly argv: readonly string[];
  readonly showsAll: boolean;
}

export function readHelpRequest(argv: readonly string[]): HelpRequest {
  const at = argv.indexOf('--help-all');
  // What follows `--` belongs to the user's program.
  const showsAll = at >= 0 && !argv.slice(0, at).includes('--');
  return { argv: showsAll ? argv.with(at, '--help') : argv, showsAll };
}

export function helpConfiguration({ showsAll }: HelpRequest): HelpConfiguration {
  const plain = new Help();
  const isListed = (command: Command): boolean => showsAll || command.helpGroup() !== rigCommandsHeading;
  const isShown = (option: Option): boolean => showsAll || option.helpGroupHeading !== rigOptionsHeading;
  return {
    commandUsage: (command) => `shoal ${plain.commandUsage(command).replace(/^sim (?=lab)/, '')}`,
    // Older names and `[options]` would leave no room for the descriptions.
    subcommandTerm: (command) => plain.subcommandTerm(command).replaceAll(/\|\S+| \[options\]/g, ''),
    visibleCommands: (command) => plain.visibleCommands(command).filter(isListed),
    visibleOptions: (command) => plain.visibleOptions(command).filter(isShown),
  };
}

/** What follows the flags of `sim run`. */
export const runEpilogue = ({ showsAll }: HelpRequest): string =>
  showsAll ? '' : '\n--help-all adds the flags that test Shoal itself.';

/** What follows the list of commands. */
export const epilogue = ({ showsAll }: HelpRequest): string => `
The default command is \`run\`; \`shoal sim run --help\` lists its flags.

Exit codes: 0 passed, 1 a check or expectation failed, 2 invalid input or no verdict.

${examples}
${showsAll ? rigExamples : '--help-all adds the commands that test Shoal itself.'}`;

const examples = `Examples that test your application; each needs a little more from you
  shoal sim explore --run-images .                          crash a compose project, with no test code
  shoal sim run --run-images . --exit-code-from tests       run its own tests; --seeds 50 finds flaky ones
  shoal sim explore --run-images . --budget 10m             with a test driver in the project, search under faults
  shoal sim run --run-images scenario.yaml --seeds 100      inject the faults that you list

Examples that examine a failure
  shoal sim replay findings/1.yaml --trace                  repeat it, and print all that its pods print
  shoal sim report findings/1.yaml --out why.html           write the debugger's page
  shoal sim run scenario.yaml --seeds 100 --save bug.yaml   find a seed that fails, and keep the faults that matter
  sudo shoal sim run scenario.yaml --real --seeds 5         play it with real containers and true power cuts

Examples that test manifests and operators, without images
  shoal sim run scenario.yaml --page outage.html            measure your applications under your faults
  shoal sim explore scenario.yaml                           search for the faults and rollouts that break it
  shoal sim capacity scenario.yaml                          find the highest load that survives those faults
  shoal sim serve scenario.yaml                             use a simulated cluster with kubectl or Helm
  shoal sim operator scenario.yaml -- ./operator            look for bugs in an operator
`;

const rigExamples = `Examples that test Shoal itself
  shoal sim run --seed 7 --peers 5 --minutes 10             run a cluster under random faults
  shoal sim swarm --seeds 1..1000 --jobs 2 --save-failures failures
  shoal sim replay failures/seed-7.json --trace             repeat a saved run and print every event
  shoal sim shrink failures/seed-7.json                     find the smallest plan that still fails
  shoal sim report failures/seed-7.json --out seed-7.html   show the messages that led to the failure`;
