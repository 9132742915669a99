// Reports and removes what earlier peers left in this machine's engines and network.

import { dockerClient } from '../../host/libraries.ts';
import { withApiVersion } from '../../engines/docker/api-version.ts';
import { findEngine } from '../../engines/docker/discovery.ts';
import { isAbandoned, removeAbandoned } from '../../network/podnetwork/cleanup.ts';
import { tableName } from '../../network/podnetwork/names.ts';
import { abandonedContainers, reportAbandoned } from './abandoned.ts';
import { removeWithCgroups } from '../../engines/docker/sandbox.ts';

export async function removeLeftovers(
  containerdSocket: string | undefined,
  report: (line: string) => void,
): Promise<void> {
  if ('version' in (await findEngine([undefined]))) {
    const docker = withApiVersion(dockerClient());
    const ids = [...(await abandonedContainers(docker)).values()].flat();
    await removeWithCgroups(docker, ids);
    if (ids.length > 0) report(`Removed ${ids.length} containers of earlier peers.`);
  }
  const containerd = await import('../../engines/containerd/leftovers.ts');
  const pods = await containerd.removeLeftovers(containerdSocket, (owner) => isAbandoned(tableName(owner)));
  if (pods) report(`Removed ${pods} pods of earlier peers from containerd.`);
  await removeAbandoned('', report);
}

/** Never rejects: an engine that is down has been reported already. */
export async function reportLeftovers(self: string, warn: (line: string) => void): Promise<void> {
  await reportAbandoned(withApiVersion(dockerClient()), self, warn).catch(() => undefined);
}
