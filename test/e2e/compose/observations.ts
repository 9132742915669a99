// What a user can observe in a project's containers. It is read through the engine, which both tools use, so neither
// tool reports on itself.

import { buffer, text } from 'node:stream/consumers';
import type Dockerode from 'dockerode';
import { objectName } from '../../../runtime/admin/deploy/translate/context.ts';
import { label } from '../../../runtime/engines/shared/labels.ts';
import { until } from '../cluster.ts';
import { patienceMs } from '../host-cluster.ts';
import { oneOffs } from './edits.ts';

/** By `SERVICE ASPECT`, with one value for each replica, sorted. */
export type Observations = Record<string, string[]>;

/** The service that a container runs, if it belongs to the project. */
export type ServiceOf = (labels: Readonly<Record<string, string>>) => string | undefined;

export const inCompose =
  (project: string): ServiceOf =>
  (labels) =>
    labels['com.docker.compose.project'] === project ? labels['com.docker.compose.service'] : undefined;

export const inShoal =
  (project: string, names: readonly string[]): ServiceOf =>
  (labels) => {
    const name = labels[label.podNamespace] === project ? labels[label.container] : undefined;
    return names.find((each) => objectName(each) === name) ?? name;
  };

/** Prints one observation a line, and leaves a file in each volume for the later steps to find. */
const probe = `step=$1; shift
echo "user $(id -u):$(id -g)"
for name in ${oneOffs.join(' ')}; do echo "runs:$name $(cat /runs/$name | wc -l)"; done
env | sed 's/=/ /; s/^/env:/'
for dir in /data /srv /cache; do
  grep -q " $dir " /proc/mounts || continue
  echo files:$dir $(cd $dir && stat -c %n,%u,%a . $(ls -A | grep -vx step-$step) && cat from-image 2>&1)
  touch $dir/step-$step
done
for name; do { echo "reaches:$name $(timeout 8 wget -qO- "http://$name:8000/" 2>/dev/null || echo no)"; } & done; wait`;

/** Tries to reach each of `names` from every container, once the one-offs have ended. */
export async function observe(
  docker: Dockerode,
  serviceOf: ServiceOf,
  step: number,
  names: readonly string[],
): Promise<Observations> {
  const containers = await until(
    'the one-offs to end',
    async () => {
      const all = (await docker.listContainers()).flatMap(({ Id: id, Labels }) => {
        const service = serviceOf(Labels);
        return service === undefined ? [] : { id, service };
      });
      return all.some(({ service }) => oneOffs.some((name) => name === service)) ? undefined : all;
    },
    patienceMs,
  );
  const seen: Observations = {};
  await Promise.all(
    containers.map(async ({ id, service }) => {
      const Cmd = ['sh', '-c', probe, 'probe', `${step}`, ...names];
      const exec = await docker.getContainer(id).exec({ Cmd, AttachStdout: true });
      const output = await text(framesOf(await exec.start({})));
      for (const [, aspect, value = ''] of `running yes\n${output}`.matchAll(/^(\S+) ?(.*)$/gm))
        (seen[`${service} ${aspect}`] ??= []).push(value);
    }),
  );
  for (const values of Object.values(seen)) values.sort();
  return seen;
}

/** Docker puts 8 bytes before each piece of output, of which the last 4 are its length. */
async function* framesOf(stream: NodeJS.ReadableStream): AsyncGenerator<Buffer> {
  for (let rest = await buffer(stream); rest.length > 0; rest = rest.subarray(8 + rest.readUInt32BE(4)))
    yield rest.subarray(8, 8 + rest.readUInt32BE(4));
}
