// Opens the ports by which a node keeps its namespaces from taking each other's processor, process IDs and disk.

import { join } from 'node:path';
import { messageOf } from '../../cluster/error-message.ts';
import { mebibytes } from '../../cluster/objects/values/amounts.ts';
import type { PeerEvent } from '../../cluster/ports.ts';
import type { HostPorts } from '../../cluster/ports/host.ts';
import { createNamespaceCgroups } from '../engines/shared/namespace-cgroups.ts';
import { canCreatePodCgroups } from '../engines/shared/pod-cgroup.ts';
import { atLevel } from '../host/logging.ts';
import { readProcessIds } from '../host/pressure.ts';
import type { RuntimeStorage } from '../host/pressure.ts';
import { createDiskSpace } from '../host/sharing/disk-space.ts';
import { disableIoCost, enableIoCost } from '../host/sharing/io-cost.ts';
import type { Settings } from './settings.ts';

export interface SharingOptions {
  readonly dir: string;
  readonly settings: Pick<Settings, 'engine' | 'evictionHard' | 'ioCost'>;
  readonly owner: string;
  readonly storage: RuntimeStorage;
  readonly deliver: (event: PeerEvent) => void;
  readonly log: (line: string) => void;
}

export interface SharingPorts {
  readonly ports: Pick<HostPorts, 'diskSpace' | 'namespaceCgroups'>;
  close(): Promise<void>;
}

/** Pods that run as the host's processes are not isolated, and get neither port. */
export function openSharingPorts(options: SharingOptions): SharingPorts {
  const { dir, settings, owner, storage, deliver } = options;
  const ioCostError = switchIoCost(options);
  if (settings.engine === null || process.platform !== 'linux') return { ports: {}, close: async () => {} };
  const thresholds = settings.evictionHard;
  const diskSpace = createDiskSpace({ folder: join(dir, 'volumes'), storage, thresholds, deliver });
  if (!canCreatePodCgroups()) return { ports: { diskSpace }, close: diskSpace.close };
  const namespaceCgroups = createNamespaceCgroups({
    owner,
    readPids: () => readProcessIds(thresholds),
    sharesDisk: settings.ioCost === true,
    ioCostError,
    deliver,
  });
  return { ports: { diskSpace, namespaceCgroups }, close: diskSpace.close };
}

/** Returns a function that tells why `--io-cost` has failed. The peer runs meanwhile, and in any case. */
function switchIoCost({ dir, settings, log }: SharingOptions): () => string | undefined {
  let failure: string | undefined;

  async function apply(): Promise<void> {
    if (settings.ioCost !== true) {
      if (disableIoCost(dir)) log("io.cost is off, and the disk's earlier settings are restored");
      return;
    }
    const { wbps, wrandiops } = await enableIoCost(dir);
    log(`io.cost is on, for a disk that writes ${mebibytes(wbps)} or ${wrandiops} blocks a second`);
  }

  apply().catch((error: unknown) => {
    if (settings.ioCost === true) failure = messageOf(error);
    atLevel(log, 'warn')(`can't turn io.cost ${settings.ioCost === true ? 'on' : 'off'}: ${messageOf(error)}`);
  });
  return () => failure;
}
