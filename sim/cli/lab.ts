// `shoal lab`: the commands and flags. The lab itself is loaded only when one of them runs.

import { availableParallelism } from 'node:os';
import { Command, Option } from 'commander';
import { integer, range } from './options.ts';
import { checkPageName } from './outputs.ts';

const actions = (): Promise<typeof import('./lab-actions.ts')> => import('./lab-actions.ts');

const usageOf = (command: Command): string =>
  `shoal ${command.name() === 'lab' ? '' : 'lab '}${command.name()} ${command.usage()}`;

export function labCommand(): Command {
  const lab = new Command('lab')
    .description('Compare scheduling policies over clusters, workloads, failures and seeds.')
    .configureHelp({ commandUsage: usageOf })
    .addHelpText(
      'after',
      '\nThe default command is `run`; `shoal lab run --help` lists its flags, such as --page and --out.',
    )
    .exitOverride((error) => process.exit(error.exitCode === 0 ? 0 : 2));
  const command = (name: string, description: string): Command =>
    lab
      .command(name, { isDefault: name === 'run' })
      .description(description)
      .argument(
        '<experiment>',
        `a YAML file${name === 'run' ? ', or a job log (SWF or sacct)' : ''}; see docs/simulating/lab.md and examples/lab`,
      )
      .option('--data <dir>', "the folder that holds the traces (default: the experiment's folder)");
  const out = new Option('--out <dir>', 'the folder for results (default: ./EXPERIMENT-results)');
  const jobs = new Option('--jobs <n>', 'runs at a time')
    .argParser(integer(1, 1_024))
    .default(availableParallelism(), 'all cores');
  const page = new Option(
    '--page <file.html>',
    'also write a page with all tables, plots, settings and warnings',
  ).argParser(checkPageName);
  const seeds = (text: string): unknown => (text.includes('..') ? range(text) : integer(1, 1_000)(text));

  command('run', 'execute the runs that have no result yet, and write tables and plots (the default)')
    .addOption(out)
    .addOption(page)
    .addOption(jobs)
    .option('--fresh', 'repeat runs that already have a result')
    .option('--nodes <n>', "with a job log: the cluster's nodes (default: from the log)", integer(1, 100_000))
    .option('--cores <n>', 'with a job log: the cores of each node', integer(1, 1_000_000))
    .option('--gpus <n>', 'with a job log: the GPUs of each node', integer(0, 1_024))
    .option('--events <file>', 'with a log of sacct: replay the output of `sacctmgr show event`')
    .addOption(
      new Option('--dates <order>', 'with a log of sacct: how to read 3/4/2025').choices(['month-first', 'day-first']),
    )
    .action(async (file, flags) => (await actions()).run(file, flags));
  command('verify', 'repeat the first seeds in the full simulator, and compare how both rank the policies')
    .option('--seeds <n>', "how many of the study's seeds, or a range such as 3..4", seeds, 2)
    .addOption(out)
    .addOption(jobs)
    .option('--fresh', 'repeat runs that already have a result')
    .action(async (file, flags) => (await actions()).verify(file, flags));
  command('job', 'print an Indexed Job that executes the runs on any Kubernetes cluster')
    .requiredOption('--image <image>', 'an image with this version of shoal on its PATH')
    .option('--shards <n>', 'the number of pods', integer(1, 10_000), 10)
    .option('--memory <quantity>', 'memory for each pod', '2Gi')
    .option('--data-claim <name>', 'a PersistentVolumeClaim that holds the traces (default: /data in the image)')
    .action(async (file, flags) => (await actions()).job(file, flags));
  command('shard', 'execute a share of the runs, and print each result as a line of JSON')
    .requiredOption('--shards <n>', 'the number of shares', integer(1, 10_000))
    .addOption(jobs)
    .addOption(
      new Option('--index <n>', 'which share, from 0')
        .env('JOB_COMPLETION_INDEX')
        .argParser(integer(0, 9_999))
        .makeOptionMandatory(),
    )
    .action(async (file, flags) => (await actions()).shard(file, flags));
  command('collect', 'read the output of shards from standard input, and write tables and plots')
    .addOption(out)
    .addOption(page)
    .action(async (file, flags) => (await actions()).collect(file, flags));
  lab
    .command('schema')
    .description('print the JSON Schema of experiment files')
    .action(async () => (await actions()).schema());
  return lab;
}
