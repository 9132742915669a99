// Reads the CPU, memory, network and disk use of one peer's containers.

import { join } from 'node:path';
import type { RuntimeUsage, UsageDetails } from '../../../cluster/usage.ts';
import { interfacesOf } from '../../host/counters.ts';
import { machineUsage } from '../../host/machine.ts';
import type { RuntimeStorage } from '../../host/pressure.ts';
import { sharesOf, storageOf } from '../shared/runtime-storage.ts';
import { cgroupDetails } from './cgroups.ts';
import type { CriClient } from './client.ts';
import { filesOf } from './containers.ts';
import { readDaemonConfig } from './daemon-config.ts';
import { label } from './labels.ts';
import { sandboxReady } from './messages.ts';
import { sandboxInfo } from './sandboxes.ts';
import type { Stats } from './messages.ts';
import { withResidentMemory } from '../shared/resident-memory.ts';
import { hostDetails } from '../../host/host-details.ts';

export async function containerdUsage(cri: CriClient, owner: string, detailed = false): Promise<RuntimeUsage> {
  const filter = { labels: { [label.owner]: owner } };
  const containers = [];
  for (const stats of (await cri.call('ListContainerStats', { filter })).stats) {
    const { container, cpu, memory } = stats;
    // Only running containers have counters.
    if (!container || !cpu?.usedNs) continue;
    containers.push({
      id: container.id,
      cpuUs: Math.floor(cpu.usedNs.value / 1000),
      memoryBytes: memory?.workingSet?.value ?? 0,
      ...(detailed && { details: await detailsOf(container, memory) }),
    });
  }
  const sandboxes = [];
  for (const { id, state, labels } of detailed ? (await cri.call('ListPodSandbox', { filter })).sandboxes : []) {
    if (state !== sandboxReady || labels[label.podIP] === undefined) continue;
    const { pid, image } = (await sandboxInfo(cri, id).catch(() => null)) ?? {};
    if (pid) sandboxes.push({ id, image, interfaces: await interfacesOf(pid) });
  }
  return {
    machine: machineUsage(),
    containers: await withResidentMemory(containers),
    ...(detailed && { sandboxes, host: await hostDetails() }),
  };
}

async function detailsOf(
  { id, labels }: NonNullable<Stats['container']>,
  memory: Stats['memory'],
): Promise<UsageDetails> {
  return {
    ...(await cgroupDetails(labels[label.cgroupParent] ?? '', id)),
    memoryUsageBytes: memory?.usage?.value,
    memoryRssBytes: memory?.rss?.value,
    pageFaults: memory?.pageFaults?.value,
    majorPageFaults: memory?.majorPageFaults?.value,
  };
}

export function containerdStorage(cri: CriClient): RuntimeStorage {
  let rootDir: string | undefined;
  const containerRoot = async (): Promise<string | null> => (rootDir ??= (await readDaemonConfig(cri)).rootDir) ?? null;
  return storageOf({
    root: async () => (await cri.call('ImageFsInfo', {})).filesystems[0]?.mount?.path ?? null,
    containerRoot,
    async shares(id, unit) {
      const { container } = await cri.call('ContainerStatus', { id });
      const layer = (await cri.call('ListContainerStats', { filter: { id } })).stats[0]?.writableLayer;
      const root = await containerRoot();
      const paths = [
        ...(container ? filesOf(container) : []),
        ...(root === null ? [] : [join(root, 'containers', id, 'volumes')]),
      ];
      return [
        { path: null, amount: (unit === 'bytes' ? layer?.usedBytes : layer?.inodesUsed)?.value ?? 0 },
        ...(await sharesOf(paths, unit, container?.logPath)),
      ];
    },
  });
}
