// `shoal rehearse`: reads the live cluster, if that is the subject, and hands over to the simulator's process.

import { buffer } from 'node:stream/consumers';
import { Option } from 'commander';
import type { Command } from 'commander';
import { messageOf } from '../../sdk/environment.ts';
import type { Inventory } from '../../sdk/inventory.ts';
import { number, WrongCall } from './terminal/arguments.ts';
import type { ClientFlags } from '../client/requests.ts';
import { sim } from './sim.ts';

interface RehearseFlags extends ClientFlags {
  readonly filename?: readonly string[];
  readonly nodes?: string;
}

const rolesAdvice =
  "a rehearsal copies the pods and nodes of the whole cluster, and your roles don't let you list them all. Ask an " +
  'administrator for the output of `shoal rehearse -n NAMESPACE -o json`, or for the role in examples/rehearse-role.yaml';

const collect = (value: string, earlier: readonly string[] = []): string[] => [...earlier, value];

export function addRehearse(program: Command): Command {
  return program
    .command('rehearse')
    .description('simulate the failure of each node and zone, and report which applications go down and why')
    .argument(
      '[file]',
      'a scenario, or the output of `kubectl get -A -o yaml` with Nodes (default: the live cluster, which is only read)',
    )
    .option(
      '-f, --filename <path...>',
      'rehearse these manifests, folders or dumps (- is standard input); needs --nodes unless they have Nodes',
    )
    .option('--nodes <n|file>', 'a number of nodes, or the output of `kubectl get nodes -o yaml`')
    .option('--pairs', 'also fail every pair of nodes')
    .option('--failure <what>', 'only this failure: node=NAME[,NAME], zone=NAME or drain=NAME; repeatable', collect)
    .option('-n, --namespace <name>', 'judge only the applications of this namespace; repeatable', collect)
    .option(
      '--timings <timings>',
      "shoal, kubernetes, or such as nodeGrace=20s,toleration=1m (default: the cluster's own)",
    )
    .option('--no-fixes', "don't look for fixes")
    .option('--scheduler-policy <name|file>', 'the policy that the peers were started with')
    .option('--jobs <n>', 'number of threads (default: one for each core, if the cluster is large)', number)
    .addOption(new Option('-o, --output <format>', 'output format').choices(['table', 'json', 'csv']).default('table'))
    .option('--detailed-exit-code', 'exit with 3 instead of 1 if no weakness was found but something is unknown')
    .option('--page <file.html>', 'also write a page with charts')
    .addHelpText(
      'after',
      '\nExit codes: 0 the cluster survives, 1 a weakness was found or something is unknown,\n2 it could not be rehearsed.',
    )
    .action(rehearse);
}

async function rehearse(file: string | undefined, flags: RehearseFlags): Promise<void> {
  const { filename, nodes, kubeconfig, dir, context, cluster } = flags;
  if (filename === undefined && nodes !== undefined) throw new WrongCall('give -f and --nodes together');
  if ('pairs' in flags && 'failure' in flags)
    throw new WrongCall('give only one of --pairs and --failure; a pair is --failure node=A,B');
  if ([file, filename, kubeconfig ?? dir ?? context ?? cluster].filter((given) => given !== undefined).length > 1) {
    throw new WrongCall('give only one of a scenario file, -f, or a live cluster');
  }
  const source = file ?? (filename === undefined ? await readLiveCluster(flags) : undefined);
  const stdin = filename?.includes('-') ? (await buffer(process.stdin)).toString('base64') : undefined;
  process.exitCode = await sim(['rehearse-request'], JSON.stringify({ ...flags, source, stdin }));
}

async function readLiveCluster(flags: ClientFlags): Promise<Inventory> {
  const { ApiError, createClient } = await import('../../sdk/client.ts');
  const { readInventory } = await import('../../sdk/inventory.ts');
  const { endpointOf } = await import('../client/kubeconfig.ts');
  const { createHttpTransport } = await import('../client/transport.ts');
  try {
    const transport = createHttpTransport(endpointOf({ ...flags, orKubectl: true, onlyReads: true }));
    return await readInventory(createClient(transport, 'shoal-rehearse'));
  } catch (error) {
    // Exit code 1 would say that a weakness was found.
    const isForbidden = error instanceof ApiError && error.code === 403;
    throw new WrongCall(`cannot read the cluster: ${isForbidden ? rolesAdvice : messageOf(error)}`);
  }
}
