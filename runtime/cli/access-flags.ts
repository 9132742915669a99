// The flags of `shoal access` and `shoal preview`.

import { Option } from 'commander';
import type { Command } from 'commander';
import { duration, number } from './terminal/arguments.ts';
import type { GrantFlags } from './access.ts';
import type { ClientFlags } from '../client/requests.ts';
import { outputOption } from '../../sdk/output-option.ts';

/** Returns the subcommands, which still need the flags that select a cluster. */
export function addAccessCommands(program: Command): readonly Command[] {
  const access = program.command('access').description('give colleagues a kubeconfig, and take it back');
  access
    .command('grant')
    .description('write a kubeconfig for someone; repeat it to renew, which changes only what you name')
    .argument('<name>', 'who it is for, such as ada')
    .option('--role <name>', 'a ClusterRole, such as view, edit, admin or cluster-admin (default: edit)')
    .option(
      '-n, --namespace <name>',
      'where the role applies; repeatable (default: default, and everywhere for cluster-admin)',
      (name, others: string[] = []) => [...others, name],
    )
    .addOption(new Option('-A, --all-namespaces', 'apply the role everywhere').conflicts('namespace'))
    .option('--confine', "keep the namespaces' pods from the nodes' files and network (default for a new grant)")
    .option('--no-confine', 'leave the namespaces as they are, and accept that the grant may reach the whole cluster')
    .option('--gpus', "let the confined namespaces' pods use GPUs, where they can exhaust the memory of others")
    .option('--no-gpus', 'take that back for new pods')
    .option('--previews <pattern>', "instead of a role, allow previews with names such as 'shop-pr-*'")
    .option('--max-previews <n>', 'how many may be open at a time (default: 5)', number)
    .option(
      '--preview-domains <pattern>',
      "the hosts that they may serve, such as '*.pr.example.com'; repeatable",
      (pattern, others: string[] = []) => [...others, pattern.toLowerCase()],
    )
    .option('--preview-cpus <n>', "the sum of a preview's CPU limits (default: 4)")
    .option('--preview-memory <size>', "the sum of a preview's memory limits (default: 4Gi)")
    .option('--preview-storage <size>', "the sum of a preview's volumes (default: 10Gi)")
    .option(
      '--preview-lifetime <duration>',
      'when a preview is deleted, counted from its opening (default: 7d)',
      duration,
    )
    .addOption(
      new Option('--ttl <duration>', 'how long the kubeconfig lasts')
        .argParser(duration)
        .default(duration('365d'), '365d'),
    )
    .option('--api-server <url>', "the API's address for that person (default: those in your kubeconfig)")
    .option('--out <file>', 'the file to create, or - for standard output (default: NAME.kubeconfig)')
    .action(async (name: string, flags: GrantFlags) => (await import('./access.ts')).grant(name, flags));
  access
    .command('list')
    .description('show who was granted what')
    .addOption(outputOption())
    .action(async (flags: ClientFlags) => (await import('./access.ts')).list(flags));
  access
    .command('revoke')
    .description("end all of someone's kubeconfigs")
    .argument('<name>', 'as `shoal access list` shows it')
    .action(async (name: string, flags: ClientFlags) => (await import('./access.ts')).revoke(name, flags));
  return [...access.commands, ...addPreviewCommands(program)];
}

function addPreviewCommands(program: Command): readonly Command[] {
  const preview = program.command('preview').description('open and close a short-lived project for a branch');
  preview
    .command('open')
    .description('create a preview under your grant, unless it exists')
    .argument('<name>', "the project's name, such as shop-pr-12")
    .action(async (name: string, flags: ClientFlags) => (await import('./preview.ts')).open(name, flags));
  preview
    .command('list')
    .description('show your previews, or all for an administrator')
    .addOption(outputOption())
    .action(async (flags: ClientFlags) => (await import('./preview.ts')).list(flags));
  preview
    .command('keep')
    .description('as an administrator, stop a preview from expiring, and protect it like any other project')
    .argument('<name>', 'as `shoal preview list` shows it')
    .option('--off', 'let it expire again')
    .action(async (name: string, flags: ClientFlags) => (await import('./preview.ts')).keep(name, flags));
  preview
    .command('close')
    .description('delete a preview with its data')
    .argument('<name>', 'as `shoal preview list` shows it')
    .action(async (name: string, flags: ClientFlags) => (await import('./preview.ts')).close(name, flags));
  return preview.commands;
}
