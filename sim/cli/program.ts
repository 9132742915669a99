// The simulator's command: `npm run sim -- …`, and `shoal sim …`. Each subcommand is in a file of its own,
// and imports the simulated world only in its action, because loading that takes three times as long as the rest.
// What always holds: exit code 0 passed, 1 a failure was found, 2 called wrongly, with a line that says how.

import { Command } from 'commander';
import { BadInput } from '../world/artefact.ts';
import { campaignCommand } from './campaign.ts';
import { capacityCommand } from './capacity.ts';
import { checkCommand } from './check.ts';
import { exploreCommand } from './explore.ts';
import { epilogue, helpConfiguration, readHelpRequest, rigCommandsHeading, runEpilogue } from './help.ts';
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

const helpRequest = readHelpRequest(process.argv);

const program = new Command('sim')
  .description('Test your application under simulated crashes, power cuts and network faults. '
    + 'With --run-images, its images run unchanged, and a seed repeats exactly on the same computer.')
  .usage('[command] [options]')
  .configureHelp(helpConfiguration(helpRequest))
  .addHelpText('after', epilogue(helpRequest))
  .configureOutput({ outputError: (text, write) => write(text.replace(/^error: /, `${errorPrefix}: `)) })
  .showHelpAfterError('(--help lists commands and flags)')
  .exitOverride((error) => process.exit(error.exitCode === 0 ? 0 : 2));

// Whoever read the output may be gone: `sim run --trace | head`.
for (const out of [process.stdout, process.stderr]) out.on('error', () => process.exit());

const rigCommands = [
  swarmCommand, checkCommand, campaignCommand, sumCommand, mutantsCommand, scaleCommand,
];
add(exploreCommand());
add(withGroupedHelp(runCommand()).addHelpText('after', runEpilogue(helpRequest)), { isDefault: true });
for (const make of [shrinkCommand, replayCommand, reportCommand, capacityCommand, ...serveCommands, keptCommand, schemaCommand, labCommand]) add(make());
for (const make of rigCommands) add(make().helpGroup(rigCommandsHeading));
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
  await program.parseAsync(helpRequest.argv);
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
