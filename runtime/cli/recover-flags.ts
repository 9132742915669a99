// The command `shoal recover`.

import type { Command } from 'commander';
import type { RecoverFlags } from './membership/recover.ts';

export function addRecover(program: Command): Command {
  return program
    .command('recover')
    .description('rebuild the cluster from the surviving peers after a permanent loss of quorum')
    .option('--through <name>', 'the peer whose log to continue from (default: the one with the longest log)')
    .option(
      '--accept-copies',
      'start volumes from the copies that were last known to be in sync; later writes are lost',
    )
    .option('-y, --yes', 'confirm that the lost machines are off, and ask nothing')
    .action(async (flags: RecoverFlags) => (await import('./membership/recover.ts')).recover(flags));
}
