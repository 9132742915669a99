// The flags of `shoal install`, `uninstall` and `doctor`, and `--config`, which `start`, `join` and `restore` have too.

import { existsSync } from 'node:fs';
import { Command, Option } from 'commander';
import { address } from './terminal/arguments.ts';
import { addTokenFlags } from './start/token-flags.ts';
import { servicePaths } from '../admin/service/service-unit.ts';

export function addHostCommands(program: Command, peerFlags: (command: Command) => Command): void {
  const peerOptions = peerFlags(new Command()).options;
  const memberHelp = 'host[:port] of a member of the cluster to join';

  const install = addTokenFlags(peerFlags(program.command('install')))
    .description('run a peer as a systemd service; repeat it to change flags or to upgrade')
    .argument('[address]', `${memberHelp} (default: create a cluster)`, address)
    .option('--skip-checks', 'install even if a check of `shoal doctor` fails')
    .option('--open-firewall', 'open what Shoal needs in ufw or firewalld without asking')
    .option('--no-open-firewall', 'leave the firewall as it is')
    .option('--brief', 'end once the node is Ready, without advice on what to do next');
  const typed = recordArguments(install, peerOptions);
  install.action(async (member: string | undefined) => {
    const config = (await import('./host/service-config.ts')).mergeServiceConfig(install, peerOptions, typed);
    await (await import('./host/install.ts')).install(member, install.opts(), config);
  });

  program
    .command('uninstall')
    .description('leave the cluster and remove the service, its pods and its data')
    .option('--keep-data', 'remove only the service; the peer stays a member and its pods keep running')
    .addOption(new Option('--delete-volumes', 'also delete its persistent volumes').conflicts('keepData'))
    .addOption(
      new Option('--force', 'leave even with the only copy of a local claim, whose files stay on this disk').conflicts(
        'keepData',
      ),
    )
    .option('-y, --yes', 'do not ask for confirmation')
    .action(async (_, command: Command) => (await import('./host/uninstall.ts')).uninstall(command.opts()));

  const doctor = peerFlags(program.command('doctor'))
    .description('check whether this machine can run a peer, and say how to fix it')
    .argument('[address]', memberHelp, address)
    .addOption(new Option('-o, --output <format>').choices(['text', 'json']).default('text'));
  doctor.action(async (member: string | undefined) => {
    const isForService = doctor.getOptionValueSource('dir') === 'default' && process.getuid?.() === 0;
    if (isForService && existsSync(servicePaths.config)) {
      await applyFile(doctor, servicePaths.config, peerOptions);
      (await import('../admin/service/systemd.ts')).useServiceEnvironment();
    }
    await (await import('./host/doctor.ts')).doctor(member, doctor.opts());
  });

  const foreground = program.commands.filter((command) => ['start', 'join', 'restore'].includes(command.name()));
  for (const command of [...foreground, install, doctor]) {
    command
      .option('-c, --config <file>', 'read flags from this YAML file; the command line wins')
      .hook('preAction', () => applyFile(command, command.getOptionValue('config'), peerOptions));
  }
}

/** Commander keeps only parsed values, and these are stored or passed on as they were typed. */
export function recordArguments(command: Command, options: readonly Option[]): ReadonlyMap<Option, readonly string[]> {
  const typed = new Map<Option, readonly string[]>();
  for (const option of options) {
    command.on(`option:${option.name()}`, (arg?: string) =>
      typed.set(option, [...(typed.get(option) ?? []), arg ?? 'true']),
    );
  }
  return typed;
}

async function applyFile(command: Command, path: string | undefined, options: readonly Option[]): Promise<void> {
  if (path === undefined) return;
  const { applyConfig, readConfig } = await import('./host/config-file.ts');
  applyConfig(command, readConfig(path, options));
}
