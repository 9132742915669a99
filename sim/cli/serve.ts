// `sim serve` and the commands that steer it, and `sim operator`. The server is loaded only when one of them runs.

import { delimiter } from 'node:path';
import { Command, InvalidArgumentError, Option } from 'commander';
import { nameError } from '../../cluster/objects/values/names.ts';
import { BadInput } from '../world/artefact.ts';
import { integer } from './options.ts';

const defaultKubeconfig = 'shoal-sim.kubeconfig';

export const testDefaults = {
  budget: '3m',
  settle: '5s',
  repeat: 3,
  ignore: [],
  waive: [],
  parallel: 3,
  webhookPort: 9443,
} as const;

export const serveCommands = [serveCommand, injectCommand, healCommand, skipCommand, operatorCommand];

function serveCommand(): Command {
  return new Command('serve')
    .description('serve a simulated cluster to kubectl, Helm or any other client')
    .usage('[options] [scenario] [-- command...]')
    .argument('[scenario]', 'its nodes, manifests, steps and faults (default: three empty nodes)')
    .argument('[command...]', 'run this with KUBECONFIG set, then exit with its status')
    .option('--kubeconfig <file>', 'the kubeconfig to write', defaultKubeconfig)
    .option('--port <n>', 'the port on 127.0.0.1 (default: any free one)', integer(1, 65_535))
    .option('--speed <n>', 'simulated seconds in each real second', integer(1, 1_000), 1)
    .option('--no-controllers', 'serve only the API, as envtest does: no nodes, scheduler or controllers')
    .action(async (_scenario, _command, flags, { args }: Command) => {
      const { file, command } = splitAtDashes(args);
      process.exit(await (await import('../serve/serve.ts')).serve(file, command, flags));
    });
}

function injectCommand(): Command {
  return steering('inject', 'inject a fault into a served cluster')
    .argument('<action>', 'kill, shutdown, crash, pause, isolate or drain')
    .argument('<target...>', 'node NAME, zone NAME, group NAME, pod NAME, leader, random node, random zone or all')
    .option('--for <duration>', 'how long it lasts in simulated time, such as 30s (default: until `sim heal`)')
    .action((action: string, target: string[], flags) =>
      steer(flags, 'inject', { [action]: target.join(' ').split(/\s*,\s+/), for: flags.for }),
    );
}

function healCommand(): Command {
  return steering('heal', 'end the faults injected into a served cluster').action((flags) => steer(flags, 'heal', {}));
}

function skipCommand(): Command {
  return steering('skip', 'let time pass quickly in a served cluster')
    .argument('<duration>', 'such as 90s or 1h')
    .action((duration: string, flags) => steer(flags, 'skip', { duration }));
}

function steering(name: string, description: string): Command {
  return new Command(name)
    .description(description)
    .option('--kubeconfig <file>', `written by \`sim serve\` (default: $KUBECONFIG, or ${defaultKubeconfig})`);
}

async function steer(
  { kubeconfig }: { kubeconfig?: string },
  route: 'inject' | 'heal' | 'skip',
  body: object,
): Promise<void> {
  const usual = [...(process.env['KUBECONFIG']?.split(delimiter).filter(Boolean) ?? []), defaultKubeconfig];
  console.log(
    await (await import('../serve/remote.ts')).steer(kubeconfig === undefined ? usual : [kubeconfig], route, body),
  );
}

function operatorCommand(): Command {
  return new Command('operator')
    .description('look for bugs in an operator by running it under crashes, lost replies and stale views')
    .usage('[options] <scenario> [-- command...]')
    .argument('<scenario>', 'the steps to take the operator through; see docs/simulating/operators.md')
    .argument('[command...]', "the operator, which gets KUBECONFIG (default: the scenario's program)")
    .option(
      '--budget <duration>',
      'start no new fault after this long; 0 runs only without faults',
      testDefaults.budget,
    )
    .option(
      '--settle <duration>',
      "how long the operator must be silent to count as done; more than its timers' length",
      testDefaults.settle,
    )
    .option('--fail-fast', 'stop at the first finding')
    .option('--plan <file>', 'try only the fault that a finding saved')
    .option(
      '--repeat <n>',
      'runs of a fault that found something, to see how often it repeats',
      integer(1, 100),
      testDefaults.repeat,
    )
    .addOption(
      new Option('--ignore <field>', 'do not compare KIND, KIND/NAME or KIND:FIELD.PATH; may be repeated')
        .argParser(ignoreRule)
        .default([], 'nothing'),
    )
    .addOption(
      new Option('--waive <text>', 'do not fail for findings whose headline contains this; may be repeated')
        .argParser(waiver)
        .default([], 'none'),
    )
    .option('--parallel <n>', 'runs at a time', integer(1, 32), testDefaults.parallel)
    .option('--service-account <namespace/name>', "give the operator only this account's rights", serviceAccount)
    .option(
      '--webhook-port <n>',
      "where the operator serves the scenario's webhooks",
      integer(1, 65_535),
      testDefaults.webhookPort,
    )
    .option('--real-time', "never skip simulated time, so that the cluster's clock agrees with the operator's")
    .option('--out <dir>', 'the folder for plans, logs and junit.xml (default: SCENARIO-results)')
    .option('--junit <file>', 'write the JUnit XML here instead')
    .action(async (_scenario, _command, flags, parsed: Command) => {
      const { file, command } = splitAtDashes(parsed.args);
      const isBudgetDefault = parsed.getOptionValueSource('budget') === 'default';
      if (file === undefined)
        throw new BadInput('name a scenario before "--": sim operator scenario.yaml -- ./operator');
      process.exit(
        await (await import('./operator-test.ts')).runOperatorTest(file, command, { ...flags, isBudgetDefault }),
      );
    });
}

function serviceAccount(text: string): string {
  const [, namespace = 'default', name = ''] = /^(?:(.*)\/)?(.*)$/.exec(text) ?? [];
  if ((nameError(namespace, 'label') ?? nameError(name, 'subdomain')) === null) return text;
  throw new InvalidArgumentError('Expected NAMESPACE/NAME in lower case, such as shop/operator.');
}

function waiver(text: string, earlier: readonly string[]): string[] {
  if (text.trim() !== '') return [...earlier, text];
  throw new InvalidArgumentError('Expected a part of a headline.');
}

function ignoreRule(text: string, earlier: readonly string[]): string[] {
  if (/^[A-Za-z]\w*(\/[^:\s]+)?(:\S+)?$/.test(text)) return [...earlier, text];
  throw new InvalidArgumentError('Expected KIND, KIND/NAME or KIND:FIELD.PATH, such as Backup:status.attempts.');
}

/** Commander doesn't say which of the operands followed `--`. */
function splitAtDashes(operands: readonly string[]): { file: string | undefined; command: string[] } {
  const dashes = process.argv.indexOf('--'),
    command = dashes < 0 ? [] : process.argv.slice(dashes + 1);
  const [file, extra] = operands.slice(0, operands.length - command.length);
  if (extra !== undefined) throw new BadInput(`put "--" before the command: … ${file} -- ${extra}`);
  return { file, command };
}
