// What a user can observe in a project's containers. It is read through the engine, which both tools use, so neither
// tool reports on itself.

import { finished } from 'node:stream/promises';
import type Dockerode from 'dockerode';
import { objectName } from '../../../runtime/admin/deploy/translate/context.ts';
import { label } from '../../../runtime/engines/shared/labels.ts';
import { until } from '../cluster.ts';
import { patienceMs } from '../host-cluster.ts';
import { oneOffs } from './projects.ts';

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

const mounted = `for dir in /data /srv /cache /shared /etc/app /etc/app/state; do grep -q " $dir " /proc/mounts || continue`;

/** Leaves a file in each volume, for the other containers and the later steps to find. */
const write = `until [ -e /tmp/arguments ]; do sleep 0.1; done
${mounted}
  [ $dir = /etc/app ] || for each in $dir $dir/part; do echo "$1" >$each/step-$1; done
done`;

/** As root, so that it can read everything. Each observation ends with a zero byte. */
const readFiles = `${mounted}
  all=$(find $dir -path $dir/state -prune -o -print | sort)
  printf 'files:%s %s\\0' $dir "$(md5sum $all | cut -c1-8,34-)"
  printf 'owners:%s %s\\0' $dir "$(stat -c %n,%u:%g,%a $all | grep -v /step-)"
  printf 'access:%s %s\\0' $dir "$(grep " $dir " /proc/mounts | cut -d' ' -f4 | cut -c1-2)"
done`;

const readProcess = `printf '%s\\0' "running yes" "user $(id)" "folder $PWD" "arguments $(cat /tmp/arguments)" \
  "hostname $(hostname | grep ^host-)" "capabilities $(grep CapBnd /proc/self/status)"
for name in ${oneOffs.join(' ')}; do printf '%s\\0' "runs:$name $(cat /runs/$name | wc -l)"; done
for file in /run/secrets/?; do
  [ -f $file ] && printf '%s\\0' "private:$file $(stat -c %u:%g,%A $file | tr w -) $(cat $file || echo unreadable)"
done
xargs -0 printf 'env:%s\\0' </proc/$$/environ
for name; do printf '%s\\0' "reaches:$name $(timeout 8 wget -qO- "http://$name:8000/" || echo no)" & done; wait`;

/** Tries to reach each of `names` from every container. `starts` collects the runs of containers that have been seen. */
export async function observe(
  docker: Dockerode,
  serviceOf: ServiceOf,
  { step, names, starts }: { step: number; names: readonly string[]; starts: Set<string> },
): Promise<Observations> {
  const containers = await until(
    'the one-offs to end',
    async () => {
      const all = (await docker.listContainers()).flatMap(({ Id: id, Labels }) => {
        const service = serviceOf(Labels);
        return service === undefined ? [] : { container: docker.getContainer(id), service };
      });
      return all.some(({ service }) => oneOffs.includes(service) || service.startsWith('mover')) ? undefined : all;
    },
    patienceMs,
  );
  const probes = await Promise.all(
    containers.map(async ({ container, service }) => ({
      service,
      ...(await startProbe(container, `${step}-${service}`, names)),
    })),
  );
  const seen: Observations = {};
  await Promise.all(
    probes.map(async ({ service, start, read }) => {
      const output = await read();
      for (const line of `${output}restarted ${!starts.has(start)}`.split('\0')) {
        const [aspect, value] = line.split(/[ =](.*)/s);
        (seen[`${service} ${aspect}`] ??= []).push(value);
      }
      starts.add(start);
    }),
  );
  for (const values of Object.values(seen)) values.sort();
  return seen;
}

/**
 * Resolves when the container has written its files. `read` then gives the observations. Docker takes 0.1 s of CPU time to
 * start a shell, so the one that has written waits, and does all that root may do.
 */
async function startProbe(container: Dockerode.Container, mark: string, names: readonly string[]) {
  const { Config, State } = await container.inspect();
  const isRoot = /^(0|root)?(:(0|root)?)?$/.test(Config.User);
  async function shell(User: string, script: string, ...args: string[]) {
    const Cmd = ['sh', '-c', script, 'probe', ...args];
    const exec = await container.exec({ Cmd, User, AttachStdin: true, AttachStdout: true });
    const stream = await exec.start({ hijack: true, stdin: true });
    const chunks: Buffer[] = [];
    const firstOutput = Promise.withResolvers<void>();
    stream.on('data', (chunk) => {
      chunks.push(chunk);
      firstOutput.resolve();
    });
    const output = finished(stream, { writable: false }).then(() => {
      stream.destroy();
      return `${Buffer.concat([...framesOf(Buffer.concat(chunks))])}`;
    });
    await Promise.race([firstOutput.promise, output]);
    return { stream, output };
  }
  const script = [write, 'shift; echo; read -r _', readFiles, isRoot ? readProcess : ''].join('\n');
  const first = await shell(isRoot ? '' : '0', script, mark, ...names);
  async function read(): Promise<string> {
    first.stream.write('\n');
    const output = (await first.output).slice('\n'.length);
    return isRoot ? output : output + (await (await shell('', readProcess, ...names)).output);
  }
  return { start: `${container.id} ${State.StartedAt}`, read };
}

/** Docker puts 8 bytes before each piece of output, of which the last 4 are its length. */
function* framesOf(bytes: Buffer): Generator<Buffer> {
  for (let rest = bytes; rest.length > 0; rest = rest.subarray(8 + rest.readUInt32BE(4)))
    yield rest.subarray(8, 8 + rest.readUInt32BE(4));
}
