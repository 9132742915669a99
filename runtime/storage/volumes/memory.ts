// Finds a place in memory for a volume. A volume never moves, because running containers have it mounted.
//
// Small volumes share a tmpfs that the host already has, which takes no privileges and leaves no mount behind. The
// host needs that space too, so anything larger gets a mount of its own where the peer can make one.

import { mkdir, statfs } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { volumeLimits } from '../../../cluster/limits/volumes.ts';
import { spaceFor } from '../../../cluster/objects/kinds/volume-files.ts';
import type { SetUpCall } from '../../../cluster/ports/volumes.ts';
import { exists, usedBytes } from './file-tree.ts';
import { isMounted, mount } from './mounts.ts';
import type { NodeStorage } from './node-storage.ts';
import { createOpenDirectory } from './ownership.ts';

/** `path` is the volume's place on disk. */
export async function memoryDirectory(storage: NodeStorage, call: SetUpCall, path: string): Promise<string> {
  const { source, fsGroup } = call;
  const memory = (await exists(path)) ? null : await storage.createMemory(call.pod);
  if (memory !== null && (await staysShared(storage, call, join(memory, call.name)))) {
    return createOpenDirectory(join(memory, call.name), fsGroup);
  }
  if (!(await storage.canMount())) {
    storage.warnOnce(
      'the container runtime shares no tmpfs with this peer, so Secrets, tokens and memory volumes ' +
        `are kept on disk in ${storage.podPath()}`,
    );
    return createOpenDirectory(path, fsGroup);
  }
  if (await isMounted(path)) return path;
  const options = fsGroup === undefined ? ['mode=1777'] : ['mode=3777', `gid=${fsGroup.id}`];
  if (source.kind === 'empty' && source.sizeBytes !== undefined) options.push(`size=${source.sizeBytes}`);
  await mkdir(path, { recursive: true });
  await mount('-t', 'tmpfs', '-o', options.join(','), 'tmpfs', path);
  return path;
}

/** Throws if the volume has nowhere else to go, and would take the room that the host needs. */
async function staysShared(storage: NodeStorage, { source }: SetUpCall, shared: string): Promise<boolean> {
  const hasOwnMount = async (): Promise<boolean> => !(await exists(shared)) && (await storage.canMount());
  if (source.kind !== 'files') return !(await hasOwnMount());
  const growth = spaceFor(source.files) - ((await exists(shared)) ? await usedBytes(shared) : 0);
  const isSmall = growth <= 0 || (await usedBytes(dirname(shared))) + growth <= volumeLimits.sharedMemoryBytesMax;
  // Hosts usually mount their tmpfs with noexec.
  const hasPrograms = source.files.some(({ mode }) => (mode & 0o111) !== 0);
  if ((hasPrograms || !isSmall) && (await hasOwnMount())) return false;
  const { bavail, blocks, bsize } = await statfs(dirname(shared));
  if (isSmall || bavail * bsize - growth >= blocks * bsize * volumeLimits.sharedMemoryFreeShareMin) return true;
  const advice = (await storage.canMount())
    ? 'recreate the pod, so that the volume gets a tmpfs of its own'
    : 'make the volume smaller';
  throw new Error(
    `the volume's files would take too much of ${dirname(dirname(shared))}, which the host needs; ${advice}`,
  );
}
