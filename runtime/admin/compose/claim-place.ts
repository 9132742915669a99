// A claim as a place: a pod runs the mover with the claim mounted.

import { setInterval } from 'node:timers/promises';
import { at, listAt, textAt } from '../../../cluster/objects/fields.ts';
import { isMarked } from '../../../cluster/objects/records/projects/compose-annotations.ts';
import type { KubeObject } from '../../../cluster/objects/types.ts';
import { computer } from '../../client/computer.ts';
import { moverImage } from '../../engines/images/archive.ts';
import { kinds, podKind } from '../deploy/live/installed.ts';
import { managedByLabel, manager } from '../deploy/translate/context.ts';
import { claimsNamedBy } from '../deploy/translate/deployed.ts';
import { readKeptVolumes } from './deleted-volumes.ts';
import { markPartial, partialCopyAnnotation } from './import-marks.ts';
import { diskBytesOf, sparingDisk } from './local-room.ts';
import { oneOffLabel, removePod, untilStarted } from './one-off-pod.ts';
import { moverPlace } from './places.ts';
import type { Place } from './places.ts';
import { outputOf } from './programs.ts';
import type { Program } from './programs.ts';
import { podProgram } from './project.ts';
import type { LiveProject } from './project.ts';

export interface ClaimAccess {
  readonly claim: string;
  /** As messages name it. */
  readonly title: string;
  /** The pod spec of a service that mounts it. A new volume is created where that service can run. */
  readonly user: unknown;
  /** The pod's annotations for the GPUs that this service needs. */
  readonly gpuPlacement?: Readonly<Record<string, string>>;
  /** The project's claims that exist. */
  readonly existing: ReadonlySet<string>;
  readonly signal: AbortSignal;
  waiting(reason: string): void;
}

type Cluster = Pick<LiveProject, 'client' | 'endpoint' | 'namespace'>;

/** The server closes a stream that has been silent for hours. */
const heartbeatMs = 60_000;

/** The caller holds the project's lock, so an earlier pod of this name belongs to a command that has died. */
export async function withClaimPlace<T>(
  project: Cluster,
  access: ClaimAccess,
  work: (place: Place) => Promise<T>,
): Promise<T> {
  const { client, namespace } = project;
  const labels = { [managedByLabel]: manager, [oneOffLabel]: 'data' };
  const metadata = { name: 'shoal-data', namespace, labels, annotations: access.gpuPlacement ?? {} };
  const manifest = { ...podKind, metadata, spec: specOf(access) };
  const finished = new AbortController();
  await removePod(client, manifest);
  await client.create(manifest);
  try {
    const pod = await untilStarted(client, manifest, access.signal, access.waiting);
    // The mover's own failures are exit codes, so a rejection is about the pod or the way to it.
    const mover: Program = (args, streams) =>
      podProgram(project, pod)(['/mover', ...args, '/data'], streams).catch((error: Error) => {
        if (streams.signal?.aborted) throw error;
        throw new Error(
          `the copy broke off on the node ${pod.spec.nodeName} (${error.message}); check \`shoal status\`, and run this again`,
        );
      });
    // If this command is killed, the pod notices by this stream, tidies up and ends.
    const stdin = setInterval(heartbeatMs, Buffer.of(0), { signal: finished.signal });
    outputOf(mover, ['keep'], { stdin, signal: finished.signal }).catch(() => undefined);
    const plain = moverPlace(access.title, mover),
      claim = { ...kinds.claim, metadata: { name: access.claim, namespace } };
    const place: Place = {
      ...plain,
      advice: { full: 'raise its x-shoal.size' },
      unpack: (...args) => markPartial(client, claim, true).then(() => plain.unpack(...args)),
      commit: () => plain.commit().then(() => markPartial(client, claim, false)),
      tidy: () => plain.tidy().then(() => markPartial(client, claim, false)),
    };
    await place.tidy();
    if (textAt(await client.get(claim), 'spec.storageClassName') !== 'local') return await work(place);
    const diskBytes = await diskBytesOf(client, pod.spec.nodeName ?? '');
    const { erasableBytes } = await readKeptVolumes(client, namespace);
    return await work(sparingDisk(place, diskBytes, erasableBytes?.[access.claim]));
  } finally {
    finished.abort();
    await client.delete(manifest).catch(() => undefined);
  }
}

/** Removes what an import has left in the volumes of these workloads, as when it lost its node. It needs the lock. */
export async function removePartialCopies(
  project: Cluster,
  workloads: readonly unknown[],
  installed: readonly KubeObject[],
): Promise<void> {
  const items = installed.filter(({ kind }) => kind === kinds.claim.kind);
  const existing = new Set(items.map(({ metadata }) => metadata.name));
  for (const {
    metadata: { name: claim },
  } of items.filter((each) => isMarked(each, partialCopyAnnotation))) {
    const user = at(
      workloads.find((each) => claimsNamedBy(each).includes(claim)),
      'spec.template.spec',
    );
    if (user === undefined) continue;
    console.error(`removing the partial copy that an import left in the volume ${claim}`);
    const access = {
      claim,
      title: claim,
      user,
      existing,
      signal: new AbortController().signal,
      waiting: () => undefined,
    };
    // Opening the place tidies it.
    await withClaimPlace(project, access, async () => undefined);
  }
}

function specOf({ claim, user, existing }: ClaimAccess): object {
  // Claims that a pod names together stay on one node, even if it mounts only one.
  const neighbours = listAt(user, 'volumes')
    .map((volume) => textAt(volume, 'persistentVolumeClaim.claimName'))
    .filter((name) => name !== claim && existing.has(name));
  return {
    restartPolicy: 'Never',
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    nodeSelector: at(user, 'nodeSelector'),
    tolerations: at(user, 'tolerations'),
    affinity: { nodeAffinity: at(user, 'affinity.nodeAffinity') },
    containers: [
      {
        // Every import uses the same pod name. A unique container name keeps an earlier command's late `exec` from
        // reaching this pod, where it could commit a partial copy.
        name: `mover-${computer().randomUUID().slice(0, 8)}`,
        image: moverImage.name,
        securityContext: { runAsUser: 0 },
        volumeMounts: [{ name: 'claim-0', mountPath: '/data' }],
      },
    ],
    volumes: [claim, ...neighbours].map((claimName, index) => ({
      name: `claim-${index}`,
      persistentVolumeClaim: { claimName },
    })),
  };
}
