// `shoal compose run`: a pod like those of a service, with another command.

import { randomUUID } from 'node:crypto';
import { isFinished } from '../../../cluster/objects/records/projects/compose-annotations.ts';
import type { KubeObject, Pod } from '../../../cluster/objects/types.ts';
import { withLoans } from '../../admin/compose/lent-files.ts';
import { startServices, withDependencies } from '../../admin/compose/lifecycle.ts';
import { removePod, untilStarted } from '../../admin/compose/one-off-pod.ts';
import {
  containerOf,
  isRunning,
  openProject,
  refuseUnfinishedImports,
  servicesOf,
  withFirst,
} from '../../admin/compose/project.ts';
import type { LiveProject, ProjectFlags } from '../../admin/compose/project.ts';
import { parseRunMount, withRunMounts } from '../../admin/compose/run-mounts.ts';
import { guestCannotRun, runPodOf, refuseManualRun } from '../../admin/compose/run-pod.ts';
import { readAccounts } from '../../admin/compose/image-accounts.ts';
import { kinds, serviceOf } from '../../admin/deploy/live/installed.ts';
import { mayRun } from '../../admin/deploy/live/stop.ts';
import { untilChanged, watchOf } from '../../admin/deploy/live/watching.ts';
import { objectName } from '../../admin/deploy/translate/context.ts';
import { imageIn, notesOf } from '../../admin/deploy/translate/deployed.ts';
import { accountsNeeded, idIn } from '../../admin/deploy/translate/security.ts';
import { remoteCommand } from '../../client/remote-command.ts';
import { prepareRun } from '../deploy/deploy.ts';
import { WrongCall } from '../terminal/arguments.ts';
import { createProgress } from '../../client/progress.ts';
import { variablesOf } from './exec.ts';
import type { CommandFlags } from './exec.ts';
import { interruption, locked, wantsTerminal, withStreams } from './terminal.ts';
import type { StreamFlags } from './terminal.ts';
import { isServer } from '../../../cluster/objects/records/projects/servers.ts';

export interface RunFlags extends ProjectFlags, StreamFlags, CommandFlags {
  readonly rm?: boolean;
  readonly deps: boolean;
  readonly entrypoint?: string;
  readonly volume?: readonly string[];
  readonly build?: boolean;
  readonly pull?: boolean;
  readonly yes?: boolean;
}

/** As long as `shoal deploy` waits for a service by default. */
const deployMsMax = 10 * 60_000;

export async function run(name: string, command: readonly string[], flags: RunFlags): Promise<void> {
  const project = await openProject(flags),
    { client, namespace } = project,
    progress = createProgress(process.stderr);
  if (/["'\\]/.test(flags.entrypoint ?? ''))
    throw new WrongCall("--entrypoint can't have quotes; pass its arguments as the command");
  if (!/^[^:\s]+(:[^:\s]+)?$/.test(flags.user ?? 'root')) throw new WrongCall('--user takes USER or USER:GROUP');
  const mounts = (flags.volume ?? []).map((text) => {
    const mount = parseRunMount(text);
    if (mount === null) throw new WrongCall(`--volume takes SOURCE:/TARGET or SOURCE:/TARGET:ro, not "${text}"`);
    return mount;
  });
  const { unit, claims: planned = [] } =
    project.compose === null
      ? {}
      : await prepareRun(project.compose, name, {
          ...flags,
          build: flags.build ? 'always' : 'missing',
          timeout: deployMsMax,
        });
  const workload = unit?.workload ?? (await asDeployed(project, name, flags, progress.done)),
    label = objectName(name);
  if (notesOf(workload)?.hasNoNetwork)
    throw new Error(`${name} has network_mode: none, and \`run\` can't isolate its container; use \`up\` and \`exec\``);
  const [{ items: claims }] = await Promise.all([
    client.list(kinds.claim, { namespace }),
    refuseUnfinishedImports(project, [{ workloads: [workload] }]),
  ]);
  const plain = await runPodOf(workload, {
    service: label,
    storage: { service: project.file?.services[name], claims: [...claims, ...planned] },
    seed: unit?.seed?.job,
    name: `${label}-run-${randomUUID().slice(0, 8)}`,
    namespace,
    localImage: project.file?.services[name]?.image ?? `${project.name}-${name}`,
    entrypoint: flags.entrypoint?.split(' ').filter(Boolean),
    command,
    variables: variablesOf(flags),
    user: flags.user && (await numbersOf(project, workload, flags.user)),
    workdir: flags.workdir,
    attach: flags.detach === true ? null : { tty: wantsTerminal(flags) },
  });
  const { manifest, loans } = withRunMounts(plain, mounts, project, claims);
  if (flags.detach === true && loans.some(({ readOnly }) => !readOnly))
    throw new WrongCall(
      'with --detach, nothing would bring back the files of --volume; add :ro, or wait for the command',
    );

  const signal = interruption();
  async function follow(): Promise<void> {
    const pod = await untilStarted(client, manifest, signal, progress.step);
    if (flags.detach === true) return console.log(pod.metadata.name);
    await withStreams(flags, ({ stdin, ...streams }) => {
      // The command starts when it gets this first byte.
      async function* input(): AsyncGenerator<Uint8Array> {
        yield Buffer.from('\n');
        yield* stdin ?? [];
      }
      return remoteCommand(project.endpoint, containerOf(pod), null, { ...streams, stdin: input(), signal });
    });
    process.exitCode = await untilChanged(client, [watchOf(manifest)], { pollMs: 300, signal }, async () => {
      const current = await client.get<Pod>(manifest);
      if (current === null) throw new Error(`the pod ${pod.metadata.name} was deleted`);
      const end = withFirst(current, label).status?.containerStatuses?.[0]?.state?.terminated;
      if (end === undefined && mayRun(current)) return undefined;
      return end?.exitCode ?? 1;
    });
  }
  await locked(project, 'run', 'run', (held) => held.client.create(manifest));
  try {
    await withLoans(project, manifest, loans, signal, follow);
  } finally {
    if (flags.rm === true || signal.aborted) await removePod(client, manifest);
  }
}

/** Without a file: the service's workload, once what it depends on has started. */
async function asDeployed(
  project: LiveProject,
  name: string,
  flags: RunFlags,
  done: (text: string) => void,
): Promise<KubeObject> {
  if (flags.build || flags.pull) throw new WrongCall('--build and --pull need the compose file; pass -f too');
  const [service] = await servicesOf(project, [name]),
    workload = service?.workloads[0];
  if (service === undefined || workload === undefined || serviceOf(workload) !== service.label)
    throw new Error(guestCannotRun(name));
  refuseManualRun(workload);
  const needed = flags.deps ? await withDependencies(project, [service]) : [];
  const stopped = needed.filter(
    ({ label, workloads, pods }) =>
      label !== service.label && isServer(workloads[0]) && !pods.some((pod) => isRunning(pod) || isFinished(pod)),
  );
  if (stopped.length > 0) await locked(project, 'run', 'run', (held) => startServices(held, stopped, done));
  return workload;
}

/** USER[:GROUP] in numbers. */
async function numbersOf(project: LiveProject, workload: unknown, user: string): Promise<string> {
  const wanted = accountsNeeded({ user }, undefined);
  const numbers =
    wanted.length === 0 ? {} : await readAccounts(project, { image: imageIn(workload), workload }, wanted);
  const missing = wanted.find((each) => !(each in numbers));
  if (missing !== undefined) throw new Error(`the image has no ${missing.replace(':', ' ')}`);
  return user
    .split(':')
    .map((each, index) => idIn(numbers, index === 0 ? 'user' : 'group', each))
    .join(':');
}
