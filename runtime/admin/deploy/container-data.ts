// Finds data that exists only inside a container. Release 0.4.0 left unnamed volumes there, and they go with the pod.

import { Writable } from 'node:stream';
import type { KubeObject, Pod } from '../../../cluster/objects/types.ts';
import type { Endpoint } from '../../client/kubeconfig.ts';
import { remoteCommand } from '../../client/remote-command.ts';
import type { ImageReader } from './images/image-configs.ts';
import { podsOf } from './live/stop.ts';
import { imageIn, mountTargetsOf, notesOf } from './translate/deployed.ts';
import { cleanPath } from './translate/paths.ts';
import type { ComposeService } from './translate/project.ts';
import { isUnnamed } from './translate/project.ts';
import { scratchOf } from './translate/volumes.ts';

export interface ContainerPath {
  readonly workload: string;
  readonly path: string;
  /** False only if it was seen to be empty in every container. */
  readonly mayHoldData: boolean;
}

const lookMsMax = 20_000;

/** The paths of a workload's unnamed volumes that have no claim. `service` is undefined if it has left the file. */
export async function pathsInContainers(
  { endpoint, pods, readImage }: { endpoint: Endpoint; pods: readonly Pod[]; readImage: ImageReader },
  workload: KubeObject,
  service: ComposeService | undefined,
): Promise<ContainerPath[]> {
  if (workload.kind !== 'Deployment' || notesOf(workload)?.config !== undefined) return [];
  const running = podsOf(workload, pods).filter(({ status }) => status?.containerStatuses?.[0]?.state?.running);
  const { config } = await readImage(imageIn(workload), workload);
  const unnamed = (service?.volumes ?? []).filter(isUnnamed).map(({ target }) => target);
  const settled = [...mountTargetsOf(workload).map(cleanPath), ...scratchOf(service ?? {})];
  const paths = new Set([...(config?.volumes ?? []), ...unnamed].map(cleanPath));
  return Promise.all(
    [...paths]
      .filter((path) => !settled.includes(path))
      .map(async (path) => ({
        workload: workload.metadata.name,
        path,
        mayHoldData: (await Promise.all(running.map((pod) => isEmpty(endpoint, pod, path)))).includes(false),
      })),
  );
}

/** False also where the image has no `ls`. */
async function isEmpty(endpoint: Endpoint, { metadata, spec }: Pod, path: string): Promise<boolean> {
  let bytes = 0;
  const counter = (): Writable =>
    new Writable({
      write(chunk: Buffer, _encoding, done) {
        bytes += chunk.length;
        done();
      },
    });
  const container = {
    namespace: metadata.namespace ?? '',
    pod: metadata.name,
    container: spec.containers[0]?.name ?? '',
  };
  const streams = { stdout: counter(), stderr: counter(), signal: AbortSignal.timeout(lookMsMax) };
  const code = await remoteCommand(endpoint, container, ['ls', '-A', path], streams).catch(() => null);
  return code === 0 && bytes === 0;
}
