// Docker's images as files on its disk.

import { existsSync } from 'node:fs';
import { addAbortSignal, Readable } from 'node:stream';
import { finished } from 'node:stream/promises';
import { promisify } from 'node:util';
import type Dockerode from 'dockerode';
import { limits } from '../../../cluster/limits.ts';
import type { Thresholds } from '../../../cluster/ports/pressure.ts';
import { flushFileSystems } from '../../host/flush.ts';
import { floorBytes, NoRoom } from '../../storage/room.ts';
import { endAbandonedLeases } from '../images/abandoned-leases.ts';
import type { EngineDisk } from '../images/durable-images.ts';
import { label } from '../shared/labels.ts';
import { imageStoreOf, usesContainerdStore } from '../shared/runtime-storage.ts';
import type { DockerInfo } from '../shared/runtime-storage.ts';
import { isComplete } from './content-store.ts';
import { scratchLabel } from './engine-files.ts';
import { exportWithRoom, urgentFloor } from './export-room.ts';
import { reportsDamage } from './images.ts';

export function dockerImageDisk(
  docker: Dockerode,
  owner: string,
  removeContainer: (id: string) => Promise<unknown>,
  thresholds?: Thresholds,
): EngineDisk {
  return {
    async flush() {
      const info = (await docker.info()) as DockerInfo;
      const root = info.DockerRootDir ?? '/var/lib/docker';
      await flushFileSystems([root, (await imageStoreOf(info)) ?? root]);
    },
    async verify(id, canWait) {
      // The classic store builds an export from the unpacked files, and checks each. containerd's exports the download.
      if (usesContainerdStore((await docker.info()) as DockerInfo)) return 'unknown';
      const abortSignal = AbortSignal.timeout(limits.imagePullTimeoutMs);
      const open = async (): Promise<Readable> =>
        addAbortSignal(abortSignal, (await docker.getImage(id).get()) as Readable);
      const floor = canWait ? (path: string): number => floorBytes(path, thresholds) : urgentFloor;
      try {
        await finished(Readable.from(exportWithRoom(docker, id, floor, open)).resume());
        return 'intact';
      } catch (error) {
        if (error instanceof NoRoom) throw error;
        return reportsDamage(error) ? 'damaged' : 'unknown';
      }
    },
    async ambiguousTagTimeMs(id) {
      if (!usesContainerdStore((await docker.info()) as DockerInfo)) return null;
      const { Metadata } = (await docker.getImage(id).inspect()) as { Metadata?: { LastTagTime?: string } };
      return Date.parse(Metadata?.LastTagTime ?? '') || Date.now();
    },
    async firstLayerOf(id) {
      try {
        return (await docker.getImage(id).inspect()).RootFS.Layers?.[0] ?? id;
      } catch (error) {
        if (reportsDamage(error)) return null;
        throw error;
      }
    },
    async *export({ id, tags }, signal) {
      // Docker would leave out all layers, and report no error.
      if (!(await isComplete(docker, id))) throw new Error(`Docker lacks the downloads of image ${id}`);
      const names = new URLSearchParams(
        (tags.length > 0 ? tags : [id]).map((name): [string, string] => ['names', name]),
      );
      // The client's own call takes one name. It drops the last character of a path with a query.
      const request = { path: `/images/get?${names}&`, method: 'GET', isStream: true, statusCodes: { 200: true } };
      const dial = promisify(docker.modem.dial.bind(docker.modem));
      yield* exportWithRoom(docker, id, urgentFloor, async () =>
        addAbortSignal(signal, (await dial(request)) as Readable),
      );
    },
    async release({ id }) {
      const info = (await docker.info()) as DockerInfo;
      const { Address: socket = '', Namespaces: namespaces } = info.Containerd ?? {};
      // Docker has no call for leases, and the socket of an engine in a virtual machine is out of reach.
      if (usesContainerdStore(info) && existsSync(socket))
        await endAbandonedLeases(socket, namespaces?.Containers ?? 'moby');
      const users = (await docker.listContainers({ all: true })).filter(({ ImageID }) => ImageID === id);
      const isReleasable = ({ State, Labels }: Dockerode.ContainerInfo): boolean =>
        ['created', 'exited', 'dead'].includes(State) && [Labels[label.owner], Labels[scratchLabel]].includes(owner);
      if (users.every(isReleasable)) for (const { Id } of users) await removeContainer(Id);
    },
  };
}
