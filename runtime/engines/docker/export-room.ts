// Keeps exports from filling Docker's disk. The classic image store writes a whole image into a temporary directory
// before it sends the first byte, and goes on with that when its client hangs up. So the room is checked beforehand.

import { existsSync } from 'node:fs';
import type Dockerode from 'dockerode';
import { mebibytes } from '../../../cluster/objects/values/amounts.ts';
import { freeBytes, NoRoom } from '../../storage/room.ts';
import { usesContainerdStore } from '../shared/runtime-storage.ts';
import type { DockerInfo } from '../shared/runtime-storage.ts';

/** What must stay free on the disk of `path`. */
export type Floor = (path: string) => number;

/** For an export that a pod is waiting for. It may cause disk pressure for a moment, but lets no write fail. */
export const urgentFloor: Floor = () => 256 * 2 ** 20;

/** Of the exports that this process has under way. */
const reservedBytes = new WeakMap<Dockerode, number>();

/** Yields the archive that `open` requests, or rejects with `NoRoom`. */
export async function* exportWithRoom(
  docker: Dockerode,
  id: string,
  floor: Floor,
  open: () => Promise<AsyncIterable<Buffer>>,
): AsyncGenerator<Buffer> {
  const info = (await docker.info()) as DockerInfo;
  const root = info.DockerRootDir ?? '/var/lib/docker';
  // The disk of an engine in a virtual machine can't be measured.
  if (usesContainerdStore(info) || !existsSync(root)) return yield* await open();

  const { Size: sizeBytes } = await docker.getImage(id).inspect();
  const spareBytes = freeBytes(root) - floor(root) - (reservedBytes.get(docker) ?? 0);
  if (sizeBytes > spareBytes) {
    const spare = mebibytes(Math.max(0, spareBytes));
    throw new NoRoom(`Docker needs ${mebibytes(sizeBytes)} to export the image, but its disk can spare ${spare}`);
  }
  const reserve = (bytes: number): unknown => reservedBytes.set(docker, (reservedBytes.get(docker) ?? 0) + bytes);
  reserve(sizeBytes);
  try {
    yield* await open();
  } finally {
    reserve(-sizeBytes);
  }
}
