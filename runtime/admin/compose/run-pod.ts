// The pod of `shoal compose run`.
//
// A client can attach only to a container that runs, and would miss its first output. So the command waits behind the
// mover's `gate`, which means that the image's entrypoint has to be spelled out.

import { finishOnSuccessAnnotation } from '../../../cluster/objects/records/projects/compose-annotations.ts';
import { at, fieldsOf, listAt, textAt } from '../../../cluster/objects/fields.ts';
import type { ImageConfig } from '../../../cluster/objects/records/images/image-config.ts';
import { inspectLocal } from '../deploy/images/local-images.ts';
import { podKind } from '../deploy/live/installed.ts';
import { literal } from '../deploy/translate/hidden-values.ts';
import { managedByLabel, manager, runOfLabel } from '../deploy/translate/context.ts';
import type { Manifest } from '../deploy/translate/context.ts';
import { containersPath, notesOf } from '../deploy/translate/deployed.ts';
import { moverInstaller, moverMount, moverPath, moverVolume } from '../deploy/translate/mover.ts';
import { affinityBeside } from '../deploy/translate/replica-limit.ts';
import { oneOffLabel } from './one-off-pod.ts';
import { runVolumesOf } from './run-volumes.ts';
import type { VolumeFacts } from './run-volumes.ts';

export interface RunSettings {
  readonly name: string;
  readonly namespace: string;
  /** The value of the service's label. */
  readonly service: string;
  readonly storage: Omit<VolumeFacts, 'isSeeded'>;
  /** The Job that would fill the service's new volumes with the image's files. */
  readonly seed?: Manifest | undefined;
  /** The service's image as the user's Docker names it. */
  readonly localImage: string;
  readonly entrypoint: readonly string[] | undefined;
  /** Empty for the service's own. */
  readonly command: readonly string[];
  /** As NAME=VALUE. */
  readonly variables: readonly string[];
  /** UID or UID:GID. */
  readonly user: string | undefined;
  readonly workdir: string | undefined;
  readonly attach: { readonly tty: boolean } | null;
}

export async function runPodOf(workload: unknown, settings: RunSettings): Promise<Manifest> {
  const spec = at(workload, 'spec.template.spec');
  const { name, namespace, entrypoint, attach } = settings;
  const { readinessProbe: _probe, lifecycle: _hooks, ports: _ports, ...own } = fieldsOf(listAt(spec, 'containers')[0]);
  // A backup's commands are for the service's server, which doesn't run here.
  const annotations = Object.fromEntries(
    Object.entries(fieldsOf(at(workload, 'spec.template.metadata.annotations'))).filter(
      ([key]) => key !== finishOnSuccessAnnotation && !key.includes('.hook.backup.'),
    ),
  );
  const seeding = listAt(settings.seed, containersPath);
  const { volumes, volumeMounts } = runVolumesOf(workload, { ...settings.storage, isSeeded: seeding.length > 0 });
  let command = entrypoint?.map(literal) ?? (own['command'] as string[] | undefined),
    args =
      settings.command.length > 0 || entrypoint ? settings.command.map(literal) : (own['args'] as string[] | undefined);
  if (attach !== null && command === undefined) {
    const config = notesOf(workload)?.config ?? (await configOf([textAt(own, 'image'), settings.localImage]));
    command = config.entrypoint.map(literal);
    args ??= config.command.map(literal);
  }
  if (command?.length === 0) [command, args] = [args, undefined];
  const [runAsUser, runAsGroup] = settings.user?.split(':').map(Number) ?? [];
  const variables = settings.variables.map((text) => {
    const [key = '', value = ''] = text.split(/=(.*)/s);
    return { name: key, value: literal(value) };
  });
  const container = {
    ...own,
    command,
    args,
    volumeMounts,
    env: [...listAt(own, 'env'), ...variables],
    workingDir: settings.workdir ?? own['workingDir'],
    securityContext: {
      ...fieldsOf(at(own, 'securityContext')),
      ...(runAsUser !== undefined && { runAsUser, runAsGroup }),
    },
    ...(attach && {
      command: [moverPath, 'gate', ...(command ?? [])],
      stdin: true,
      stdinOnce: true,
      tty: attach.tty,
      volumeMounts: [...volumeMounts, moverMount],
    }),
  };
  return {
    ...podKind,
    metadata: {
      name,
      namespace,
      annotations: annotations as Record<string, string>,
      labels: { [managedByLabel]: manager, [oneOffLabel]: 'run', [runOfLabel]: settings.service },
    },
    spec: {
      ...fieldsOf(spec),
      // With the service's host name, the command would take itself for the service.
      hostname: undefined,
      affinity: affinityBeside(workload),
      restartPolicy: 'Never',
      ...cleanupTolerations(spec, volumes),
      containers: [container],
      volumes,
      ...((attach || settings.seed) && {
        initContainers: [...listAt(spec, 'initContainers'), moverInstaller, ...seeding],
        volumes: [...volumes, moverVolume],
      }),
    },
  };
}

/** Lets the command start on a full disk, so that it can delete data from a claim. */
function cleanupTolerations(spec: unknown, volumes: readonly unknown[]): object {
  if (volumes.every((volume) => at(volume, 'persistentVolumeClaim') === undefined)) return {};
  const toleration = { key: 'node.kubernetes.io/disk-pressure', operator: 'Exists', effect: 'NoSchedule' };
  return { tolerations: [...listAt(spec, 'tolerations'), toleration] };
}

export function refuseManualRun(workload: unknown): void {
  if (notesOf(workload)?.job === 'scheduled')
    throw new Error(
      `the job ${textAt(workload, 'metadata.name')} has \`manual: false\`, so it runs only on its schedule`,
    );
}

export const guestCannotRun = (service: string): string =>
  `${service} uses another service's network, which a new container can't join; use \`shoal compose exec ${service}\``;

/** For a service of release 0.4.0, which noted no configuration. */
async function configOf(images: readonly string[]): Promise<ImageConfig> {
  for (const image of images) {
    const found = await inspectLocal(image);
    if (found !== null) return found.config;
  }
  throw new Error(
    `the image's entrypoint is not known here; run \`docker pull ${images.at(-1)}\`, or pass --entrypoint`,
  );
}
