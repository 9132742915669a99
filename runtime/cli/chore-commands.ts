// The flags and help of the chores: `shoal add`, `reboot`, `leave` and `role`.

import { Argument, Command, Option } from 'commander';
import { recordArguments } from './host-commands.ts';
import { duration, WrongCall } from './terminal/arguments.ts';
import { examplesText } from './help.ts';
import type { ChoreFlags } from './host/chore.ts';
import type { RoleFlags } from './membership/role.ts';
import type { Role } from '../admin/chores/roles.ts';

type AddFlags = (command: Command) => Command;

const machineHelp = 'user@host, user@host:port, or a host of your ssh configuration';
const yesHelp = 'do not ask; a step that has its own flag still needs that flag';
const releaseHelp = "a release's file or folder (default: the newest in ./release, in . or of this command)";
const collect = (value: string, others: readonly string[] = []): string[] => [...others, value];

const brokenHelp = 'go on although an application has stopped serving since an earlier attempt';
const lowerHelp = 'with two servers, let existing volumes take writes with one copy';

function one(machine: string, earlier: string | undefined): string {
  if (earlier !== undefined) throw new WrongCall('Give it once.');
  return machine;
}

function single(command: string, earlier: string | undefined): string {
  if (earlier !== undefined) throw new WrongCall('Give it once, and join the commands with &&.');
  return command;
}

export function addChoreCommands(program: Command, clientFlags: AddFlags, peerFlags: AddFlags): void {
  defineAdd(program.command('add'), peerFlags);
  defineReboot(program.command('reboot'));
  defineLeave(program.command('leave').alias('remove'), clientFlags);
  defineRole(program.command('role'), clientFlags);
  defineChore(program.command('chore'), clientFlags);
}

function defineAdd(add: Command, peerFlags: AddFlags): void {
  for (const option of peerFlags(add).options) option.hideHelp(option.long !== '--virtual-ip');
  add
    .description('set up machines over ssh: create, grow, upgrade, repair or restore a cluster')
    .argument('[machine...]', machineHelp)
    .option('--witness <machine>', 'add this machine as a witness, which only votes, or make it one', one)
    .option('--server <machine>', 'make this witness a server, and install what it lacks', one)
    .option('--lower-min-copies', lowerHelp)
    .option('--move-claims', 'replicate the claims that are local only because the cluster was small')
    .option('--replace <node>', 'remove this dead node first; repeatable', collect)
    .option('--worker', 'join new machines as workers, which only run pods')
    .option('--accept-broken', brokenHelp)
    .option('-y, --yes', yesHelp)
    .option('--release <path>', releaseHelp)
    .optionsGroup('Addresses:')
    .option('--change-address', 'let --virtual-ip or --load-balancer-range replace what the cluster has')
    .option('--public-addresses', 'record for DNS the public addresses at which ssh reaches the machines')
    .option('--no-public-addresses', 'do not record them, even in a new cluster')
    .option('--no-open-firewall', 'leave ufw and firewalld as they are')
    .optionsGroup('Restoring onto empty machines:')
    .option('--restore <repository>', 'create the cluster from the newest backup in this restic repository')
    .option('--key-file <file>', 'the backup key, on this computer')
    .option('--resume-backups', 'resume the restored backup schedule and notifications')
    .option('--take-over-dns', "point the restored domains' DNS records at these machines")
    .option('--backup <name>', 'another backup, from `shoal backup list`')
    .option('--from-cluster <id>', 'whose backup to take, if the repository holds several clusters')
    .option('--repository-password-file <file>', "the repository's password, if it is not the backup key")
    .option('--allow-empty-volumes', 'start a claim empty if the backup lacks its data')
    .addHelpText(
      'after',
      '\nIt also takes the peer flags of `shoal install`, such as --runtime, and applies them to every machine.\n' +
        examplesText([
          'add you@a you@b you@c --virtual-ip 192.168.1.100   # create or upgrade',
          'add you@b you@c --move-claims                      # grow from one machine',
          'add --witness you@pi                               # let two servers survive a failure',
          'add you@c --replace c                              # replace a dead one',
        ]),
    );
  const passedOn = recordArguments(clusterFlags(add), peerFlags(new Command()).options);
  add.action(async (machines: string[]) => (await import('./host/add.ts')).add(machines, add.opts(), passedOn));
}

/** `shoal upgrade MACHINE…` is `shoal add` for machines that already belong to the cluster. */
export function defineUpgradeMachines(program: Command): void {
  const upgrade = program.commands.find((command) => command.name() === 'upgrade');
  const machines = upgrade?.command('machines', { isDefault: true });
  if (machines === undefined) throw new Error('there is no command "upgrade"');
  machines
    .description('install a release on machines of the cluster over ssh, one at a time (the default)')
    .argument('<machine...>', machineHelp)
    .option('--accept-broken', brokenHelp)
    .option('-y, --yes', yesHelp)
    .option('--release <path>', releaseHelp);
  clusterFlags(machines).action(async (destinations: string[]) => {
    const flags = { ...machines.opts<ChoreFlags>(), openFirewall: true, onlyUpgrades: true };
    await (await import('./host/add.ts')).add(destinations, flags, new Map());
  });
}

function defineReboot(reboot: Command): void {
  reboot
    .description('patch and reboot machines over ssh, one at a time, moving their pods first')
    .argument('<machine...>', machineHelp)
    .option('--upgrade', "upgrade each machine's packages and kernel with apt or dnf before its reboot")
    .option('--run <command>', 'run this as root on each machine before its reboot, and stop if it fails', single)
    .option(
      '--allow-outage',
      'go on although something stops meanwhile, as with local data or fewer than three machines',
    )
    .option('--accept-broken', brokenHelp)
    .option('-y, --yes', yesHelp)
    .addOption(
      new Option('--timeout <duration>', 'how long a machine may take to return')
        .argParser(duration)
        .default(duration('10m'), '10m'),
    )
    .addHelpText('after', examplesText(['reboot you@a you@b you@c --upgrade']));
  clusterFlags(reboot).action(async (machines: string[]) =>
    (await import('./host/reboot.ts')).reboot(machines, reboot.opts()),
  );
}

function defineLeave(leave: Command, clientFlags: AddFlags): void {
  leave
    .description('permanently remove nodes from the cluster, moving their pods and data first')
    .argument('[name...]', 'the nodes to remove (default: the one that the kubeconfig points to)')
    .option('--uninstall <machine>', "then remove Shoal's service from this user@host over ssh; repeatable", collect)
    .option('--move-claims', 'replicate their local claims, so that the data stays in the cluster')
    .option('--lower-min-copies', 'let volumes take writes with fewer copies: with one, if at most two servers remain')
    .option('--accept-broken', brokenHelp)
    .option('-y, --yes', yesHelp)
    .option('--force', 'move nothing first, and give up any data that only these nodes hold')
    .addHelpText(
      'after',
      examplesText([
        'leave c --uninstall you@c      # retire a machine',
        'leave b c --lower-min-copies   # shrink to one',
      ]),
    );
  sshFlags(clientFlags(leave.optionsGroup('Connecting:'))).action(async (names: string[]) =>
    (await import('./membership/retire.ts')).retire(names, leave.opts()),
  );
}

function defineRole(role: Command, clientFlags: AddFlags): void {
  role
    .description('make a server a witness, a witness a server, or a worker a member')
    .argument('<name>', 'the node')
    .addArgument(new Argument('<role>', 'its new role').choices(['witness', 'server', 'member']))
    .option('--move-claims', 'replicate its local claims, so that the data stays in the cluster')
    .option('--lower-min-copies', lowerHelp)
    .option('--accept-broken', brokenHelp)
    .option('-y, --yes', yesHelp)
    .addHelpText(
      'after',
      examplesText([
        'role c witness   # move its pods and data away; it then only votes',
        'role c server    # let a witness run pods again',
        "role w member    # give a worker the cluster's keys; its pods keep running",
      ]),
    );
  clientFlags(role.optionsGroup('Connecting:')).action(async (name: string, wanted: Role | 'member') => {
    const flags = role.opts<RoleFlags>();
    if (wanted !== 'member') return (await import('./membership/role.ts')).role(name, wanted, flags);
    if (flags.moveClaims || flags.lowerMinCopies || flags.acceptBroken)
      throw new WrongCall('--move-claims, --lower-min-copies and --accept-broken are for the roles witness and server');
    return (await import('./membership/promote.ts')).promote(name, flags);
  });
}

function defineChore(chore: Command, clientFlags: AddFlags): void {
  chore.description('list or cancel unfinished runs of add, upgrade, reboot, leave and role');
  const list = chore.command('list', { isDefault: true }).description('list the unfinished chores (the default)');
  clientFlags(list).action(async () => (await import('./membership/chores.ts')).list(list.opts()));
  const cancel = chore
    .command('cancel')
    .description('give a chore up: stop its command, and end its cordons and lowered minimums')
    .argument('<name>', 'the chore, as `shoal chore` lists it');
  clientFlags(cancel).action(async (name: string) =>
    (await import('./membership/chores.ts')).cancel(name, cancel.opts()),
  );
}

const clusterFlags: AddFlags = (command) =>
  sshFlags(
    command
      .optionsGroup('Connecting:')
      .option('--cluster <name>', "the cluster's name in your kubeconfig", 'shoal')
      .addOption(new Option('--context <name>', 'a context of that cluster, instead of its name').conflicts('cluster'))
      .hook('preAction', async () => (await import('./host/chore.ts')).settleTarget(command))
      .option('--kubeconfig <file>', 'your kubeconfig (default: $KUBECONFIG, or ~/.kube/config)'),
  );

const sshFlags: AddFlags = (command) =>
  command
    .option('-i, --identity <file>', 'the private key for ssh')
    .option('-F, --ssh-config <file>', 'the configuration file for ssh')
    .option('-o, --ssh-option <name=value>', 'an option for ssh; repeatable', collect)
    .option('--sudo-password-file <file>', "read sudo's password from this file, and do not ask for it");
