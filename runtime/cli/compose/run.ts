// `shoal compose run`: a pod like those of a deployed service, with another command.

import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { isFinished } from '../../../cluster/objects/records/compose-annotations.ts';
import type { Pod } from '../../../cluster/objects/types.ts';
import { startServices, withDependencies } from '../../admin/compose/lifecycle.ts';
import { removePod, untilStarted } from '../../admin/compose/one-off-pod.ts';
import {
  containerOf,
  isRunning,
  openProject,
  refuseUnfinishedImports,
  servicesOf,
} from '../../admin/compose/project.ts';
import type { ProjectFlags } from '../../admin/compose/project.ts';
import { runPodOf } from '../../admin/compose/run-pod.ts';
import { kinds } from '../../admin/deploy/installed.ts';
import { mayRun } from '../../admin/deploy/stop.ts';
import { sourceAnnotation } from '../../admin/deploy/translate/context.ts';
import { remoteCommand } from '../../client/remote-command.ts';
import { WrongCall } from '../terminal/arguments.ts';
import { createProgress } from '../terminal/progress.ts';
import { variablesOf } from './exec.ts';
import type { CommandFlags } from './exec.ts';
import { interruption, locked, wantsTerminal, withStreams } from './terminal.ts';
import type { StreamFlags } from './terminal.ts';

export interface RunFlags extends ProjectFlags, StreamFlags, CommandFlags {
  readonly rm?: boolean;
  readonly deps: boolean;
  readonly entrypoint?: string;
}

export async function run(name: string, command: readonly string[], flags: RunFlags): Promise<void> {
  const project = await openProject(flags),
    { client, namespace } = project,
    progress = createProgress(process.stderr);
  const [service] = await servicesOf(project, [name]),
    workload = service?.workloads[0];
  if (service === undefined || workload === undefined)
    throw new Error(`${name} is not deployed; run \`shoal compose up\` first, with its --profile if it has one`);
  await refuseUnfinishedImports(project, [service]);
  const user = flags.user?.replace(/^root\b/, '0').replace(/:root$/, ':0');
  if (user !== undefined && !/^\d+(:\d+)?$/.test(user))
    throw new WrongCall('--user takes numbers, such as 1000:1000, or root');
  if (/["'\\]/.test(flags.entrypoint ?? ''))
    throw new WrongCall("--entrypoint can't have quotes; pass its arguments as the command");
  const { items: claims } = await client.list(kinds.claim, { namespace });
  const manifest = await runPodOf(workload, {
    service: service.label,
    privateClaims: claims.flatMap(({ metadata }) =>
      metadata.annotations?.[sourceAnnotation]?.startsWith('anonymous:') ? metadata.name : [],
    ),
    name: `${service.label}-run-${randomUUID().slice(0, 8)}`,
    namespace,
    localImage: project.file?.services[name]?.image ?? `${project.name}-${name}`,
    entrypoint: flags.entrypoint?.split(' ').filter(Boolean),
    command,
    variables: variablesOf(flags),
    user,
    workdir: flags.workdir,
    attach: flags.detach === true ? null : { tty: wantsTerminal(flags) },
  });
  const needed = flags.deps ? await withDependencies(project, [service]) : [];
  const stopped = needed.filter(
    ({ label, workloads, pods }) =>
      label !== service.label &&
      workloads[0]?.kind === 'Deployment' &&
      !pods.some((pod) => isRunning(pod) || isFinished(pod)),
  );
  if (stopped.length > 0) await locked(project, 'run', (held) => startServices(held, stopped, progress.done));

  const signal = interruption();
  await client.create(manifest);
  try {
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
    for (; ; await sleep(300, undefined, { signal })) {
      const current = await client.get<Pod>(manifest);
      if (current === null) throw new Error(`the pod ${pod.metadata.name} was deleted`);
      if (mayRun(current)) continue;
      process.exitCode = current.status?.containerStatuses?.[0]?.state?.terminated?.exitCode ?? 1;
      return;
    }
  } finally {
    if (flags.rm === true || signal.aborted) await removePod(client, manifest);
  }
}
