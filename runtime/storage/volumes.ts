// The volumes port on the node's file system. In the peer's directory:
//
//     pods/UID/volumes/NAME     a volume on disk, or the mount point of a tmpfs or an NFS export
//     pods/UID/subpaths/NAME    a subPath, pinned by a bind mount
//     pods/UID/etc/NAME         hosts and resolv.conf
//     pods/UID/ready/NAME       marks a volume whose fsGroup has been applied
//     volumes/HANDLE            a claim's data

import { basename, join } from 'node:path';
import { unreachable } from '../../cluster/assert.ts';
import { volumeLimits } from '../../cluster/limits/volumes.ts';
import type { HostEvent } from '../../cluster/ports/host.ts';
import type { VolumeCall, VolumeReply, VolumeResult, VolumesPort } from '../../cluster/ports/volumes.ts';
import { podsLayout } from '../host/data-layout.ts';
import { ownedIn } from '../host/ownership.ts';
import { writeInPlace } from './volumes/etc-file.ts';
import { usedBytes } from './volumes/file-tree.ts';
import { openNodeStorage } from './volumes/node-storage.ts';
import type { NodeStorage, NodeStorageOptions } from './volumes/node-storage.ts';
import { deleteLocalVolume, hasPodFiles, tearDownPod } from './volumes/removal.ts';
import { createPodDirectory, setUpVolume } from './volumes/set-up.ts';
import { prepareSubPath } from './volumes/sub-path.ts';

export interface VolumesOptions extends NodeStorageOptions {
  readonly deliver: (event: HostEvent<'volumes'>) => void;
}

export function createVolumes(options: VolumesOptions): VolumesPort {
  const storage = openNodeStorage(options);
  const queues = new Map<string, { last: Promise<unknown>; length: number }>();

  async function inOrder(call: VolumeCall): Promise<VolumeResult> {
    const key = 'pod' in call ? call.pod : call.call;
    const queue = queues.get(key) ?? { last: Promise.resolve(), length: 0 };
    if (queue.length >= volumeLimits.queuedCallsMax) throw new Error('too many volume operations are waiting');
    const result = queue.last.then(() => perform(storage, call));
    queue.last = result.catch(() => {});
    queue.length += 1;
    queues.set(key, queue);
    try {
      return await result;
    } finally {
      queue.length -= 1;
      if (queue.length === 0) queues.delete(key);
    }
  }

  return {
    call(op, call) {
      const reply = (event: VolumeReply): void => options.deliver({ type: 'host', port: 'volumes', op, event });
      inOrder(call).then(
        (result) => reply({ ok: true, ...result }),
        (error: Error) => reply({ ok: false, message: error.message }),
      );
    },
  };
}

/** Tears down every pod of a stopped peer whose containers are gone. Resolves to false if something is left. */
export async function removePodVolumes(options: NodeStorageOptions): Promise<boolean> {
  const storage = openNodeStorage(options);
  for (const pod of await listPods(storage)) {
    await tearDownPod(storage, pod)
      .catch((error: Error) => options.log(`can't remove the volumes of pod ${pod}: ${error.message}`));
  }
  await storage.removeProbes().catch((error: Error) => options.log(`can't remove temporary files: ${error.message}`));
  return (await listPods(storage)).length === 0;
}

async function perform(storage: NodeStorage, call: VolumeCall): Promise<VolumeResult> {
  // This comes first, because `list` finds the pod by its directory.
  if (call.call === 'set-up' || call.call === 'write-file') await createPodDirectory(storage, call.pod);
  switch (call.call) {
    case 'set-up': return { path: await setUpVolume(storage, call) };
    case 'sub-path': return { path: await prepareSubPath(storage, call) };
    case 'write-file': return { path: await writeInPlace(storage.podPath(call.pod, 'etc', call.name), call.text) };
    case 'measure': return { bytes: await measure(storage, call.pod, call.names) };
    case 'list': return { pods: await listPods(storage) };
    case 'tear-down':
      await tearDownPod(storage, call.pod);
      return {};
    case 'delete-local':
      await deleteLocalVolume(storage, call.handle);
      return {};
    default: return unreachable(call);
  }
}

async function listPods(storage: NodeStorage): Promise<string[]> {
  return ownedIn(storage.podPath(), podsLayout).filter((path) => hasPodFiles(path)).map((path) => basename(path));
}

async function measure(storage: NodeStorage, pod: string, names: readonly string[]): Promise<Record<string, number>> {
  const memory = await storage.findMemory(pod);
  const bytes: Record<string, number> = {};
  for (const name of names) {
    const onDisk = await usedBytes(storage.podPath(pod, 'volumes', name));
    bytes[name] = onDisk + (memory === null ? 0 : await usedBytes(join(memory, name)));
  }
  return bytes;
}
