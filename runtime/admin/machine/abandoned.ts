// Finds the Docker containers of earlier peers on this host, such as one whose data directory was wiped.

import type Dockerode from 'dockerode';
import { label } from '../../engines/shared/labels.ts';
import { tableName } from '../../network/nftables.ts';
import { isAbandoned } from '../../network/podnetwork/cleanup.ts';
import { isLinuxRoot } from '../../host/command.ts';

/** Container ids by owner. Only root on Linux can tell which peers still run; for anyone else it is empty. */
export async function abandonedContainers(docker: Dockerode): Promise<ReadonlyMap<string, readonly string[]>> {
  const abandoned = new Map<string, readonly string[]>();
  if (!isLinuxRoot()) return abandoned;
  const containers = await docker.listContainers({ all: true, filters: { label: [label.owner] } });
  for (const [owner, owned] of Map.groupBy(containers, ({ Labels }) => Labels[label.owner] ?? '')) {
    if (/^\w+$/.test(owner) && (await isAbandoned(tableName(owner))))
      abandoned.set(
        owner,
        owned.map(({ Id }) => Id),
      );
  }
  return abandoned;
}

/**
 * Warns of the containers that earlier peers have left. They aren't removed: their peer may live in another directory
 * and just be stopped.
 */
export async function reportAbandoned(docker: Dockerode, self: string, log: (line: string) => void): Promise<void> {
  for (const [owner, ids] of await abandonedContainers(docker)) {
    if (owner === self) continue;
    log(
      `warning: an earlier peer left ${ids.length} containers on this machine; remove them with: ` +
        `docker rm -fv $(docker ps -aq --filter label=${label.owner}=${owner})`,
    );
  }
}
