// Checks a pid that an engine reports before it is signalled or its namespaces are entered.

import { readFileSync } from 'node:fs';

/** Whether that number is, on this machine, a process of the container: the engine may be elsewhere. */
export function isInside(pid: number, container: string): boolean {
  try {
    return readFileSync(`/proc/${pid}/cgroup`, 'utf8').includes(container);
  } catch {
    return false;
  }
}
