// What the containers use, by their cgroups or else the engine's word: one reading of each that runs, without the second that
// the engine would wait for to tell a rate itself.
//
// What always holds: a container that goes away meanwhile is left out; few are asked for at once.
// Source: Docker Engine API, "Get container stats based on resource usage" (`one-shot`).

import type Dockerode from 'dockerode';
import type { RuntimeUsage } from '../../../cluster/usage.ts';
import { heldBytesOf } from '../../host/container-memory.ts';
import { machineUsage } from '../../host/machine.ts';
import { label } from '../shared/labels.ts';
import { cgroupStats, furtherDetails } from '../shared/cgroup-stats.ts';
import { sandboxTraffic, usageDetails } from './usage-details.ts';
import { withResidentMemory } from '../shared/resident-memory.ts';
import { hostDetails } from '../../host/host-details.ts';

/** Readings under way at once. */
const readingsMax = 8;

type Counted = RuntimeUsage['containers'][number];

export async function dockerUsage(docker: Dockerode, owner: string, detailed = false): Promise<RuntimeUsage> {
  const running = await docker.listContainers({
    filters: { label: [`${label.owner}=${owner}`, `${label.kind}=container`], status: ['running'] },
  });
  const waiting = running.map(({ Id }) => Id), containers: Counted[] = [];
  async function work(): Promise<void> {
    for (let id = waiting.pop(); id !== undefined; id = waiting.pop()) {
      const counted = await reading(docker, id, detailed);
      if (counted !== null) containers.push(detailed ? await withFurtherDetails(docker, counted) : counted);
    }
  }
  await Promise.all(Array.from({ length: readingsMax }, work));
  return {
    machine: machineUsage(), containers: await withResidentMemory(containers),
    ...detailed ? { sandboxes: await sandboxTraffic(docker, owner), host: await hostDetails() } : {},
  };
}

async function withFurtherDetails(docker: Dockerode, counted: Counted): Promise<Counted> {
  const info = await docker.getContainer(counted.id).inspect().catch(() => null);
  return { ...counted, details: { ...counted.details, ...info && await furtherDetails(info.State.Pid, counted.id) } };
}

interface Stats {
  readonly cpu_stats?: { readonly cpu_usage?: { readonly total_usage?: number } };
  readonly memory_stats?: { readonly usage?: number; readonly stats?: Readonly<Record<string, number>> };
}

async function statsOf(container: Dockerode.Container, id: string): Promise<Dockerode.ContainerStats> {
  const fromCgroup = async (): Promise<Dockerode.ContainerStats | null> => cgroupStats((await container.inspect()).State.Pid, id);
  return await fromCgroup().catch(() => null) ?? container.stats({ stream: false, 'one-shot': true });
}

/** Null where it runs no more, or the engine can't tell. */
async function reading(docker: Dockerode, id: string, detailed: boolean): Promise<Counted | null> {
  try {
    const stats = await statsOf(docker.getContainer(id), id) as Stats;
    const cpuNs = stats.cpu_stats?.cpu_usage?.total_usage, bytes = stats.memory_stats?.usage;
    // A container that has just stopped has zeros. Without the memory controller, only the memory is missing.
    if (cpuNs === undefined || (cpuNs === 0 && bytes === undefined)) return null;
    // Control groups of version 1 and of version 2.
    const files = stats.memory_stats?.stats ?? {};
    const inactive = files['total_inactive_file'] ?? files['inactive_file'] ?? 0;
    const details = detailed ? { details: await usageDetails(stats as Dockerode.ContainerStats) } : {};
    const heldBytes = heldBytesOf(files);
    return {
      id, cpuUs: Math.floor(cpuNs / 1000), memoryBytes: Math.max(0, (bytes ?? 0) - inactive), ...details,
      ...heldBytes !== undefined && { heldBytes },
    };
  } catch {
    return null;
  }
}
