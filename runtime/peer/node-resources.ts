// What a node offers to pods: the host's resources, less a reserve for the peer and the operating system.

import { statfsSync } from 'node:fs';
import { availableParallelism, totalmem } from 'node:os';
import type { NodeCapacity } from '../../actors/core/services.ts';
import { limits } from '../../cluster/limits.ts';
import type { Settings } from './settings.ts';

/** If `--cpu` or `--memory` already leaves the reserve free, pods get all of that amount. */
export function nodeCapacity(
  dir: string,
  settings: Pick<Settings, 'cpuMilli' | 'memoryBytes' | 'systemReserved'>,
  host: { cpuMilli: number; memoryBytes: number } = {
    cpuMilli: availableParallelism() * 1000,
    memoryBytes: totalmem(),
  },
): NodeCapacity {
  const reserve = {
    cpuMilli: 100,
    memoryBytes: Math.min(512 * 2 ** 20, Math.floor(host.memoryBytes / 4)),
    ...settings.systemReserved,
  };
  const allocatable = (key: keyof typeof host): number =>
    Math.max(0, Math.min(settings[key], host[key] - reserve[key]));
  const withheld = (key: keyof typeof host): number => Math.min(settings[key], host[key]) - allocatable(key);
  const { blocks, bsize } = statfsSync(dir);
  return {
    cpuMilli: allocatable('cpuMilli'),
    memoryBytes: allocatable('memoryBytes'),
    pods: limits.podsPerNodeMax,
    ephemeralStorageBytes: blocks * bsize,
    reserved: { cpuMilli: withheld('cpuMilli'), memoryBytes: withheld('memoryBytes') },
  };
}
