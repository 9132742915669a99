// A cgroup for a whole pod, which holds its containers to the pod's own CPU and memory limits.
// Engines create a container's cgroup under the parent that they are told, and leave that parent to their client.

import { accessSync, constants, existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { cpuPeriodUs, cpuQuotaUs, cpuShares } from '../../../cluster/objects/values/cgroup-values.ts';
import type { ContainerResources } from '../../../cluster/ports.ts';
import { isLinuxRoot, runTool } from '../../host/command.ts';
import { removeIfEmpty } from '../../host/ownership.ts';
import { cgroupRoot, hostCgroups } from './host-cgroups.ts';

export type CgroupDriver = 'systemd' | 'cgroupfs';

export function canCreatePodCgroups(): boolean {
  const { isV2, missing } = hostCgroups();
  if (!isLinuxRoot() || missing.includes('cpu') || missing.includes('memory')) return false;
  try {
    accessSync(isV2 ? cgroupRoot : join(cgroupRoot, 'memory'), constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

/** Below the root of the hierarchy. In the name of a slice, a dash separates the levels. */
export const podCgroupPath = (driver: CgroupDriver, uid: string): string =>
  driver === 'systemd'
    ? `/shoal.slice/shoal-pod${uid.replace(/\W/g, '_')}.slice`
    : `/shoal/pod${uid.replace(/[^\w-]/g, '_')}`;

export const isPodCgroup = (path: string): boolean => /^(shoal-)?pod/.test(basename(path));

export async function createPodCgroup(
  path: string,
  resources: ContainerResources,
  root: string = cgroupRoot,
): Promise<void> {
  const { isV2 } = hostCgroups(root),
    { memoryLimitBytes: memory } = resources;
  const shares = cpuShares(resources.cpuRequestMilli),
    quotaUs = cpuQuotaUs(resources.cpuLimitMilli);
  const weight = 1 + Math.floor(((shares - 2) * 9_999) / 262_142);
  if (path.endsWith('.slice')) {
    return systemctl(
      'set-property',
      '--runtime',
      basename(path),
      isV2 ? `CPUWeight=${weight}` : `CPUShares=${shares}`,
      ...(quotaUs > 0 ? [`CPUQuota=${Math.ceil((100 * quotaUs) / cpuPeriodUs)}%`] : []),
      ...(memory > 0 ? [`MemoryMax=${memory}`, 'MemorySwapMax=0'] : []),
    );
  }
  const files = isV2
    ? { 'cpu.weight': weight, 'cpu.max': `${quotaUs || 'max'} ${cpuPeriodUs}`, 'memory.max': memory || 'max' }
    : {
        'cpu.shares': shares,
        'cpu.cfs_period_us': cpuPeriodUs,
        'cpu.cfs_quota_us': quotaUs || -1,
        'memory.limit_in_bytes': memory || -1,
      };
  const dirOf = (file: string): string => join(root, isV2 ? '' : (file.split('.')[0] ?? ''), path);
  for (const file of Object.keys(files)) mkdirSync(dirOf(file), { recursive: true });
  if (isV2)
    for (const parent of [root, join(root, path, '..')])
      writeFileSync(join(parent, 'cgroup.subtree_control'), '+cpu +memory');
  for (const [file, value] of Object.entries(files)) writeFileSync(join(dirOf(file), file), String(value));
  // Only hosts that account for swap have these.
  const [swapFile, swap] = isV2 ? ['memory.swap.max', 0] : ['memory.memsw.limit_in_bytes', memory];
  if (memory > 0 && existsSync(join(dirOf(swapFile), swapFile)))
    writeFileSync(join(dirOf(swapFile), swapFile), String(swap));
}

/** Leaves a cgroup that still has containers, as it does when the pod has a newer sandbox. */
export async function removePodCgroup(path: string): Promise<void> {
  const { isV2 } = hostCgroups();
  const dirs = (isV2 ? [''] : readdirSync(cgroupRoot))
    .map((controller) => join(cgroupRoot, controller, path))
    .filter(existsSync);
  if (!path.endsWith('.slice')) return dirs.forEach(removeIfEmpty);
  if (dirs.some((dir) => readdirSync(dir).some((name) => name.endsWith('.scope')))) return;
  await systemctl('stop', basename(path));
  await systemctl('revert', basename(path));
}

async function systemctl(...args: string[]): Promise<void> {
  const { ok, error } = await runTool('systemctl', args);
  if (!ok) throw new Error(`systemctl ${args[0]} failed for the pod's cgroup: ${error}`);
}
