// The `shoal` commands that a simulated computer can run.

import { EventEmitter } from 'node:events';
import { Command } from 'commander';
import { addAccessCommands } from '../../runtime/cli/access-flags.ts';
import { addBackupCommands } from '../../runtime/cli/backup-flags.ts';
import { rotateCertificates } from '../../runtime/cli/certs/certs.ts';
import { addChoreCommands, defineUpgradeMachines } from '../../runtime/cli/chore-commands.ts';
import { addCompose } from '../../runtime/cli/compose.ts';
import { addDeploy } from '../../runtime/cli/deploy.ts';
import { createToken, deleteToken } from '../../runtime/cli/membership/token.ts';
import { addRecover } from '../../runtime/cli/recover-flags.ts';
import { status } from '../../runtime/cli/status.ts';
import { duration } from '../../runtime/cli/terminal/arguments.ts';
import { addUpgrade } from '../../runtime/cli/upgrade.ts';
import { addVolumeCommands } from '../../runtime/cli/volume-flags.ts';
import { computer, runOn } from '../../runtime/client/computer.ts';

/** Runs a command that the owner has typed. */
export function runTyped(words, kubeconfig) {
  const program = emptyProgram();
  const same = (command) => command;
  addDeploy(program);
  addAccessCommands(program);
  addCompose(program, same);
  addBackupCommands(program, same, same);
  addVolumeCommands(program, same);
  addRecover(program);
  addChoreCommands(program, same, same);
  addUpgrade(program, same);
  defineUpgradeMachines(program);
  program.command('status').action(status);
  const rotate = program.command('certs').command('rotate');
  rotate.option('--grace <duration>', '', duration).option('--no-wait').action(rotateCertificates);
  program.hook('preAction', (_, command) => void Object.assign(command.opts(), { kubeconfig, anyCluster: true }));
  return program.parseAsync(words, { from: 'user' });
}

/** Runs a command that a chore starts as a program of its own, and resolves with its output. */
export async function runNested(words) {
  const program = emptyProgram();
  const connecting = (command) => command.option('--kubeconfig <file>').option('--context <name>');
  connecting(program.command('status')).option('-o, --output <format>').action(status);
  const token = program.command('token');
  connecting(token.command('create')).option('--witness').option('--ttl <duration>', '', duration).action(createToken);
  connecting(token.command('delete <token>')).action(deleteToken);
  addVolumeCommands(program, connecting);
  const lines = [];
  const child = {
    ...computer(),
    console: { log: (line) => lines.push(line), error() {} },
    process: Object.assign(new EventEmitter(), { stdin: {} }),
  };
  await runOn(child, () => program.parseAsync(words, { from: 'user' }));
  return lines.join('\n');
}

const emptyProgram = () =>
  new Command('shoal').enablePositionalOptions().exitOverride().configureOutput({ writeErr: computer().console.error });
