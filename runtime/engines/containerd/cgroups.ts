// Where containers' cgroups are, and the limits and counters in them that CRI has no field for.

import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { UsageDetails } from '../../../cluster/usage.ts';
import { cgroupRoot as root, hostCgroups } from '../shared/host-cgroups.ts';
import { furtherDetailsIn, statsIn } from '../shared/cgroup-stats.ts';
import { usageDetails } from '../shared/usage-details.ts';

export const cgroupParents = { cgroupfs: '/shoal', systemd: '/shoal.slice' } as const;

export const isSlice = (parent: string): boolean => parent.endsWith('.slice');

export const isCgroupV2 = (): boolean => hostCgroups().isV2;

/** On cgroup v1 without swap accounting, runc fails if it is given a swap limit. */
export const canLimitSwap = (): boolean => isCgroupV2() || existsSync(join(root, 'memory/memory.memsw.limit_in_bytes'));

const cgroupPath = (parent: string, id: string): string =>
  join(parent, isSlice(parent) ? `cri-containerd-${id}.scope` : id);

function cgroupDir(controller: string, parent: string, id: string): string {
  return join(root, isCgroupV2() ? '' : controller, cgroupPath(parent, id));
}

/** For cgroup v1. If the container hasn't started yet, runc takes over the directory. */
export function limitPids(parent: string, id: string, limit: string): void {
  const dir = cgroupDir('pids', parent, id);
  mkdirSync(dir, { recursive: true });
  writeFileSync(join(dir, 'pids.max'), limit, { flag: 'r+' });
}

export async function cgroupDetails(parent: string, id: string): Promise<UsageDetails> {
  const read = (controller: string, file: string): Promise<string> =>
    readFile(join(cgroupDir(controller, parent, id), file), 'utf8').catch(() => '');
  const [stats, further] = await Promise.all([statsIn(read), furtherDetailsIn(read)]);
  return { ...(await usageDetails(stats ?? {})), ...further, cgroup: cgroupPath(parent, id) };
}
