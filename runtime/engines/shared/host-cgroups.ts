// Which cgroup controllers this host has. Raspberry Pi OS, for one, boots without the memory controller.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

export type Controller = 'cpu' | 'memory' | 'pids';

export interface HostCgroups {
  readonly isV2: boolean;
  readonly missing: readonly Controller[];
}

export const cgroupRoot = '/sys/fs/cgroup';

const controllers: readonly Controller[] = ['cpu', 'memory', 'pids'];

export function hostCgroups(root: string = cgroupRoot): HostCgroups {
  const list = join(root, 'cgroup.controllers'),
    isV2 = existsSync(list);
  const present = isV2
    ? readFileSync(list, 'utf8').split(/\s+/)
    : controllers.filter((name) => existsSync(join(root, name, 'tasks')));
  return { isV2, missing: controllers.filter((name) => !present.includes(name)) };
}
