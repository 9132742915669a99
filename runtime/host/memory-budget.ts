// How much memory this process can count on. `cluster/limits/budget.ts` divides it.

import { readFileSync } from 'node:fs';
import { totalmem } from 'node:os';
import { dirname, join } from 'node:path';
import { getHeapStatistics } from 'node:v8';
import { budgetLimits } from '../../cluster/limits/budget.ts';

let known: number | undefined;

/** Like the heap's limit, it is fixed for the life of the process. */
export const memoryBudget = (): number =>
  (known ??= budgetFrom(getHeapStatistics().heap_size_limit, Math.min(totalmem(), cgroupMemoryMax())));

/** The other half of the memory is for Node itself, for buffers such as the log and snapshots, and for the system. */
export function budgetFrom(heapBytesMax: number, memoryBytes: number): number {
  const { unitBytes } = budgetLimits;
  return Math.max(1, Math.floor(Math.min(heapBytesMax, memoryBytes / 2) / unitBytes)) * unitBytes;
}

/** The lowest limit of this process's cgroup and those above it. Node's `constrainedMemory` sees only the first. */
export function cgroupMemoryMax(root: string = '/'): number {
  const lines = read(join(root, 'proc/self/cgroup'));
  const v1 = /^\d+:(?:[^:\n]*,)?memory(?:,[^:\n]*)?:(\/.*)$/m.exec(lines)?.[1];
  const mount = join(root, 'sys/fs/cgroup', v1 === undefined ? '' : 'memory');
  const files = v1 === undefined ? ['memory.max', 'memory.high'] : ['memory.limit_in_bytes'];
  let lowest = Infinity;
  for (let path = v1 ?? /^0::(\/.*)$/m.exec(lines)?.[1] ?? '/'; ; path = dirname(path)) {
    // A missing file and "max" both mean no limit.
    for (const file of files) lowest = Math.min(lowest, Number(read(join(mount, path, file))) || Infinity);
    if (path === '/') return lowest;
  }
}

function read(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}
