// `shoal sim serve`: keeps a simulated cluster running in real time, for any Kubernetes client.

import { existsSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { resolve } from 'node:path';
import { shellWord } from '../../cluster/shell-word.ts';
import { BadInput } from '../world/artefact.ts';
import type { Cluster } from '../scenario/runner/simulated/cluster.ts';
import { setupWarnings } from '../scenario/runner/run.ts';
import { settle } from '../scenario/runner/setup.ts';
import { playTimeline } from '../scenario/runner/timeline.ts';
import { startFlow } from '../scenario/runner/traffic/flow.ts';
import { loadScenario } from '../scenario/file/load.ts';
import type { Scenario } from '../scenario/file/load.ts';
import { controlPrefix, createControl } from './control.ts';
import { createCredentials, saveKubeconfig, simulatedServerIn } from './credentials.ts';
import { openGateway } from './gateway.ts';
import { withLiveCluster } from './live.ts';
import { exitOnSignals, startProgram } from './program.ts';

export interface ServeOptions {
  readonly kubeconfig: string;
  readonly port?: number;
  readonly speed: number;
  /** False: only the API runs. */
  readonly controllers?: boolean;
}

/** Without a scenario, it serves three empty nodes. Resolves to the exit status of `command`; without one, never. */
export async function serve(
  file: string | undefined,
  command: readonly string[],
  options: ServeOptions,
): Promise<number> {
  const isApiOnly = options.controllers === false;
  if (isApiOnly && file !== undefined)
    throw new BadInput('--no-controllers serves an empty API, without nodes or pods; leave out the scenario');
  const scenario = await loadScenario(file ?? { nodes: [{ count: isApiOnly ? 1 : 3 }] });
  const kubeconfig = resolve(options.kubeconfig);
  await refuseToOverwrite(kubeconfig);
  const credentials = await createCredentials();
  // A command's output may be piped elsewhere.
  const log = command.length === 0 ? console.log : console.error;
  exitOnSignals(command.length === 0 ? () => 0 : undefined);

  return withLiveCluster(scenario, { credentials, isApiOnly }, async (cluster, pace) => {
    pace.start(options.speed);
    const control = createControl(cluster, pace, log);
    const gateway = await openGateway(cluster, pace, {
      credentials,
      port: options.port,
      intercept(request, client, pass) {
        if (!request.path.startsWith(controlPrefix)) return pass(request, client);
        cluster.loop.spawn(control(request).then((response) => client.respond(request.id, response)));
      },
    });
    try {
      saveKubeconfig(kubeconfig, credentials, gateway.url);
      process.on('exit', () => {
        if (simulatedServerIn(kubeconfig) === gateway.url) rmSync(kubeconfig);
      });
      const { length } = scenario.nodes;
      const size = isApiOnly ? 'without controllers or nodes' : `of ${length} ${length === 1 ? 'node' : 'nodes'}`;
      log(`Serving a simulated cluster ${size} at ${gateway.url}`);
      cluster.loop.spawn(play(cluster, scenario, log));
      if (scenario.operator !== undefined) {
        const { exited } = startProgram(scenario.operator, kubeconfig);
        cluster.loop.spawn(exited.then((status) => log(`The scenario's program exited with status ${status}`)));
      }
      if (command.length > 0) return await startProgram({ command, env: {}, dir: '.' }, kubeconfig).exited;
      log(
        `\n  export KUBECONFIG=${shellWord(kubeconfig)}\n\nSteer it with \`shoal sim inject\`, \`heal\` and \`skip\`. Ctrl-C stops it.`,
      );
      return await new Promise<never>(() => {});
    } finally {
      await gateway.close();
    }
  });
}

async function play(cluster: Cluster, scenario: Scenario, log: (message: string) => void): Promise<void> {
  await settle(cluster);
  for (const warning of setupWarnings(cluster, scenario)) log(`Warning: ${warning}`);
  if (scenario.traffic !== undefined) startFlow(cluster, scenario.traffic, () => {});
  if (scenario.changes.length + scenario.faults.length === 0) return;
  const { warnings, expectations } = await playTimeline(cluster, scenario);
  for (const warning of warnings) log(`Warning: ${warning}`);
  for (const { expected, actual } of expectations) log(`Warning: expected that ${expected}, but ${actual}`);
  log('The scenario is over; the cluster keeps running');
}

async function refuseToOverwrite(kubeconfig: string): Promise<void> {
  if (!existsSync(kubeconfig)) return;
  const server = simulatedServerIn(kubeconfig);
  if (server === null)
    throw new BadInput(`${kubeconfig} exists and is not a simulated cluster's; choose another --kubeconfig`);
  const isServed = await new Promise<boolean>((done) => {
    const socket = connect(Number(URL.parse(server)?.port), '127.0.0.1', () => {
      socket.destroy();
      done(true);
    }).on('error', () => done(false));
  });
  if (isServed)
    throw new BadInput(
      `${kubeconfig} is in use by the cluster at ${server}; stop that, or choose another --kubeconfig`,
    );
}
