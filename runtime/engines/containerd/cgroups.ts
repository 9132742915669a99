// Where containers' cgroups are, and the limits and counters in them that CRI has no field for.

import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { UsageDetails } from '../../../cluster/usage.ts';
import { cgroupRoot as root, hostCgroups } from '../shared/host-cgroups.ts';

export const cgroupParents = { cgroupfs: '/shoal', systemd: '/shoal.slice' } as const;

export const isSlice = (parent: string): boolean => parent.endsWith('.slice');

export const isCgroupV2 = (): boolean => hostCgroups().isV2;

/** On cgroup v1 without swap accounting, runc fails if it is given a swap limit. */
export const canLimitSwap = (): boolean => isCgroupV2() || existsSync(join(root, 'memory/memory.memsw.limit_in_bytes'));

function cgroupDir(controller: string, parent: string, id: string): string {
  return join(root, isCgroupV2() ? '' : controller, parent, isSlice(parent) ? `cri-containerd-${id}.scope` : id);
}

/** For cgroup v1. If the container hasn't started yet, runc takes over the directory. */
export function limitPids(parent: string, id: string, limit: string): void {
  const dir = cgroupDir('pids', parent, id);
  mkdirSync(dir, { recursive: true });
  writeFileSync(join(dir, 'pids.max'), limit, { flag: 'r+' });
}

export async function cgroupDetails(parent: string, id: string): Promise<UsageDetails> {
  const read = (controller: string, file: string): Promise<string> =>
    readFile(join(cgroupDir(controller, parent, id), `${controller}.${file}`), 'utf8').catch(() => '');
  const [cpu, memory, threads] = await Promise.all([
    read('cpu', 'stat'),
    read('memory', 'stat'),
    read('pids', 'current'),
  ]);
  const stat = new Map(
    [...`${cpu}${memory}`.matchAll(/^(\w+) (\d+)$/gm)].map(([, name, value]) => [name, Number(value)]),
  );
  const throttledNs = stat.get('throttled_time');
  return {
    cpuUserUs: stat.get('user_usec'),
    cpuSystemUs: stat.get('system_usec'),
    cpuPeriods: stat.get('nr_periods'),
    cpuThrottledPeriods: stat.get('nr_throttled'),
    cpuThrottledUs: throttledNs === undefined ? stat.get('throttled_usec') : Math.floor(throttledNs / 1000),
    memoryCacheBytes: stat.get('total_cache') ?? stat.get('file'),
    threads: threads === '' ? undefined : Number(threads),
  };
}
