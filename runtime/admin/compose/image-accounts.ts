// Looks up names of users and groups in an image. A pod takes only numbers, so the mover reads the image's /etc on a node.

import { posix } from 'node:path';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { extract } from 'tar-stream';
import { at } from '../../../cluster/objects/fields.ts';
import { computer } from '../../client/computer.ts';
import { oneOffLabel, untilStarted } from './one-off-pod.ts';
import { connect, outputOf } from './programs.ts';
import { podProgram } from './project.ts';
import type { LiveProject } from './project.ts';
import { podKind } from '../deploy/live/installed.ts';
import { manager } from '../deploy/translate/context.ts';
import { gpuPlacementOf, limitsWithoutGpu } from '../deploy/translate/gpus.ts';
import { moverInstaller, moverMount, moverPath, moverVolume } from '../deploy/translate/mover.ts';
import { affinityBeside } from '../deploy/translate/replica-limit.ts';

const kindsByFile = new Map([
  ['passwd', 'user'],
  ['group', 'group'],
]);
/** Some ten thousand accounts. */
const fileBytesMax = 2 ** 20;

/** `wanted` are `user:NAME` or `group:NAME`. Those that the image lacks are left out. The pod goes where `workload` may. */
export async function readAccounts(
  cluster: Pick<LiveProject, 'client' | 'endpoint' | 'namespace'>,
  { image, workload }: { readonly image: string; readonly workload: unknown },
  wanted: readonly string[],
): Promise<Record<string, number>> {
  const { client, namespace } = cluster,
    { signal } = new AbortController();
  const resources = { limits: limitsWithoutGpu(workload), requests: { cpu: '0', memory: '0' } };
  const manifest = {
    ...podKind,
    metadata: {
      name: `${manager}-users-${computer().randomUUID().slice(0, 8)}`,
      namespace,
      labels: { [oneOffLabel]: 'data' },
      annotations: gpuPlacementOf(workload),
    },
    spec: {
      restartPolicy: 'Never',
      automountServiceAccountToken: false,
      nodeSelector: at(workload, 'spec.template.spec.nodeSelector'),
      affinity: affinityBeside(workload),
      initContainers: [{ ...moverInstaller, resources }],
      containers: [
        {
          name: 'mover',
          image,
          command: [moverPath, 'hold', moverMount.mountPath],
          resources,
          securityContext: { runAsUser: 0 },
          volumeMounts: [moverMount],
        },
      ],
      volumes: [moverVolume],
    },
  };
  const numbers: Record<string, number> = {};
  async function collect(entries: ReturnType<typeof extract>): Promise<void> {
    for await (const entry of entries) {
      const kind = (entry.header.size ?? 0) <= fileBytesMax && kindsByFile.get(posix.normalize(entry.header.name));
      if (!kind) entry.resume();
      else
        for (const [, name, id] of (await text(entry)).matchAll(/^([^:\n]+):[^:\n]*:(\d+)\b/gm))
          if (wanted.includes(`${kind}:${name}`)) numbers[`${kind}:${name}`] ??= Number(id);
    }
  }
  await client.create(manifest);
  try {
    const mover = podProgram(cluster, await untilStarted(client, manifest, signal, () => undefined)),
      entries = extract();
    await connect(
      (stdout, stop) => outputOf(mover, [moverPath, 'pack', '/etc'], { stdout, signal: stop }),
      (input) => Promise.all([pipeline(Readable.from(input), entries), collect(entries)]),
      signal,
    );
    return numbers;
  } finally {
    await client.delete(manifest).catch(() => undefined);
  }
}
