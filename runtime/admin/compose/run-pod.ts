// The pod of `shoal compose run`.
//
// A client can attach only to a container that runs, and would miss its first output. So the command waits behind the
// mover's `gate`, which means that the image's entrypoint has to be spelled out.

import { at, fieldsOf, listAt, textAt } from '../../../cluster/objects/fields.ts';
import { moverImage } from '../../engines/images/archive.ts';
import { podKind } from '../deploy/installed.ts';
import { managedByLabel, manager } from '../deploy/translate/context.ts';
import type { Manifest } from '../deploy/translate/context.ts';
import { docker } from './local-places.ts';
import { oneOffLabel } from './one-off-pod.ts';

export interface RunSettings {
  readonly name: string;
  readonly namespace: string;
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

/** Kubernetes would expand `$(NAME)` and `$$`. */
const literal = (word: string): string => word.replaceAll(/\$(?=[$(])/g, '$$$$');

export async function runPodOf(spec: unknown, settings: RunSettings): Promise<Manifest> {
  const { name, namespace, entrypoint, attach } = settings;
  const { readinessProbe: _probe, lifecycle: _hooks, ports: _ports, ...own } = fieldsOf(listAt(spec, 'containers')[0]);
  let command = entrypoint?.map(literal) ?? (own['command'] as string[] | undefined),
    args =
      settings.command.length > 0 || entrypoint ? settings.command.map(literal) : (own['args'] as string[] | undefined);
  if (attach !== null && command === undefined) {
    const config = await configOf([textAt(own, 'image'), settings.localImage]);
    command = (config.Entrypoint ?? []).map(literal);
    args ??= config.Cmd?.map(literal);
  }
  if (command?.length === 0) [command, args] = [args, undefined];
  const [runAsUser, runAsGroup] = settings.user?.split(':').map(Number) ?? [];
  const variables = settings.variables.map((text) => {
    const [key = '', value = ''] = text.split(/=(.*)/s);
    return { name: key, value: literal(value) };
  });
  const gateMount = { name: 'shoal-gate', mountPath: '/.shoal' };
  const container = {
    ...own,
    command,
    args,
    env: [...listAt(own, 'env'), ...variables],
    workingDir: settings.workdir ?? own['workingDir'],
    securityContext: {
      ...fieldsOf(at(own, 'securityContext')),
      ...(runAsUser !== undefined && { runAsUser, runAsGroup }),
    },
    ...(attach && {
      command: ['/.shoal/mover', 'gate', ...(command ?? [])],
      stdin: true,
      stdinOnce: true,
      tty: attach.tty,
      volumeMounts: [...listAt(own, 'volumeMounts'), gateMount],
    }),
  };
  const installer = {
    name: 'shoal-gate',
    image: moverImage.name,
    args: ['install', '/.shoal'],
    volumeMounts: [gateMount],
  };
  return {
    ...podKind,
    metadata: { name, namespace, labels: { [managedByLabel]: manager, [oneOffLabel]: 'run' } },
    spec: {
      ...fieldsOf(spec),
      // With the service's host name, the command would take itself for the service.
      hostname: undefined,
      restartPolicy: 'Never',
      containers: [container],
      ...(attach && {
        initContainers: [...listAt(spec, 'initContainers'), installer],
        volumes: [...listAt(spec, 'volumes'), { name: gateMount.name, emptyDir: {} }],
      }),
    },
  };
}

async function configOf(images: readonly string[]): Promise<{ Entrypoint?: string[] | null; Cmd?: string[] | null }> {
  for (const image of images) {
    const text = await docker('image', 'inspect', '--format={{json .Config}}', '--', image).catch(() => null);
    if (text !== null) return JSON.parse(text);
  }
  throw new Error(
    `the image's entrypoint is not known here; run \`docker pull ${images.at(-1)}\`, or pass --entrypoint`,
  );
}
