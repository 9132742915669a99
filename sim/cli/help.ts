// The help of `shoal sim`.

import { Help } from 'commander';
import type { HelpConfiguration } from 'commander';

export function helpConfiguration(invocation: string): HelpConfiguration {
  const plain = new Help();
  return {
    commandUsage: (command) =>
      plain
        .commandUsage(command)
        .replace(/^sim lab/, 'shoal lab')
        .replace(/^sim/, invocation),
    // `[options]` would leave no room for the descriptions.
    subcommandTerm: (command) => plain.subcommandTerm(command).replace(' [options]', ''),
  };
}

/** What follows the list of commands. */
export const epilogue = `
The default command is \`run\`; \`shoal sim run --help\` lists its flags.

Exit codes: 0 passed, 1 a check or expectation failed, 2 invalid input or no verdict.

Examples that test your application; each needs a little more from you
  shoal sim explore --run-images .                          crash a compose project, with no test code
  shoal sim run --run-images . --exit-code-from tests       run its own tests; --seeds 50 finds flaky ones
  shoal sim explore --run-images . --budget 10m             with a test driver in the project, search under faults
  shoal sim run --run-images scenario.yaml --seeds 100      inject the faults that you list

Examples that examine a failure
  shoal sim replay findings/1.yaml --trace                  repeat it, and print all that its pods print
  shoal sim replay findings/1.yaml --page why.html          write the debugger's page
  shoal sim run scenario.yaml --seeds 100 --save bug.yaml   find a seed that fails, and keep the faults that matter
  sudo shoal sim run scenario.yaml --real --seeds 5         play it with real containers and true power cuts

Examples that test manifests and operators, without images
  shoal check -f manifests/                                 find what upgrades, drains and failures break
  shoal sim run scenario.yaml --page outage.html            measure your applications under your faults
  shoal sim explore scenario.yaml                           search for the faults and rollouts that break it
  shoal sim capacity scenario.yaml                          find the highest load that survives those faults
  shoal sim serve scenario.yaml                             use a simulated cluster with kubectl or Helm
  shoal sim operator scenario.yaml -- ./operator            look for bugs in an operator`;
