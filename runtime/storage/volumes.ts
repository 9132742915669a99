// The volumes port on the node's file system. In the peer's directory:
//
//     pods/UID/volumes/NAME     a volume on disk, or the mount point of a tmpfs or an NFS export
//     pods/UID/subpaths/NAME    a subPath, pinned by a bind mount
//     pods/UID/etc/NAME         hosts and resolv.conf
//     pods/UID/ready/NAME       marks a volume whose fsGroup has been applied
//     runtime/disks/HASH        the mount point of a disk on which a persistent volume was found
//     volumes/HANDLE            a claim's data

import type { HostEvent } from '../../cluster/ports/host.ts';
import type { VolumeReply, VolumesPort } from '../../cluster/ports/volumes.ts';
import { rememberDisk } from './volumes/disks.ts';
import { createLanes } from './volumes/lanes.ts';
import { openNodeStorage } from './volumes/node-storage.ts';
import type { NodeStorageOptions } from './volumes/node-storage.ts';
import { listPods } from './volumes/operations.ts';
import { tearDownPod } from './volumes/removal.ts';
import { createRunner } from './volumes/runner.ts';

export interface VolumesOptions extends NodeStorageOptions {
  readonly deliver: (event: HostEvent<'volumes'>) => void;
  /** Replaces `volumeLimits.stallMs`; for tests. */
  readonly stallMs?: number;
}

export function createVolumes(options: VolumesOptions): VolumesPort {
  const storage = openNodeStorage(options);
  const inOrder = createLanes(createRunner(storage), options);
  // Now, so that a disk is missed even if it fails before the first claim.
  rememberDisk(storage, storage.localPath()).catch(() => undefined);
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
  for (const pod of listPods(storage)) {
    await tearDownPod(storage, pod).catch((error: Error) =>
      options.log(`can't remove the volumes of pod ${pod}: ${error.message}`),
    );
  }
  await storage.removeProbes().catch((error: Error) => options.log(`can't remove temporary files: ${error.message}`));
  return listPods(storage).length === 0;
}
