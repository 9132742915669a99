// The flags of `shoal deploy`.

import { Option } from 'commander';
import type { Command } from 'commander';
import { duration } from './arguments.ts';
import type { DeployFlags } from './deploy/deploy.ts';

const repeated = (text: string, before: readonly string[] = []): string[] => [...before, text];

export const addDeploy = (program: Command): Command =>
  program
    .command('deploy')
    .description('build, push and run the services of a compose file')
    .option('-f, --file <file>', 'a compose file; repeatable (default: the ones that Docker Compose finds)', repeated)
    .option(
      '-p, --project-name <name>',
      "the project, which is also its namespace (default: as in Compose, the folder's name)",
    )
    .option('--profile <name>', 'also deploy the services of this profile; repeatable', repeated)
    .option('--env-file <file>', 'read variables from this file instead of .env; repeatable', repeated)
    .option('--pull', 'take the newest image of every tag from its registry')
    .option('--prune', 'remove the services that have left the file; their volumes stay')
    .option('--dry-run', 'only check the file against the cluster')
    .addOption(new Option('--rollback', 'go back to the deployment before the last one').conflicts(['pull', 'print']))
    .addOption(
      new Option('--print', 'print the manifests instead of deploying them').conflicts(['pull', 'prune', 'dryRun']),
    )
    .addOption(
      new Option('--timeout <duration>', 'how long to wait for each service')
        .argParser(duration)
        .default(duration('10m'), '10m'),
    )
    .action(async (flags: DeployFlags) => (await import('./deploy/deploy.ts')).deploy(flags));
