// Takes the same steps with Docker Compose and with Shoal, and compares what a user can observe after each.

import { once } from 'node:events';
import { chmodSync, chownSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { until } from '../cluster.ts';
import type { Host } from '../hosts.ts';
import { projectFolder } from './desk.ts';
import type { Tool } from './desk.ts';
import type { Step } from './edits.ts';
import { inCompose, inShoal, observe } from './observations.ts';
import type { Observations } from './observations.ts';
import { oneOffs } from './projects.ts';
import type { Stage } from './stage.ts';

interface Difference {
  readonly service: string;
  readonly aspect: string;
  /** One value for each replica. */
  readonly compose: readonly string[];
  readonly shoal: readonly string[];
  /** The steps so far, the latest first. */
  readonly steps: readonly Step[];
}

const guide = readFileSync(new URL('../../../docs/guides/compose.md', import.meta.url), 'utf8');
const documented = new Set(
  [...(guide.split('## Differences from Compose')[1] ?? '').matchAll(/^\| `([a-z-]+)` \|/gm)].map(([, name]) => name),
);

const leftFiles = (values: readonly string[]): string[] => values.flatMap((value) => value.match(/step-\S+/g) ?? []);

const withDockersModes = (shoal: string, compose: string): string =>
  shoal.replaceAll(/^(\/\w+(?:\/(?:part|app\d|tool|app\/state))*,0:0),777$/gm, (line, start) =>
    compose.includes(line) ? line : `${start},755`,
  );

/** Each applies only while the guide's table has a row of its name. */
const excuses: Readonly<Record<string, (difference: Difference) => boolean>> = {
  'one-off-reruns': ({ aspect, compose, shoal, steps }) =>
    aspect.startsWith('runs:') &&
    Math.abs(Number(compose[0]) - Number(shoal[0])) <= steps.filter((step) => step.interruption).length,
  'extra-variables': ({ aspect }) => /^env:(KUBERNETES_\w+|HOSTNAME)$/.test(aspect),
  'copied-files': ({ service, aspect, compose, shoal, steps: [step] }) =>
    /^(owners|access):\/etc\/app$/.test(aspect) ||
    (aspect === 'owners:/shared' && shoal.join().replaceAll(',444', ',644') === compose.join()) ||
    (aspect === 'restarted' && step.kind === 'edit a file' && step.service === service && !shoal.includes('false')),
  'new-folders': ({ aspect, compose, shoal }) =>
    aspect.startsWith('owners:') &&
    compose.length === shoal.length &&
    // The mode changes the order of two replicas.
    [shoal, shoal.toReversed()].some((replicas) =>
      replicas.every((own, at) => withDockersModes(own, compose[at]) === compose[at]),
    ),
  'published-ports': ({ aspect, compose, steps: [{ file }] }) =>
    aspect.startsWith('reaches:') &&
    compose.every((answer) => answer === 'no') &&
    file.networks !== undefined &&
    file.services[aspect.slice('reaches:'.length)]?.ports?.some((port) => port.endsWith(':8000')) === true,
  'second-replica': ({ service, aspect, shoal, steps: [step] }) =>
    aspect === 'restarted' && step.kind === 'scale' && step.service === service && !shoal.includes('false'),
  'unnamed-volumes': ({ service, aspect, compose, shoal, steps }) =>
    steps.some((step) => step.kind === 'remove and add back' && step.service === service) &&
    aspect.startsWith('files:') &&
    !JSON.stringify(steps[0].file.services[service]?.volumes ?? []).includes(aspect.slice('files:'.length)) &&
    compose.length === shoal.length &&
    leftFiles(compose).every((file) => leftFiles(shoal).includes(file)),
};

async function interrupt(tool: Tool, args: readonly string[], outputs: number, signal: NodeJS.Signals): Promise<void> {
  const child = tool.spawn(...args);
  for (const stream of [child.stdout, child.stderr]) stream?.on('data', () => --outputs === 0 && child.kill(signal));
  await once(child, 'exit');
}

/** One of the two copies of a project. With `shoal`, it lives in the cluster between moving in and moving out. */
function copyOn(stage: Stage, host: Host, project: string, command?: readonly string[]) {
  const { compose, shoal, write, dir } = projectFolder(host, stage.kubeconfig, `${project}/${project}`, command);
  const starts = new Set<string>(),
    everything = ['--profile', 'tools'];
  const confirm = ['--confirm', project];

  /** By the guide. The copy that stays with Compose only stops. */
  async function move({ kind }: Step): Promise<void> {
    if (kind === 'move in' || command === undefined) await compose.ok(...everything, 'stop');
    if (command === undefined) return;
    if (kind === 'move in') return void (await shoal.ok('data', 'import'));
    await shoal.ok(...everything, 'stop');
    await compose.ok('create', '--remove-orphans');
    await shoal.ok('data', 'export', '--yes');
    await shoal.ok(...everything, 'down', ...confirm);
  }

  async function take(step: Step, index: number, names: readonly string[]): Promise<Observations> {
    const { kind, file, interruption } = step,
      isInCluster = command !== undefined && kind !== 'under Compose' && kind !== 'move out';
    const seen: Observations = {};
    write({ ...step.files, 'compose.yaml': file });
    for (const [path, { mode, uid, gid }] of Object.entries(step.access ?? {})) {
      chownSync(join(dir, path), uid, gid);
      chmodSync(join(dir, path), mode);
    }
    if (kind === 'move in' || kind === 'move out') await move(step);
    for (const words of step.commands) {
      // These edits leave unnamed volumes behind. No other step may need consent.
      const consent = /rename|moved mount|scale|remove/.test(kind) ? ['--yes', ...confirm] : [];
      const args = [...words];
      if (isInCluster && words.includes('up')) args.push('--timeout=150s', ...consent);
      if (isInCluster && words.includes('down')) args.push(...confirm);
      if (isInCluster && interruption) await interrupt(shoal, args, interruption.outputs, interruption.signal);
      const output = await (isInCluster ? shoal : compose).ok(...args);
      // Compose prints a build to the standard output too.
      if (words[0] === 'run') seen['run output'] = [isInCluster ? output : output.slice(output.indexOf('uid='))];
    }
    const { docker, ip } = isInCluster ? stage.node : host,
      serviceOf = isInCluster ? inShoal(project, names) : inCompose(project);
    const servers = names.filter((name) => !oneOffs.includes(name));
    Object.assign(seen, await observe(docker, serviceOf, { step: index, names: servers, starts }));
    for (const [name, { ports = [] }] of Object.entries(file.services))
      for (const port of ports.filter((each) => each.endsWith(':8000') && seen[`${name} running`])) {
        const get = () => stage.router.ok(['busybox', 'wget', '-qO-', `http://${ip}:${port.split(':')[0]}/`]);
        seen[`${name} published`] = [await until('the port', get, 20_000).catch(() => 'no')];
      }
    return seen;
  }

  const down = [...everything, 'down', '-v', '-t', '1', '--remove-orphans'];
  // A command with planted faults is not bundled, and starts slowly.
  const usual = projectFolder(host, stage.kubeconfig, `${project}/${project}`, stage.shoal).shoal;
  return { take, remove: () => Promise.all([compose.run(down), command && usual.run([...down, ...confirm])]) };
}

/** Returns the differences that the guide doesn't allow, each at the first step that shows it. */
export async function differencesIn(
  stage: Stage,
  project: string,
  all: readonly Step[],
  command: readonly string[],
): Promise<string[]> {
  const copies = [copyOn(stage, stage.reference, project), copyOn(stage, stage.desk, project, command)];
  const found = new Map<string, string>();
  for (const [index, step] of all.entries()) {
    const steps = all.slice(0, index + 1).reverse(),
      names = [...new Set(steps.flatMap(({ file }) => Object.keys(file.services)))];
    const where = `${project}, step ${index} (${step.kind}: ${step.commands.map((words) => words.slice(0, 6).join(' ')).join('; ')})`;
    stage.publish(project, step.release);
    const results = await Promise.allSettled(copies.map((copy) => copy.take(step, index, names)));
    const failure = results.find(({ status }) => status === 'rejected'),
      [expected, actual] = results.map(({ value }) => value);
    if (failure !== undefined || !Object.keys(expected).some((key) => key.includes(' files:'))) {
      found.set('failure', `${where}: ${failure?.reason ?? 'nothing was observed'}`);
      break;
    }
    for (const key of new Set([...Object.keys(expected), ...Object.keys(actual)])) {
      const [service, aspect] = key.split(' '),
        [compose = [], shoal = []] = [expected[key], actual[key]];
      const isAllowed = Object.entries(excuses).some(
        ([row, excuse]) => documented.has(row) && excuse({ service, aspect, compose, shoal, steps }),
      );
      if (JSON.stringify(compose) !== JSON.stringify(shoal) && !isAllowed && !found.has(key))
        found.set(key, `${where}, ${key}: ${only(compose, shoal)} in Compose, ${only(shoal, compose)} in Shoal`);
    }
  }
  await Promise.all(copies.map((copy) => copy.remove()));
  return [...found.values()];
}

/** For each replica, the lines that the other side lacks. */
const only = (own: readonly string[], other: readonly string[]): string =>
  JSON.stringify(
    own.map((value, at) =>
      value
        .split('\n')
        .filter((line) => !other[at]?.split('\n').includes(line))
        .join('\n'),
    ),
  );
