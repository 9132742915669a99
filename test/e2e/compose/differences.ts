// Applies the same steps with Docker Compose and with Shoal, and compares what a user can observe after each.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { busybox } from '../../docker.ts';
import { shoalCommand } from '../host-cluster.ts';
import type { HostPeer } from '../host-cluster.ts';
import { projectFolder } from './desk.ts';
import type { Tool } from './desk.ts';
import { families, fileOf, imageOf, oneOffs } from './edits.ts';
import type { Service, Step } from './edits.ts';
import { inCompose, inShoal, observe } from './observations.ts';

interface Difference {
  readonly service: Service | undefined;
  readonly aspect: string;
  /** One value for each replica. */
  readonly compose: readonly string[];
  readonly shoal: readonly string[];
  /** How many deployments have been interrupted so far. */
  readonly interruptions: number;
}

const guide = readFileSync(new URL('../../../docs/guides/compose.md', import.meta.url), 'utf8');
const documented = new Set(
  [...(guide.split('## Differences from Compose')[1] ?? '').matchAll(/^\| `([a-z-]+)` \|/gm)].map(([, name]) => name),
);

const leftFiles = (values: readonly string[]): string[] => values.flatMap((value) => value.match(/step-\S+/g) ?? []);

/** Each applies only while the guide's table has a row of its name. */
const excuses: Readonly<Record<string, (difference: Difference) => boolean>> = {
  'one-off-reruns': ({ aspect, compose, shoal, interruptions }) =>
    aspect.startsWith('runs:') && Math.abs(Number(compose[0]) - Number(shoal[0])) <= interruptions,
  'extra-variables': ({ aspect }) => /^env:(KUBERNETES_\w+|HOSTNAME)$/.test(aspect),
  'unnamed-volumes': ({ service, aspect, compose, shoal }) =>
    service?.hasReturned === true &&
    aspect.startsWith('files:') &&
    aspect !== `files:${service.mount}` &&
    compose.length === shoal.length &&
    leftFiles(compose).every((file) => leftFiles(shoal).includes(file)),
};

export async function makeImages(host: HostPeer): Promise<void> {
  for (const version of [1, 2])
    for (const family of families) {
      const dockerfile = `FROM ${busybox}
        RUN busybox --install -s /bin; mkdir -m 777 /data /srv /cache /www && \
          echo version-${version} | tee /www/index.html /cache/from-image > /data/from-image
        ENV VERSION=${version}
        ${family === 'keeping' ? 'VOLUME /data /cache' : ''}`;
      await host.ok(['env', 'DOCKER_BUILDKIT=0', 'docker', 'build', '-t', imageOf(family, version), '-'], dockerfile);
    }
}

async function interrupt(tool: Tool, args: readonly string[], outputs: number, signal: NodeJS.Signals): Promise<void> {
  const child = tool.spawn(...args);
  for (const stream of [child.stdout, child.stderr]) stream?.on('data', () => --outputs === 0 && child.kill(signal));
  await once(child, 'exit');
}

const up = ['up', '-d', '--remove-orphans'];

async function upWithCompose(compose: Tool, { interruption }: Step): Promise<void> {
  if (interruption !== undefined) await interrupt(compose, up, interruption.outputs, 'SIGINT');
  // The engine may still be carrying out what the interrupted command asked for.
  await compose.ok(...up).catch((error: Error) => {
    if (interruption === undefined) throw error;
    return compose.ok(...up);
  });
}

/** Compose creates a container on one network and then connects the others. If it is interrupted there, it never does. */
async function connectMissing({ docker }: HostPeer, project: string, { services, interruption }: Step): Promise<void> {
  if (interruption === undefined) return;
  for (const { Id, Labels, NetworkSettings } of await docker.listContainers()) {
    const { name = '', networks = [] } = services.find((each) => each.name === inCompose(project)(Labels)) ?? {};
    for (const network of networks.map((each) => `${project}_${each}`)) {
      if (network in NetworkSettings.Networks) continue;
      console.log(`${project}: Compose left ${name} off ${network}`);
      await docker.getNetwork(network).connect({ Container: Id, EndpointConfig: { Aliases: [name] } });
    }
  }
}

async function upWithShoal(shoal: Tool, { interruption }: Step): Promise<void> {
  if (interruption !== undefined) await interrupt(shoal, [...up, '--yes'], interruption.outputs, interruption.signal);
  const { code, stdout, stderr } = await shoal.run([...up, '--yes']);
  if (code !== 0) throw new Error(`up exited with ${code}: ${stdout}${stderr}`);
  for (const line of `${stdout}${stderr}`.match(/.*tried again.*/g) ?? []) console.log(line);
}

/** Returns the differences that the guide doesn't allow. */
export async function differencesIn(
  host: HostPeer,
  project: string,
  steps: readonly Step[],
  command: readonly string[] = shoalCommand,
): Promise<string[]> {
  const theirs = projectFolder(host, host.kubeconfig, `compose/${project}`),
    ours = projectFolder(host, host.kubeconfig, `shoal/${project}`, command);
  const found: string[] = [];
  try {
    for (const [index, step] of steps.entries()) {
      const soFar = steps.slice(0, index + 1),
        names = [...new Set(soFar.flatMap(({ services }) => services.map(({ name }) => name)))];
      const interruptions = soFar.filter(({ interruption }) => interruption !== undefined).length;
      for (const folder of [theirs, ours]) folder.write({ 'compose.yaml': fileOf(step) });
      const [expected, actual] = await Promise.all([
        upWithCompose(theirs.compose, step)
          .then(() => connectMissing(host, project, step))
          .then(() => observe(host.docker, inCompose(project), index, names)),
        upWithShoal(ours.shoal, step).then(() =>
          observe(host.docker, inShoal(project, [...names, ...oneOffs]), index, names),
        ),
      ]);
      if (!Object.keys(expected).some((key) => key.includes(' files:'))) throw new Error('nothing was observed');
      for (const key of new Set([...Object.keys(expected), ...Object.keys(actual)])) {
        const [name, aspect = ''] = key.split(' '),
          [compose = [], shoal = []] = [expected[key], actual[key]];
        const service = step.services.find((each) => each.name === name);
        const isAllowed = Object.entries(excuses).some(
          ([row, excuse]) => documented.has(row) && excuse({ service, aspect, compose, shoal, interruptions }),
        );
        const [left, right] = [compose, shoal].map((values) => JSON.stringify(values));
        if (left !== right && !isAllowed)
          found.push(`${project}, step ${index} (${step.title}), ${key}: ${left} in Compose, ${right} in Shoal`);
      }
    }
  } catch (error) {
    found.push(`${project}: ${error}`);
  }
  const down = ['down', '-v', '-t', '1', '--remove-orphans'];
  await Promise.all([theirs.compose.run(down), ours.shoal.run(down)]);
  return found;
}
