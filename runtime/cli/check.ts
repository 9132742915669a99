// `shoal check`: declares the flags, and hands over to the simulator's process.

import { Option } from 'commander';
import type { Command } from 'commander';
import { sim } from './sim.ts';
import { number } from './terminal/arguments.ts';

export function addCheck(program: Command): Command {
  return program
    .command('check')
    .description('simulate upgrades, drains and failures of Kubernetes manifests, and report what breaks')
    .requiredOption('-f, --filename <path...>', 'the manifests: files, folders, or - for standard input')
    .option('--from <path...>', 'the released version; plays the upgrade, and fails only on new findings')
    .option('-n, --namespace <name>', 'the namespace of objects that name none')
    .option(
      '--nodes <n|file>',
      'a number of nodes, or the output of `kubectl get nodes -o yaml` (default: 3, or as many as needed)',
    )
    .option('--startup <time...>', 'how long programs take to serve, as 30s or IMAGE=30s (default: 2s)')
    .option('--waivers <file>', 'a YAML list of accepted findings, each with `finding` and `reason`')
    .addOption(
      new Option('--fail-on <severity>', 'the least severity that fails')
        .choices(['error', 'warning'])
        .default('error'),
    )
    .option('--sarif <file>', 'also write the findings as SARIF')
    .option('--chart <folder>', "the Helm chart's folder, for the paths in SARIF")
    .option('--junit <file>', 'also write them as JUnit XML')
    .option('--page <file.html>', 'also write them as a page')
    .addOption(new Option('-o, --output <format>', 'output format').choices(['text', 'json']).default('text'))
    .addOption(
      new Option('--platform <name>', 'the cluster to play').choices(['kubernetes', 'shoal']).default('kubernetes'),
    )
    .option('--no-patches', "don't look for patches")
    .option('--budget <duration>', 'begin no plan after this much real time (default: 10m)')
    .option('--jobs <n>', 'number of threads (default: one for each core, up to 4)', number)
    .addHelpText(
      'after',
      `
Example:
  helm template . | shoal check -f - --from released.yaml --sarif check.sarif

It needs no cluster. Exit codes: 0 passed, 1 a new error was found, 2 invalid input,
3 nothing failed, but something was not checked.`,
    )
    .action(async (flags: object) => {
      process.exitCode = await sim(['check-request', JSON.stringify(flags)]);
    });
}
