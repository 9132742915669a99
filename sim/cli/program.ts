// The simulator's command: `npm run sim -- …`, and `shoal sim …`. Each subcommand is in a file of its own,
// and imports the simulated world only in its action, because loading that takes three times as long as the rest.
// What always holds: exit code 0 passed, 1 a failure was found, 2 called wrongly, with a line that says how.

import { Command, Help } from 'commander';
import { BadInput } from '../world/artefact.ts';
import { campaignCommand } from './campaign.ts';
import { capacityCommand } from './capacity.ts';
import { checkCommand } from './check.ts';
import { exploreCommand } from './explore.ts';
import { keptCommand } from './kept.ts';
import { labCommand } from './lab.ts';
import { mutantsCommand } from './mutants.ts';
import { replayCommand } from './replay.ts';
import { reportCommand } from './report.ts';
import { runCommand } from './run.ts';
import { scaleCommand } from './scale.ts';
import { schemaCommand } from './schema.ts';
import { serveCommands } from './serve.ts';
import { shrinkCommand } from './shrink.ts';
import { sumCommand } from './sum.ts';
import { swarmCommand } from './swarm.ts';
import { optimizeLater } from './v8-flags.ts';
import { acceptFormatSynonyms } from '../../sdk/output-option.ts';
import { withGroupedHelp } from './options.ts';

/** What errors begin with: `shoal lab` and `shoal check` run this program too. */
const errorPrefix = new Map([['lab', 'shoal lab'], ['check-request', 'shoal check']]).get(process.argv[2] ?? '') ?? 'sim';

const program = new Command('sim')
  .description('Test your application under simulated crashes, power cuts and network faults. '
    + 'With --run-images, its images run unchanged, and a seed repeats exactly on the same computer.')
  .usage('[command] [options]')
  .configureHelp({ commandUsage: (command) => `shoal ${new Help().commandUsage(command).replace(/^sim (?=lab)/, '')}` })
  .addHelpText('after', `
The default command is \`run\`; \`shoal sim run --help\` lists its flags.

Exit codes: 0 passed, 1 a check or expectation failed, 2 invalid input or no verdict.

Examples that test your application; each needs a little more from you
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
  shoal sim test scenario.yaml -- ./operator                look for bugs in an operator

Examples that test Shoal itself
  shoal sim run --seed 7 --peers 5 --minutes 10             run a cluster under random faults
  shoal sim swarm --seeds 1..1000 --jobs 2 --save-failures failures
  shoal sim replay failures/seed-7.json --trace             repeat a saved run and print every event
  shoal sim shrink failures/seed-7.json                     find the smallest plan that still fails
  shoal sim report failures/seed-7.json --out seed-7.html   show the messages that led to the failure
`)
  .configureOutput({ outputError: (text, write) => write(text.replace(/^error: /, `${errorPrefix}: `)) })
  .showHelpAfterError('(--help lists commands and flags)')
  .exitOverride((error) => process.exit(error.exitCode === 0 ? 0 : 2));

// Whoever read the output may be gone: `sim run --trace | head`.
for (const out of [process.stdout, process.stderr]) out.on('error', () => process.exit());

const rigCommands = [
  swarmCommand, checkCommand, campaignCommand, sumCommand, mutantsCommand, scaleCommand,
];
add(withGroupedHelp(runCommand()), { isDefault: true });
for (const make of [exploreCommand, shrinkCommand, replayCommand, reportCommand, capacityCommand, ...serveCommands, keptCommand, schemaCommand, labCommand]) add(make());
for (const make of rigCommands) add(make().helpGroup('Commands that test Shoal itself:'));
add(new Command('check-request').argument('<flags>')
  .action(async (flags: string) => (await import('./check-manifests.ts')).checkFromRequest(flags)), { hidden: true });
add(new Command('worker').description('run jobs for a parent process').action(work), { hidden: true });
add(new Command('rehearse-request').action(async () => (await import('./rehearse.ts')).rehearseFromStdin()),
  { hidden: true });

try {
  const [word] = process.argv.slice(2);
  if (word !== undefined && /^[a-z]/.test(word) && word !== 'help'
    && !program.commands.some((each) => [each.name(), ...each.aliases()].includes(word))) {
    throw new BadInput(`there is no command "${word}" (--help lists them)`);
  }
  await program.parseAsync();
} catch (error) {
  if (!(error instanceof BadInput)) throw error;
  process.stderr.write(`${errorPrefix}: ${error.message}\n`);
  process.exitCode = 2;
}

async function work(): Promise<void> {
  const { serve } = await import('../swarm/search/jobs.ts');
  optimizeLater();
  serve();
}

function add(command: Command, options: { isDefault?: boolean; hidden?: boolean } = {}): void {
  acceptFormatSynonyms(command);
  for (const child of command.commands) {
    child.configureHelp(program.configureHelp()).configureOutput(program.configureOutput());
  }
  program.addCommand(command.copyInheritedSettings(program), options);
}
