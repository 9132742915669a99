// The flags of `shoal deploy`.

import { Option } from 'commander';
import type { Command } from 'commander';
import { between, duration, WrongCall } from './terminal/arguments.ts';
import type { DeployFlags } from '../admin/deploy-steps/flags.ts';

const repeated = (text: string, before: readonly string[] = []): string[] => [...before, text];

function scaled(text: string, before: Readonly<Record<string, number>> = {}): Record<string, number> {
  const [, service, count] = /^(.+)=(\d{1,4})$/.exec(text) ?? [];
  if (service === undefined) throw new WrongCall('Expected a service and a number, such as web=3.');
  return { ...before, [service]: Number(count) };
}

const examplesOf = (command: string): string => `
Examples, in the folder of a compose file:
  ${command}               start the project, or apply your changes
  ${command} --dry-run     only show what would happen
  ${command} --pull        upgrade to the newest images of its tags
  ${command} --rollback    undo the last deployment`;

export const confirmOption = (): Option =>
  new Option('--confirm <project>', 'agree that this project loses a domain, a guard, a service or data');

export const addDeploy = (program: Command): Command =>
  program
    .command('deploy')
    .description('build, push and run the services of a compose file')
    .argument('[services...]', 'only these, and what they depend on (default: all)')
    .addHelpText('after', ({ command }) => examplesOf(command.name() === 'up' ? 'shoal compose up' : 'shoal deploy'))
    .optionsGroup('Everyday options:')
    .option('-f, --file <file>', 'a compose file; repeatable (default: the ones that Docker Compose finds)', repeated)
    .option('--dry-run', 'print the plan, and change nothing')
    .option('--pull', 'take the newest image of every tag from its registry')
    .addOption(
      new Option('--rollback', 'go back to the deployment before the last one').conflicts(['pull', 'print', 'scale']),
    )
    .option('--to <release>', 'with --rollback: go back to this release of `shoal compose history`', (text) =>
      between(text, 1, Number.MAX_SAFE_INTEGER),
    )
    .option('--data', 'with --rollback: also take the volumes back, to the restore point of that deployment')
    .option('--prune', 'remove the services that have left the file; their volumes stay')
    .option('-y, --yes', 'agree to steps that leave data behind, start on an empty volume or add a second writer')
    .optionsGroup('Options:')
    .addOption(confirmOption())
    .option(
      '-p, --project-name <name>',
      "the project, which is also its namespace (default: as in Compose, the folder's name)",
    )
    .option('--project-directory <folder>', "the folder that relative paths start from (default: the first file's)")
    .option('--profile <name>', 'also deploy the services of this profile; repeatable', repeated)
    .option('--env-file <file>', 'read variables from this file instead of .env; repeatable', repeated)
    .option(
      '--unset <name>',
      'drop a deployed variable, compose file or profile that you leave out; repeatable',
      repeated,
    )
    .option('--no-deps', 'leave out what the named services depend on')
    .option('--no-build', 'use the images that were last built')
    .option('--no-restore-point', "don't save the volumes before a deployment that may migrate data")
    .addOption(
      new Option(
        '--rollback-on-failure',
        'if the deployment fails, go back, unless it may have migrated data',
      ).conflicts(['rollback', 'print']),
    )
    .option('--keep-set-aside', 'deploy although data is still set aside; it is kept, and no data is rolled back')
    .option(
      '--release-variables',
      "with --rollback: use the values that the release had, instead of today's stored ones",
    )
    .option('--point <name>', 'with --data: the restore point to use, if the release has two')
    .option('--scale <service=n>', 'run this many replicas, whatever the file says; repeatable', scaled)
    .option('--force-recreate', 'restart the services even if they have not changed')
    .addOption(
      new Option('--print', 'print the manifests instead of deploying them').conflicts(['pull', 'prune', 'dryRun']),
    )
    .option(
      '--nodes <count>',
      'with --print: for a new Shoal cluster of this many nodes, as scenarios get them',
      (text) => between(text, 1, Number.MAX_SAFE_INTEGER),
    )
    .addOption(
      new Option('--timeout <duration>', 'how long to wait for each service or site')
        .argParser(duration)
        .default(duration('10m'), '10m'),
    )
    .action(async (services: string[], flags: DeployFlags) =>
      (await import('./deploy/deploy.ts')).deploy({ ...flags, services }),
    );
