// The simulator's commands for users: `shoal sim …`. Each subcommand is in a file of its own,
// and imports the simulated world only in its action, because loading that takes three times as long as the rest.
// What always holds: exit code 0 passed, 1 a failure was found, 2 called wrongly, with a line that says how.

import { Command } from 'commander';
import { BadInput } from '../world/artefact.ts';
import { capacityCommand } from './capacity.ts';
import { exploreCommand } from './explore.ts';
import { epilogue, helpConfiguration } from './help.ts';
import { keptCommand } from './kept.ts';
import { labCommand } from './lab.ts';
import { replayCommand } from './replay.ts';
import { runCommand } from './run.ts';
import { schemaCommand } from './schema.ts';
import { serveCommands } from './serve.ts';
import { shrinkCommand } from './shrink.ts';
import { acceptFormatSynonyms } from '../../sdk/output-option.ts';

/** What errors begin with: `shoal lab` and `shoal check` run this program too. */
const errorPrefix = new Map([['lab', 'shoal lab'], ['check-request', 'shoal check']]).get(process.argv[2] ?? '') ?? 'sim';

/** `invocation` is how the usage lines say that the program is started. */
export function userProgram(invocation: string): Command {
  const program = new Command('sim')
    .description('Test your application under simulated crashes, power cuts and network faults. '
      + 'With --run-images, its images run unchanged, and a seed repeats exactly on the same computer.')
    .usage('[command] [options]')
    .configureHelp(helpConfiguration(invocation))
    .addHelpText('after', epilogue)
    .configureOutput({ outputError: (text, write) => write(text.replace(/^error: /, `${errorPrefix}: `)) })
    .showHelpAfterError('(--help lists commands and flags)')
    .exitOverride((error) => process.exit(error.exitCode === 0 ? 0 : 2));
  addCommand(program, exploreCommand());
  addCommand(program, runCommand(), { isDefault: true });
  for (const make of [shrinkCommand, replayCommand, capacityCommand, ...serveCommands, keptCommand, schemaCommand, labCommand]) {
    addCommand(program, make());
  }
  addCommand(program, new Command('check-request').argument('<flags>')
    .action(async (flags: string) => (await import('./check-manifests.ts')).checkFromRequest(flags)), { hidden: true });
  addCommand(program, new Command('rehearse-request').action(async () => (await import('./rehearse.ts')).rehearseFromStdin()),
    { hidden: true });
  return program;
}

export async function runProgram(program: Command): Promise<void> {
  // Whoever read the output may be gone: `sim run --trace | head`.
  for (const out of [process.stdout, process.stderr]) out.on('error', () => process.exit());
  try {
    const [word] = process.argv.slice(2);
    if (word !== undefined && /^[a-z]/.test(word) && word !== 'help' && !program.commands.some((each) => each.name() === word)) {
      throw new BadInput(`there is no command "${word}" (--help lists them)`);
    }
    await program.parseAsync();
  } catch (error) {
    if (!(error instanceof BadInput)) throw error;
    process.stderr.write(`${errorPrefix}: ${error.message}\n`);
    process.exitCode = 2;
  }
}

export function addCommand(program: Command, command: Command, options: { isDefault?: boolean; hidden?: boolean } = {}): void {
  acceptFormatSynonyms(command);
  for (const child of command.commands) {
    child.configureHelp(program.configureHelp()).configureOutput(program.configureOutput());
  }
  program.addCommand(command.copyInheritedSettings(program), options);
}
