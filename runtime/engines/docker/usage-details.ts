// The counters in the engine's statistics that only the kubelet's metrics need, for cgroup v1 and v2.

import type Dockerode from 'dockerode';
import type { RuntimeUsage } from '../../../cluster/usage.ts';
import { interfacesOf } from '../../host/counters.ts';
import { label } from '../shared/labels.ts';
import { isInside } from '../shared/container-process.ts';

export { usageDetails } from '../shared/usage-details.ts';

/** Read from /proc, because the engine doesn't count the interfaces that Shoal adds. */
export async function sandboxTraffic(
  docker: Dockerode,
  owner: string,
): Promise<NonNullable<RuntimeUsage['sandboxes']>> {
  const filters = { label: [`${label.owner}=${owner}`, `${label.kind}=sandbox`], status: ['running'] };
  const sandboxes = [];
  for (const { Id: id } of await docker.listContainers({ filters })) {
    const info = await docker
      .getContainer(id)
      .inspect()
      .catch(() => null);
    if (info === null || info.HostConfig.NetworkMode === 'host' || !isInside(info.State.Pid, id)) continue;
    sandboxes.push({ id, image: info.Config.Image, interfaces: await interfacesOf(info.State.Pid) });
  }
  return sandboxes;
}
