// containerd's images as files on its disk.

import { textsAt } from '../../../cluster/objects/fields.ts';
import { flushFileSystems } from '../../host/flush.ts';
import { endAbandonedLeases } from '../images/abandoned-leases.ts';
import { sandboxImage } from '../images/archive.ts';
import type { EngineDisk } from '../images/durable-images.ts';
import { criNamespace } from './client.ts';
import type { CriClient } from './client.ts';
import type { Containers } from './containers.ts';
import { exportImage, readConfig } from './images.ts';
import { sandboxReady } from './messages.ts';
import type { Sandboxes } from './sandboxes.ts';
import { containerdStorage } from './usage.ts';

export function containerdImageDisk(cri: CriClient, containers: Containers, sandboxes: Sandboxes): EngineDisk {
  return {
    flush: async () => flushFileSystems([(await containerdStorage(cri).root()) ?? '/var/lib/containerd']),
    // containerd keeps no checksums of the unpacked files.
    verify: async () => 'unknown',
    firstLayerOf: async (id) => textsAt(await readConfig(cri, id), 'rootfs.diff_ids')[0] ?? id,
    export({ id, tags, repoDigests = [] }, signal) {
      const names = [...tags, ...repoDigests];
      return exportImage(cri, names.length > 0 ? names : [id], signal);
    },
    async release(image) {
      await endAbandonedLeases(cri.socket, criNamespace);
      const users = (await containers.list()).filter(({ imageId }) => imageId === image.id);
      if (users.some(({ state }) => state === 'running')) return;
      for (const { id } of users) await containers.remove(id);
      if (!image.tags.includes(sandboxImage.name)) return;
      for (const { id, state } of await sandboxes.list()) {
        if (state === sandboxReady) continue;
        await containers.removeIn(id);
        await sandboxes.remove(id);
      }
    },
  };
}
